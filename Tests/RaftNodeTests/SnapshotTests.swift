import Raft
import RaftLog
import Testing

@testable import RaftNode

@Suite(.serialized) struct SnapshotTests {
    private func start(
        _ index: Int, of cluster: TestCluster, holdsUpgrade: Bool = false
    ) async throws -> TestMaster {
        var settings = RaftSettings()
        settings.keptEntries = 2
        settings.compactionInterval = 8
        settings.holdsUpgrade = holdsUpgrade
        return try await TestMaster.start(
            cluster.directory(index), port: cluster.ports[index], peers: cluster.peers(3),
            settings: settings)
    }

    @Test func aStateLargerThanAFrameReachesAFollowerAndSurvivesARestart() async throws {
        try await withCluster { cluster in
            for index in 0..<3 { cluster.masters.append(try await start(index, of: cluster)) }
            try await cluster.settled()
            await cluster.masters.removeLast().kill()
            let count = Frame.limit / Tally.pageBytes + 4
            for number in 0..<UInt64(count) { try await cluster.add(Tally.pageFlag | number) }
            for _ in 0..<30 { try await cluster.add(1) }
            try await within(.seconds(60), "compaction") {
                cluster.masters.allSatisfy {
                    ((try? $0.node.driver.storage.log.firstIndex) ?? 0) > 5
                }
            }
            for _ in 0..<2 {
                let follower = try await start(2, of: cluster)
                cluster.masters.append(follower)
                try await within(.seconds(60), "the follower's state") {
                    follower.node.state.chain == cluster.leader?.node.state.chain
                }
                let pages = follower.node.state.pages
                #expect(pages.count == count)
                #expect(pages.allSatisfy { $1.count == Tally.pageBytes && $1.last == UInt8($0) })
                #expect(try follower.node.driver.storage.log.snapshot?.pages.count == count)
                await cluster.masters.removeLast().kill()
            }
        }
    }

    @Test func aMasterThatIsDownOrHoldsTheUpgradeBlocksIt() async throws {
        try await withCluster { cluster in
            func expect(_ blockers: [String]) async throws {
                try await within(.seconds(30), "\(blockers)") {
                    cluster.leader.map { $0.node.leadership.upgradeBlockers } == blockers
                }
            }
            for index in 0..<3 {
                cluster.masters.append(
                    try await start(index, of: cluster, holdsUpgrade: index == 2))
            }
            let name = "master \(cluster.masters[2].address)"
            try await expect(["\(name) was started with -holdUpgrade"])
            await cluster.masters.removeLast().kill()
            try await expect(["\(name) is unreachable, so its release is unknown"])
            cluster.masters.append(try await start(2, of: cluster))
            try await expect([])
            // Once the state has the new format nothing blocks it.
            try await cluster.add(Tally.pageFlag)
            await cluster.masters.removeLast().kill()
            try await cluster.add(1)
            try await expect([])
        }
    }

    @Test func onlyAllPartsOfOneTransferMakeASnapshot() throws {
        let pages = (0..<5).map { ($0, [UInt8](repeating: UInt8($0), count: 70_000)) }
        let snapshot = Snapshot(
            index: 9, term: 2, identity: ClusterIdentity(cluster: ClusterID(high: 1, low: 2)),
            membership: Membership([Member(id: 1, role: .voter, address: "a:1")]), state: [1],
            pages: Dictionary(uniqueKeysWithValues: pages.map { (UInt64($0), $1) }))
        let message = Message(from: 1, to: 2, term: 2, body: .snapshot(snapshot))
        var splitter = try #require(SnapshotSplitter(message))
        var parts: [SnapshotPart] = []
        while let part = splitter.next() { parts.append(try SnapshotPart(decoding: part.encoded)) }
        #expect(parts.count == 4)
        func assemble(_ arrivals: [(part: Int, connection: UInt64)]) -> [Message] {
            var assembler = SnapshotAssembler()
            return arrivals.compactMap { assembler.add(parts[$0.part], from: $0.connection) }
        }
        #expect(assemble([(0, 1), (1, 1), (2, 1), (3, 1)]) == [message])
        #expect(assemble([(0, 1), (2, 1), (3, 1)]) == [])
        #expect(assemble([(0, 1), (1, 2), (2, 1), (3, 1)]) == [])
        #expect(assemble([(0, 1), (1, 1), (0, 2), (2, 1), (1, 2), (2, 2), (3, 2)]) == [message])
    }
}
