import Foundation
import Testing

@testable import Program

extension BlackBox {
    /// What an operator does with volumes and collections, on servers in processes of their own.
    @Suite("Command line: volumes and collections") struct VolumeAdminTests {
        private struct Listed: Decodable {
            struct Copy: Decodable {
                var node: String
                var files: Int
                var isReadOnly: Bool
            }
            var volume: Int
            var collection: String
            var replication: String
            var files: Int
            var takesFiles: Bool
            var reason: String?
            var copies: [Copy]
        }

        private func list(_ cluster: AdminCluster, _ flags: String = "") throws -> [Listed] {
            let result = try cluster.run("volume list -o json \(flags)")
            try #require(result.code == 0, "\(result)")
            return try JSONDecoder().decode([Listed].self, from: Data(result.output.utf8))
        }

        private func volume(_ fid: String) -> String { String(fid.prefix { $0 != "," }) }

        @Test("a vacuum that fails is reported before the master has heard of the garbage")
        func failedVacuum() throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            let copy = "\(cluster.directory(0))/\(id).cpd"
            try FileManager.default.createDirectory(
                atPath: copy, withIntermediateDirectories: false)
            try cluster.succeed("delete \(fid)")
            let failed = try cluster.run("volume vacuum -garbage=0")
            #expect(failed.code == 1)
            #expect(failed.errors.contains("not reclaimed") && failed.errors.contains(copy))
            try? FileManager.default.removeItem(atPath: copy)
            #expect(try cluster.succeed("volume vacuum -garbage=0").contains("size now"))
        }

        @Test("verify follows a volume that moves meanwhile, and skips a deleted one")
        func verifyDuringChanges() throws {
            let cluster = try AdminCluster(servers: 0)
            try cluster.start(nil, "-maintenanceMBps=1")
            for name in ["damaged", "slow", "moved", "deleted"] {
                try cluster.succeed("volume grow -count=1 -collection=\(name)")
            }
            _ = try cluster.upload("to be damaged", "-collection=damaged")
            let noise = (0..<500_000).map { _ in UInt64.random(in: 0 ... .max) }
            let large = cluster.url.appending(path: "large.jpg")
            try unsafe noise.withUnsafeBytes { unsafe Data($0) }.write(to: large)
            try cluster.succeed("upload -collection=slow \(large.path)")
            let file = try #require(
                FileHandle(forUpdatingAtPath: cluster.directory(0) + "/damaged_1.dat"))
            try file.seek(toOffset: 30)
            try file.write(contentsOf: Data("##".utf8))
            try cluster.start()

            // The first finding shows that the command has listed the volumes.
            let verify = try Child([
                "volume", "verify", "-all", "-o", "json", "-master=\(cluster.address)",
            ])
            try cluster.servers[0].waitUntil("the damage is found") { $0.contains("checksum") }
            verify.signal(SIGSTOP)
            try cluster.succeed("volume move -to=\(try cluster.server(1)) 3")
            try cluster.succeed("volume delete -yes 4")
            verify.signal(SIGCONT)
            #expect(
                verify.wait() == 1 && verify.errors.contains("1 of 3 replicas"), "\(verify.output)")
            #expect(verify.output.contains(try cluster.server(1)))
        }

        @Test("status names saved records until they are removed")
        func savedRecords() throws {
            let cluster = try AdminCluster(servers: 1)
            for name in ["gone", "kept"] {
                try cluster.succeed("volume grow -count=1 -collection=\(name)")
            }
            let paths = [
                "gone_1.displaced-7", "gone_1.torn-8-9", "kept_2.displaced-7", "kept_2.torn-8-9",
            ].map {
                "\(cluster.directory(0))/\($0)"
            }
            for path in paths { try Data().write(to: URL(filePath: path)) }
            try cluster.succeed("collection delete -yes gone")
            try cluster.waitUntil("named", "status") { status in
                status.code == 0
                    && paths.map { status.output.contains($0) } == [true, true, true, false]
                    && status.output.contains("2 files still hold records of deleted volumes")
                    && status.output.contains("1 file holds versions that were set aside")
            }
            for path in paths { try FileManager.default.removeItem(atPath: path) }
            try cluster.waitUntil("forgotten", "status") { !$0.output.contains("gone_1") }
        }

        @Test("a rule, an encode and status say what the shards do not survive")
        func weakerShards() throws {
            let cluster = try AdminCluster(servers: 0)
            for host in "aab" { try cluster.start(nil, "-hostId=\(host)") }
            try cluster.succeed("volume grow -count=1 -collection=c -replication=001")
            _ = try cluster.upload("file", "-collection=c -replication=001")
            let warning = "2+1 shards give up surviving the loss of a host: use -shards=3+3"
            #expect(
                try cluster.succeed("collection set c -encodeAfter=9d -shards=2+1").contains(
                    warning))
            let encode = try cluster.run("volume encode 1")
            #expect(encode.code == 0 && encode.errors.contains("warning: volume 1: \(warning)"))
            try cluster.waitUntil("noted", "status") {
                $0.code == 0 && $0.output.contains("`weed volume encode -shards=3+3 1 ")
            }
            #expect(try cluster.succeed("volume encode -shards=3+3 1").contains("reads only"))
            try cluster.waitUntil("shown", "status") {
                $0.output.contains("(1 host, reads only)") && !$0.output.contains("not survive")
            }
        }

        @Test("listed, marked, grown, vacuumed, deleted")
        func volumes() throws {
            let cluster = try AdminCluster(servers: 2)
            let fid = try cluster.upload("two copies", "-replication=001 -collection=pics")
            let id = volume(fid)
            try cluster.waitUntil("counted", "volume list -o json \(id)") {
                $0.output.contains("\"files\": 1")
            }
            let found = try #require(try list(cluster, id).first)
            #expect(found.collection == "pics")
            #expect(found.replication == "001")
            #expect(found.copies.map(\.node).count == 2)
            #expect(try list(cluster, "-collection=other").isEmpty)
            #expect(try list(cluster, "-collection=pics -state=missing").isEmpty)
            let table = try cluster.run("volume list \(id)")
            #expect(table.output.hasPrefix("VOLUME  COLLECTION  REPLICATION  TTL  FILES"))
            #expect(table.output.hasSuffix("  writable\n"))

            let marked = try cluster.run("volume mark -readonly \(id)")
            #expect(marked.code == 0, "\(marked)")
            #expect(marked.output.split(separator: "\n").count == 2)
            #expect(try list(cluster, "-state=readonly").map { "\($0.volume)" } == [id])
            #expect(try list(cluster, id).first?.reason?.hasPrefix("read-only on ") == true)
            #expect(try cluster.run("volume mark -writable \(id)").code == 0)
            #expect(try list(cluster, id).first?.takesFiles == true)

            let before = Set(try list(cluster).map(\.volume))
            let grown = try cluster.run("volume grow -count=3 -collection=new")
            #expect(grown.code == 0, "\(grown)")
            let new = Set(try list(cluster, "-collection=new").map(\.volume))
            #expect(new.count == 3)
            #expect(new.isDisjoint(with: before))
            #expect(grown.output.split(separator: "\n").count == 3)

            #expect(try cluster.run("delete \(fid)").code == 0)
            let vacuumed = try cluster.run("volume vacuum -garbage=0 \(id)")
            #expect(vacuumed.code == 0, "\(vacuumed)")

            let last = try cluster.server(0)
            let one = try cluster.run("volume delete -node=\(last) \(id)")
            #expect(one.output == "volume \(id) on \(last): deleted\n", "\(one)")
            let other = try cluster.server(1)
            let refused = try cluster.run("volume delete -node=\(other) \(id)")
            #expect(refused.code == 1)
            #expect(refused.errors.contains("not deleted: it is the last replica; omit -node"))
            let unasked = try cluster.run("volume delete \(id)")
            #expect(unasked.code == 1)
            #expect(unasked.errors.contains("pass -yes to delete them permanently"))
            #expect(try cluster.run("volume delete -yes \(id)").code == 0)
            let gone = try cluster.run("volume list \(id) -o json")
            #expect(gone.output == "[]\n")
            let missing = try cluster.run("volume mark -readonly \(id)")
            #expect(missing.code == 1)
            #expect(missing.errors.contains("volume \(id): not on any connected server"))
        }

        @Test("a damaged file is named with its volume and server")
        func verify() throws {
            let cluster = try AdminCluster(servers: 1)
            let fid = try cluster.upload("unmistakable content", "-collection=pics")
            let id = volume(fid)
            let good = try cluster.run("volume verify -all")
            #expect(good.code == 0, "\(good)")
            #expect(good.output.hasSuffix("no damage found\n"))
            // long enough to be packed
            let text = String(repeating: "many words ", count: 1000)
            let second = try cluster.upload(text, "-collection=text")
            let listed = try cluster.run("volume files \(id) \(volume(second))")
            #expect(
                Set(listed.output.split(separator: "\n")) == [
                    "\(fid)\t20\tupload.txt", "\(second)\t11000\tupload.txt",
                ], "\(listed)")
            let files = try cluster.run("volume files -o json \(id)")
            #expect(files.output.hasPrefix("[{\"fid\":\"\(fid)\",\"size\":20,"), "\(files)")
            let path = URL(filePath: "\(cluster.directory(0))/pics_\(id).dat")
            let file = try FileHandle(forUpdating: path)
            let data = try #require(try file.readToEnd())
            let place = try #require(data.firstRange(of: Data("unmistakable".utf8)))
            try file.seek(toOffset: UInt64(place.lowerBound))
            try file.write(contentsOf: Data("U".utf8))
            try file.close()
            let bad = try cluster.run("volume verify \(id)")
            #expect(bad.code == 1)
            #expect(bad.output.contains("\(try cluster.server(0)): "), "\(bad)")
            #expect(bad.output.contains(fid))
            let json = try cluster.run("volume verify -o json \(id)")
            #expect(json.code == 1)
            #expect(json.output.contains("\"problems\": ["))
        }

        @Test("more copies of what is there, and fewer")
        func replication() throws {
            let cluster = try AdminCluster(servers: 2)
            let id = volume(try cluster.upload("one copy", "-collection=pics"))
            let more = try cluster.run("volume replication 001 -collection=pics")
            #expect(more.code == 0, "\(more)")
            #expect(more.output.contains("volume \(id): replication 001, added on "), "\(more)")
            try cluster.waitUntil("copied", "volume list -state=missing -o json") {
                $0.output == "[]\n"
            }
            #expect(try list(cluster, id).first?.copies.count == 2)
            #expect(
                try cluster.run("volume verify \(id)").output.hasPrefix("2 files in 2 replicas"))
            let fewer = try cluster.run("volume replication 000 \(id)")
            #expect(fewer.code == 0, "\(fewer)")
            #expect(fewer.output.hasPrefix("volume \(id): replication 000, deleted on 127.0.0.1:"))
            try cluster.waitUntil("writable", "volume list -state=unwritable -o json \(id)") {
                $0.output == "[]\n"
            }
            #expect(try cluster.run("volume files \(id)").output.hasSuffix("\t8\tupload.txt\n"))
            #expect(try cluster.run("volume verify \(id)").output.hasPrefix("1 file in 1 replica"))
        }

        @Test("collections are listed, and deleted when somebody agrees")
        func collections() throws {
            let cluster = try AdminCluster(servers: 1)
            let fid = try cluster.upload("hello", "-collection=pics")
            try cluster.waitUntil("counted", "collection list -o json") {
                $0.output.contains("\"files\": 1")
            }
            let listed = try cluster.run("collection list")
            #expect(listed.output.contains("\npics"), "\(listed)")
            let unasked = try cluster.run("collection delete pics")
            #expect(unasked.code == 1)
            #expect(unasked.errors.contains("1 file, "))
            #expect(try cluster.run("download -dir=\(cluster.url.path) \(fid)").code == 0)
            let deleted = try cluster.run("collection delete -yes pics")
            #expect(deleted.code == 0, "\(deleted)")
            #expect(try cluster.run("download -dir=\(cluster.url.path) \(fid)").code == 1)
            #expect(try cluster.run("collection delete -yes pics").code == 1)
        }
    }
}
