import Foundation
import Testing

extension BlackBox {
    @Suite("Command line: unlisted and absent replicas") struct PartialViewTests {
        @Test("listings describe the current replica, and only name an unlisted one")
        func unlisted() throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            for suffix in ["_1", "_2"] { try cluster.put("only there", fid + suffix, on: 0) }
            try cluster.plant("\(cluster.directory(0))/\(id).dat", as: id, on: 1)
            for suffix in ["_1", "_2"] {
                _ = try Child.curl(["-XDELETE", "http://\(try cluster.server(0))/\(fid)\(suffix)"])
            }
            try cluster.succeed("volume vacuum -garbage=0 \(id)")
            try cluster.start()
            _ = try cluster.advice("volume merge")
            let other = try cluster.server(1)
            func files(_ flags: String) throws -> Int {
                try cluster.succeed("volume files \(flags) \(id)").count { $0 == "\n" }
            }
            #expect(try files("") == 1 && files("-node=\(other)") == 3)
            let list = try cluster.succeed("volume list")
            #expect(
                list.contains(/\s000\s+1\s/) && list.contains("; unlisted replica on \(other)"),
                "\(list)")
            #expect(try cluster.succeed("collection list -o json").contains(#""files": 1,"#))
            #expect(try cluster.run("volume verify \(id)").code == 1)
            cluster.kill(0)
            try cluster.waitUntil("refused", "volume files \(id)") {
                $0.code == 1 && $0.errors.contains("no current replica")
            }
        }

        @Test("the files of an unavailable volume are unknown, and not none")
        func unavailable() throws {
            let cluster = try AdminCluster(servers: 1)
            try cluster.succeed("volume grow -count=1 -collection=pics")
            _ = try cluster.upload("a file", "-collection=pics")
            cluster.kill(0)
            try cluster.waitUntil("incomplete", "collection list") {
                $0.code == 1 && $0.output.contains("pics") && $0.errors.contains("not counted")
            }
            let deleted = try cluster.succeed("collection delete -yes -o json pics")
            #expect(deleted.contains(#""uncountedVolumes": 1"#), "\(deleted)")
        }

        @Test("replicas are not called equal while one is away")
        func merge() throws {
            let cluster = try AdminCluster(servers: 2)
            let (_, id) = try cluster.firstFile("001")
            #expect(try cluster.succeed("volume merge \(id)").contains("no differences"))
            cluster.kill(1)
            try cluster.waitUntil("refused", "volume merge \(id)") {
                $0.code == 1 && $0.errors.contains("only 1 of 2 replicas")
            }
        }

        @Test("a raised replication without a server is one problem, with one remedy for all")
        func raised() throws {
            let cluster = try AdminCluster(servers: 1)
            try cluster.succeed("volume grow -count=2")
            let fid = try cluster.upload("garbage")
            _ = try Child.curl(["-XDELETE", "http://\(try cluster.server(0))/\(fid)"])
            #expect(try cluster.run("volume replication 001 1 2").code == 1)
            #expect(try cluster.advice("volume replication") == "volume replication 000 1 2")
            #expect(try !cluster.run("cluster status").output.contains("replicas differ"))
            #expect(try cluster.succeed("volume list").matches(of: /\s001\s/).count == 2)
            #expect(try cluster.run("volume verify -all").code == 1)
            try cluster.waitUntil("explained", "volume vacuum") {
                $0.code == 1 && ($0.output + $0.errors).contains("it is under-replicated")
            }
        }

        @Test("a change of the replication fails if a replica is missing at its end")
        func missing() throws {
            let cluster = try AdminCluster(servers: 2)
            let (_, id) = try cluster.firstFile("001")
            cluster.kill(1)
            try cluster.waitUntil("refused", "volume replication 001 \(id)") {
                $0.code == 1 && $0.errors.contains("is not connected")
            }
        }

        @Test("the log tells a mark from its removal")
        func mark() throws {
            let cluster = try AdminCluster(servers: 1)
            let (_, id) = try cluster.firstFile("000")
            for flag in ["-readonly", "-writable"] {
                try cluster.succeed("volume mark \(flag) \(id)")
            }
            try cluster.master.waitUntil("both are logged") {
                $0.contains("isReadonly=true") && $0.contains("isReadonly=false")
            }
        }
    }
}
