import Allocation
import Model
import Synchronization
import Testing
import Wire

@testable import Master

@Suite struct RepairTests {
    /// Some servers; the first two have volume 3, and the second is gone.
    private final class Cluster: Sendable {
        let core: MasterCore
        let servers: [FakeServer]
        let copied = Mutex<[String]>([])
        let later = Mutex(Duration.seconds(901))

        init(_ servers: [FakeServer]) async throws {
            core = try await makeCore()
            self.servers = servers
            let volume = VolumeInfo(
                id: 3, replication: try ReplicaPlacement(parsing: "001"), size: 1000, fileCount: 10,
                modifiedAtSecond: 1000)
            for server in servers.prefix(2) { server.add(volume) }
            for server in servers { try await report(server) }
            core.disconnected(servers[1].id)
        }

        func report(_ server: FakeServer) async throws {
            _ = try await core.report(server.report, from: server)
        }

        /// One look for volumes that lack copies; `onCopy` is called while one is made.
        func repair(onCopy: @escaping @Sendable () async throws -> Void = {}) async {
            let peers = PeerSource { id, source, target throws(PeerError) in
                self.copied.withLock { $0.append("\(id): \(source.http) to \(target.http)") }
                do {
                    try await onCopy()
                    let from = self.servers.first { $0.url == source.http }
                    let to = self.servers.first { $0.url == target.http }
                    guard let volume = from?.state.withLock({ $0.volumes[id] }), let to else {
                        return
                    }
                    to.add(volume)
                    try await self.report(to)
                } catch {
                    throw PeerError(.failed, "\(error)")
                }
            } watch: { _, _, _ in
            }
            await core.repairVolumes(peers) { .now + self.later.withLock { $0 } }
        }

        var copies: [String] { copied.withLock { $0 } }
        var shown: [String] { core.topology.places(of: 3).map(\.url) }
        var reason: String? { core.topology.volumes[3]?.reason?.description }
    }

    private static func servers(_ racks: String...) -> [FakeServer] {
        racks.enumerated().map { FakeServer("s\($0):1", rack: $1) }
    }

    @Test func aLostCopyIsMadeAnewAfterAWhile() async throws {
        let cluster = try await Cluster(RepairTests.servers("a", "a", "b", "a"))
        cluster.later.withLock { $0 = .seconds(890) }
        await cluster.repair()
        #expect(cluster.copies.isEmpty)
        cluster.later.withLock { $0 = .seconds(901) }
        let core = cluster.core
        core.shared.withLock { shared in
            _ = try? shared.adminLocks.lease(
                "admin", token: 0, time: 0, client: "shell", message: "", now: AdminLocks.now,
                random: &shared.picks)
        }
        await cluster.repair()
        #expect(cluster.copies.isEmpty)
        core.shared.withLock { $0.adminLocks = AdminLocks() }
        await cluster.repair {
            #expect(cluster.shown == ["s0:1"])
        }
        // In the other rack it would not be where 001 wants it.
        #expect(cluster.copies == ["3: s0:1 to s3:1"])
        #expect(cluster.shown == ["s0:1", "s3:1"] && cluster.reason == nil)
        await cluster.repair()
        #expect(cluster.copies.count == 1)
        core.topology.checkInvariants()
        // Every master knows it, and so does the next leader.
        let holders = core.consensus.state.holders
        #expect(holders.include(PlaceID("id-s3:1"), of: 3))
        #expect(!holders.include(PlaceID("id-s1:1"), of: 3))
        // The old one is not needed any more.
        try await cluster.report(cluster.servers[1])
        #expect(cluster.shown == ["s0:1", "s3:1"] && cluster.reason == nil)
    }

    /// With both copies the volume takes files again, and the new copy lacks them.
    @Test func aCopyThatMayHaveMissedFilesDoesNotCount() async throws {
        let cluster = try await Cluster(RepairTests.servers("a", "a", "a"))
        await cluster.repair {
            try await cluster.report(cluster.servers[1])
            #expect(cluster.shown == ["s0:1", "s1:1"] && cluster.reason == nil)
            cluster.core.disconnected(cluster.servers[1].id)
        }
        #expect(cluster.shown == ["s0:1"])
        #expect(cluster.servers[2].calls == ["delete 3"])
        #expect(cluster.reason == "1 of 2 replicas connected: on s0:1")
    }

    @Test func nobodyWaitsForCopiesThatThereNeverWere() async throws {
        let cluster = try await Cluster(RepairTests.servers("a", "a", "a", "a"))
        cluster.later.withLock { $0 = .zero }
        try await cluster.report(cluster.servers[1])
        for server in cluster.servers.prefix(2) {
            let volume = server.state.withLock { $0.volumes[3] }
            var raised = try #require(volume)
            raised.replication = try ReplicaPlacement(parsing: "002")
            server.add(raised)
            try await cluster.report(server)
        }
        #expect(cluster.reason == "2 of 3 replicas connected: on s0:1, s1:1")
        await cluster.repair()
        #expect(cluster.copies.count == 1 && cluster.shown.count == 3 && cluster.reason == nil)
        // one that is lost later may come back
        cluster.core.disconnected(cluster.servers[0].id)
        await cluster.repair()
        #expect(cluster.copies.count == 1)
    }

    @Test func aFailureIsTriedAgainLater() async throws {
        let cluster = try await Cluster(RepairTests.servers("a", "a", "a"))
        await cluster.repair { throw PeerError(.failed, "disk full") }
        await cluster.repair()
        #expect(cluster.copies.count == 1)
        #expect(cluster.core.topology.servers.values.allSatisfy { $0.pending.isEmpty })
        cluster.later.withLock { $0 = .seconds(1000) }
        cluster.core.shared.withLock { shared in
            #expect(shared.repairs.failures[3]?.count == 1)
        }
        await cluster.repair()
        #expect(cluster.copies.count == 2)
        #expect(cluster.shown == ["s0:1", "s2:1"])
    }

    @Test func whereNoServerFitsNothingIsDone() async throws {
        let cluster = try await Cluster(RepairTests.servers("a", "a", "b"))
        await cluster.repair()
        #expect(cluster.copies.isEmpty)
        #expect(cluster.core.shared.withLock { $0.repairs.unplaced } == [3])
    }

    @Test func aPartOfWhatPlacementChoosesIsAllowed() throws {
        var random = SystemRandomNumberGenerator()
        let candidates = (0..<27).map {
            PlacementCandidate(
                key: $0, url: "\($0)", dataCenter: "d\($0 / 9)", rack: "r\($0 / 3)", free: 1)
        }
        func place(_ key: ServerKey) -> (String, String) { ("d\(key / 9)", "r\(key / 3)") }
        for text in ["000", "001", "010", "100", "011", "110", "111", "002", "212"] {
            let replication = try ReplicaPlacement(parsing: text)
            for _ in 0..<50 {
                var keys = try Placement(candidates, replication: replication).choose(
                    random: &random)
                let all = Set(keys)
                // one more is one too many, wherever it is
                for key in 0..<27 where !all.contains(key) {
                    #expect(
                        !replication.allows((keys + [key]).map(place)), "\(text) \(keys) \(key)")
                }
                while !keys.isEmpty {
                    #expect(replication.allows(keys.map(place)), "\(text) \(keys)")
                    keys.remove(at: Int.random(in: keys.indices, using: &random))
                }
            }
        }
    }
}
