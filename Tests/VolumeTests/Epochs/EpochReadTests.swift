import HTTPServer
import Model
import Needles
import ReplicaControl
import Replication
import Sockets
import Testing

@testable import Volume

@Suite("Reads of replicas that may be stale", .timeLimit(.minutes(2)))
struct EpochReadTests {
    private static let changed = "3,01637037d6"
    private static let deleted = "3,02637037d6"
    private static let added = "3,03637037d6"
    private static let manifest = "4,01637037d6"

    /// Server 0 is a witness; server 1 is stale and has a manifest that names the changed file.
    private func run(_ body: (CopiesFixture) async throws -> Void) async throws {
        try await CopiesFixture.withCatalog(2) { cluster in
            try await cluster.plant([2], as: Self.changed, on: 0)
            try await cluster.plant([3], as: Self.added, on: 0)
            for id in [Self.changed, Self.deleted] { try await cluster.plant([1], as: id, on: 1) }
            try await cluster.activate([0], 1, others: [cluster[1].service.url])
            try await addManifest(to: cluster)
            try await body(cluster)
        }
    }

    private func addManifest(to cluster: CopiesFixture) async throws {
        try await cluster.makeVolume(4, on: [1], replication: 0)
        let json = #"{"size":1,"chunks":[{"fid":"\#(Self.changed)","offset":0,"size":1}]}"#
        let stored = try await cluster[1].post("/\(Self.manifest)?cm=true", Array(json.utf8))
        #expect(stored.status == 201)
    }

    /// The byte of each file, or the status.
    private func read(_ server: ServiceFixture, _ query: String = "") async throws -> [Int] {
        var found: [Int] = []
        for id in [Self.changed, Self.deleted, Self.added, Self.manifest] {
            let response = try await server.send("GET", "/\(id)\(query)")
            found.append(response.status == 200 ? Int(response.body.first ?? 0) : response.status)
        }
        return found
    }

    @Test(
        "without a leader, a replica serves its own content unless a peer has stored a newer epoch")
    func rememberedMembers() async throws {
        try await CopiesFixture.withCatalog(2) { cluster in
            try await FakeReplica.run { _, exchange in
                exchange.loop.after(.seconds(30)) { exchange.respond(500, body: .empty) }
            } _: { silent, replica in
                for index in 0..<2 {
                    try await cluster.plant([UInt8(index)], as: Self.changed, on: index)
                    var content = ReplicaFile(directory: 1, wasActive: true)
                    content.epoch = CopiesFixture.authority + 2 - UInt64(index)
                    content.peers = [cluster[1 - index].service.url] + (index == 0 ? [silent] : [])
                    try cluster.volume(index).updateReplicaFile { file in
                        file = content
                        return false
                    }
                }
                #expect(try await cluster[1].send("GET", "/\(Self.changed)").status == 503)
                try await addManifest(to: cluster)
                #expect(try await cluster[1].send("GET", "/\(Self.manifest)").status == 503)
                for _ in 0..<3 {
                    #expect(try await cluster[0].send("GET", "/\(Self.changed)").body == [0])
                }
                #expect(replica.requests.count == 1)
            }
        }
    }

    @Test(
        "a witness answers in its place; without one only a member does", arguments: [false, true])
    func witness(isMember: Bool) async throws {
        try await run { cluster in
            try await cluster.standBy(1, 1, isMember: isMember, witnesses: [0])
            #expect(try await read(cluster[1]) == [2, 404, 3, 2])
            #expect(try await read(cluster[1], "?dl=true") == [2, 404, 3, 2])
            #expect(try await read(cluster[1], "?proxied=true") == [503, 503, 503, 2])
            await cluster.stop(0)
            #expect(
                try await read(cluster[1]) == (isMember ? [1, 1, 503, 1] : [503, 503, 503, 503]))
        }
    }

    @Test("a server that has left the cluster serves its own content only if no member answers")
    func stopping() async throws {
        try await run { cluster in
            try await cluster.activate([1], 1, others: [cluster[0].service.url])
            #expect(try await read(cluster[1]) == [1, 1, 404, 1])
            cluster[1].service.drain()
            #expect(try await read(cluster[1]) == [2, 404, 3, 2])
            cluster[0].service.drain()
            #expect(try await read(cluster[1]) == [1, 1, 503, 1])
            try await cluster.activate([0], 2, others: [cluster[1].service.url])
            #expect(try await read(cluster[1]) == [503, 503, 503, 503])
        }
    }

    @Test("a witness does not fetch a file that it lacks from a stale replica")
    func authoritative() async throws {
        try await run { cluster in
            try await cluster.standBy(1, 1, isMember: true, witnesses: [])
            #expect(try await read(cluster[1], "?proxied=true") == [1, 1, 503, 1])
            try await cluster.fence([0], 2)
            #expect(try await read(cluster[0]).prefix(3) == [2, 404, 3])
        }
    }

    @Test("a server whose cached location has become stale looks the volume up again")
    func movedAway() async throws {
        try await CopiesFixture.withCatalog(3, replication: 0) { cluster in
            try cluster[2].service.store.delete(3)
            for index in [0, 1] { try await cluster.plant([2], as: Self.changed, on: index) }
            cluster.master.set(3, [cluster[0].service.url])
            #expect(try await cluster[2].send("GET", "/\(Self.changed)").body == [2])
            try await cluster.standBy(0, 1, isMember: false, witnesses: [1])
            cluster.master.set(3, [cluster[1].service.url])
            try await Task.sleep(for: LocationCache.invalidatedTime)
            #expect(try await cluster[2].send("GET", "/\(Self.changed)").body == [2])
        }
    }

    @Test("an unmounted volume that the master still names is not 404")
    func unmounted() async throws {
        try await CopiesFixture.withCatalog(1, replication: 0) { cluster in
            try cluster[0].service.store.unmount(3)
            for method in ["GET", "DELETE"] {
                #expect(try await cluster[0].send(method, "/\(Self.changed)").status == 503)
            }
        }
    }
}
