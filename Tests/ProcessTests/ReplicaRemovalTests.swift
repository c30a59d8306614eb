import Foundation
import TestSupport
import Testing

@testable import Program

extension BlackBox {
    /// `weed volume delete -node` and `weed volume replication` lose no file unless told to.
    @Suite("Command line: removing replicas") struct ReplicaRemovalTests {
        /// A cluster with one replicated file.
        private struct Setup {
            let cluster: AdminCluster
            let fid: String
            var id: String { String(fid.prefix { $0 != "," }) }

            /// With `isMixed`, the last server runs SeaweedFS.
            init(replicas: Int, isMixed: Bool = false) throws {
                cluster = try AdminCluster(servers: isMixed ? replicas - 1 : replicas)
                if isMixed { try cluster.startSeaweedFS() }
                fid = try cluster.upload("unmistakable", "-replication=00\(replicas - 1)")
            }

            func has(_ server: Int) -> Bool {
                FileManager.default.fileExists(atPath: "\(cluster.directory(server))/\(id).dat")
            }

            func delete(_ server: Int, _ flags: String = "") throws -> (
                code: Int32, output: String, errors: String
            ) {
                try cluster.run("volume delete \(flags) -node=\(cluster.server(server)) \(id)")
            }

            /// Writes or deletes (`nil`) a file on one replica only.
            func change(_ server: Int, _ fid: String, to text: String?) throws {
                let url = "http://\(try cluster.server(server))/\(fid)?type=replicate"
                // A delete without a version would go to all members.
                let method =
                    text.map { ["-XPUT", "-HContent-Type: a/b", "-d", $0] } ?? [
                        "-XDELETE", "-HX-Change-Version: \(Int64.max)",
                    ]
                _ = try Child.curl(method + [url])
            }

            func damage(_ server: Int) throws {
                let path = URL(filePath: "\(cluster.directory(server))/\(id).dat")
                let file = try FileHandle(forUpdating: path)
                let data = try #require(try file.readToEnd())
                let place = try #require(data.firstRange(of: Data("unmistakable".utf8)))
                try file.seek(toOffset: UInt64(place.lowerBound))
                try file.write(contentsOf: Data("U".utf8))
                try file.close()
            }
        }

        @Test(
            "lowering by two loses no file to damage, whichever replica stays", arguments: [0, 2])
        func damaged(intact: Int) throws {
            let setup = try Setup(replicas: 3)
            for server in 0..<3 where server != intact { try setup.damage(server) }
            let lowered = try setup.cluster.run("volume replication 000 \(setup.id)")
            #expect(lowered.code == 0, "\(lowered)")
            let kept = (0..<3).filter(setup.has)
            try #require(kept.count == 1)
            let url = "http://\(try setup.cluster.server(kept[0]))/\(setup.fid)"
            #expect(try Child.curl([url]) == "unmistakable")
        }

        @Test("a damaged replica can be deleted beside an intact one")
        func deleteDamaged() throws {
            let setup = try Setup(replicas: 2)
            try setup.damage(0)
            let deleted = try setup.delete(0)
            #expect(deleted.code == 0, "\(deleted)")
            #expect((0..<2).filter(setup.has) == [1])
        }

        /// The other version has the same size, so the indexes alone do not show it.
        @Test("replicas that disagree on a file stay", arguments: ["Unmistakable", nil])
        func divergent(other: String?) throws {
            try expectDivergentReplicasStay(try Setup(replicas: 2), other: other)
        }

        @Test(
            "replicas that disagree on a file stay if one is on SeaweedFS", .requires(.seaweedFS),
            arguments: ["Unmistakable", nil])
        func divergentBesideSeaweedFS(other: String?) throws {
            try expectDivergentReplicasStay(try Setup(replicas: 2, isMixed: true), other: other)
        }

        private func expectDivergentReplicasStay(_ setup: Setup, other: String?) throws {
            try setup.change(1, setup.fid, to: other)
            let lower = "volume replication 000 \(setup.id)"
            for refused in [try setup.delete(0), try setup.delete(1), try setup.cluster.run(lower)]
            {
                #expect(refused.code == 1 && refused.errors.contains("-yes"), "\(refused)")
                let pointers = [setup.fid, "weed volume merge \(setup.id)"]
                #expect(pointers.contains(where: refused.errors.contains), "\(refused)")
            }
            #expect((0..<2).allSatisfy(setup.has))
            let forced = try setup.cluster.run(lower + " -yes")
            #expect(forced.code == 0, "\(forced)")
            #expect((0..<2).count(where: setup.has) == 1)
        }

        @Test("lowering keeps the replica that has every file")
        func superset() throws {
            let setup = try Setup(replicas: 2)
            try setup.change(1, "\(setup.fid)_1", to: "only here")
            #expect(try setup.delete(1).code == 1)
            #expect(try setup.cluster.run("volume replication 000 \(setup.id)").code == 0)
            #expect((0..<2).filter(setup.has) == [1])
        }

        @Test("nothing is removed while a replica is absent, and its files are never 404")
        func absent() throws {
            let setup = try Setup(replicas: 3)
            func kill(_ server: Int) {
                setup.cluster.servers[server].signal(SIGKILL)
                _ = setup.cluster.servers[server].wait()
            }
            kill(2)
            for refused in [
                try setup.delete(0), try setup.cluster.run("volume replication 000 \(setup.id)"),
            ] {
                #expect(refused.code == 1, "\(refused)")
                #expect(refused.errors.contains("only 2 of 3 replicas"), "\(refused)")
            }
            #expect(try setup.delete(0, "-yes").code == 0)
            #expect(try setup.delete(1, "-yes").errors.contains("it is the last replica"))
            kill(1)
            try setup.cluster.waitUntil("absent", "volume list -o json \(setup.id)") {
                $0.output.contains("unavailable")
            }
            try setup.cluster.start()
            for method in ["GET", "DELETE"] {
                let url = "http://\(try setup.cluster.server(3))/\(setup.fid)"
                let curl = try Child(
                    ["-s", "-o/dev/null", "-w%{http_code}", "-X\(method)", url],
                    program: "/usr/bin/curl")
                #expect(curl.wait() == 0 && curl.output.hasPrefix("50"), "\(curl.output)")
            }
        }
    }
}
