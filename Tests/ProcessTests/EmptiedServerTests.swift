import Foundation
import Testing

extension BlackBox {
    /// A server whose volumes go elsewhere, with a master and servers of this build.
    @Suite("Command line: an emptied server") struct EmptiedServerTests {
        @Test("one disk is drained while the other takes volumes, and is taken away")
        func disk() throws {
            let cluster = try AdminCluster(servers: 0)
            let old = cluster.directory(8)
            let kept = cluster.directory(9)
            let server = try cluster.start(nil, "-dir=\(old),\(kept)")
            let fid = try cluster.upload("a file")
            try cluster.start()
            let drained = try cluster.run("drain \(try cluster.server(0)):\(old)")
            #expect(drained.code == 0, "\(drained)")
            try cluster.waitUntil("grown", "volume grow -count=8 -replication=001") { $0.code == 0 }
            let left = try FileManager.default.contentsOfDirectory(atPath: old)
            #expect(!left.contains { $0.hasSuffix(".dat") })
            server.signal(SIGTERM)
            #expect(server.wait() == 0)
            try cluster.start(9)
            try cluster.waitUntil("all right", "cluster status") { $0.code == 0 }
            #expect(try cluster.run("download -dir=\(cluster.url.path) \(fid)").code == 0)
        }

        @Test("drained, it has nothing and every file is there; then a volume comes back to it")
        func drain() throws {
            let cluster = try AdminCluster(servers: 3)
            let fids = try (0..<6).map { number in
                try cluster.upload(
                    "file \(number)", number < 3 ? "-replication=001" : "-collection=single")
            }
            let node = try cluster.server(0)
            let drained = try cluster.run("drain \(node)")
            #expect(drained.output == "\(node) is empty: safe to remove\n", "\(drained)")
            #expect(drained.code == 0)
            #expect(try cluster.run("volume list -o json -node=\(node)").output == "[]\n")
            #expect(try cluster.run("drain").output.contains("empty, safe to remove"))
            for fid in fids {
                let got = try cluster.run("download -dir=\(cluster.url.path) \(fid)")
                #expect(got.code == 0, "\(got)")
            }

            let number = String(fids[5].prefix { $0 != "," })
            #expect(try cluster.run("volume move -to=\(node) \(number)").code == 1)
            #expect(try cluster.run("drain -stop \(node)").code == 0)
            let moved = try cluster.run("volume move -to=\(node) \(number)")
            #expect(moved.code == 0, "\(moved)")
            #expect(moved.output.hasSuffix(" to \(node)\n"))
            #expect(try cluster.run("volume files \(number)").output.contains(fids[5]))
            #expect(try cluster.run("volume balance").code == 0)
        }
    }
}
