import Testing

@testable import Raft

@Suite struct ReplicationTests {
    private func play(_ text: String) throws {
        for failure in try Script(text).failures { Issue.record("\(failure)") }
    }

    /// Figure 7 of the paper: the logs that followers of a leader of term 8 may have.
    @Test(arguments: [
        "1 1 1 4 4 5 5 6 6", "1 1 1 4", "1 1 1 4 4 5 5 6 6 6 6", "1 1 1 4 4 5 5 6 6 6 7 7",
        "1 1 1 4 4 4 4", "1 1 1 2 2 2 3 3 3 3 3",
    ])
    func figureSeven(_ log: String) throws {
        try play(
            """
            nodes 1 2 3
            log 1: 1 1 1 4 4 5 5 6 6 6
            hard 1 term 7
            log 2: \(log)
            hard 2 term 7
            log 3: 1 1 1 4 4 5 5 6 6
            hard 3 term 7
            start 1 3
            wait 300
            timeout 1
            drain
            expect 1 leader term 8 commit 11
            start 2
            run 150
            expect 2 terms 1 1 1 4 4 5 5 6 6 6 8
            expect 2 commit 11 applied 11
            """)
    }

    /// Figure 8 of the paper: an entry of an older term is not committed by counting.
    @Test func figureEight() throws {
        var core = try RaftCore(
            id: 1, image: Net.disk([1, 2, 3, 4, 5], terms: [2]), seed: 1, now: 1000)
        func hear(_ from: NodeID, _ term: Term, _ body: Message.Body) throws {
            try core.receive(Message(from: from, to: 1, term: term, body: body), now: 2000)
        }
        core.tick(now: 2000)
        for peer in [2, 3] as [NodeID] { try hear(peer, 3, .preVoteReply(isGranted: true)) }
        let vote = core.ready()
        core.persisted(try #require(vote?.persist).number, now: 2000)
        for peer in [2, 3] as [NodeID] { try hear(peer, 3, .voteReply(isGranted: true)) }
        #expect(core.status.role == .leader)
        let noop = core.ready()
        for peer in [2, 3] as [NodeID] { try hear(peer, 3, .appended(match: 2)) }
        #expect(core.status.commit == 0)
        for peer in [2, 3] as [NodeID] { try hear(peer, 3, .appended(match: 3)) }
        #expect(core.status.commit == 0)
        core.persisted(try #require(noop?.persist).number, now: 2000)
        #expect(core.status.commit == 3)
    }

    @Test func anOldTermsEntryIsCommittedWithTheNewOne() throws {
        try play(
            """
            nodes 1 2 3
            log 1: 1 2 2
            hard 1 term 2
            start
            wait 300
            timeout 1
            drain
            expect 1 leader term 3 commit 4
            expect 2 terms 1 2 2 3
            """)
    }

    @Test func aSnapshotBringsALaggard() throws {
        var net = Net()
        net.settings.keptEntries = 4
        net.settings.compactionInterval = 4
        for id in [1, 2, 3] as [NodeID] { net.add(id, disk: Net.disk([1, 2, 3])) }
        try net.start(1)
        try net.start(2)
        net.run(1500) { $0.leader != nil }
        let leader = try #require(net.leader)
        for _ in 0..<40 {
            _ = try net.with(leader) { try $0.propose([1], now: $1) }
            net.run(3)
        }
        #expect(try #require(net[leader].core).log.baseIndex > 20)
        try net.start(3)
        net.run(300)
        #expect(net[3].machine == net[leader].machine)
        #expect(net.oracle.counts["installs"] == 1)
        net.crash(3)
        try net.start(3)
        net.run(300)
        #expect(net[3].machine == net[leader].machine)
        #expect(net.oracle.violations == [])
    }

    @Test func largeEntriesAreCompactedByTheirBytes() throws {
        var net = Net()
        net.settings.keptBytes = 5000
        net.settings.applyBytes = 2000
        for id in [1, 2, 3] as [NodeID] { net.add(id, disk: Net.disk([1, 2, 3])) }
        try net.start(1)
        try net.start(2)
        net.run(1500) { $0.leader != nil }
        let leader = try #require(net.leader)
        for _ in 0..<40 {
            _ = try net.with(leader) { try $0.propose(Array(repeating: 1, count: 968), now: $1) }
            net.run(3)
        }
        let log = try #require(net[leader].core).log
        #expect((4...11).contains(log.lastIndex - log.baseIndex))
        try net.start(3)
        net.run(300)
        #expect(net[3].machine == net[leader].machine)
        #expect(net.oracle.violations == [])
    }

    @Test func aLostSnapshotIsSentAgain() throws {
        var net = Net()
        net.settings.keptEntries = 2
        net.settings.compactionInterval = 2
        for id in [1, 2, 3] as [NodeID] { net.add(id, disk: Net.disk([1, 2, 3])) }
        try net.start(1)
        try net.start(2)
        net.run(1500) { $0.leader != nil }
        let leader = try #require(net.leader)
        for _ in 0..<20 {
            _ = try net.with(leader) { try $0.propose([1], now: $1) }
            net.run(3)
        }
        net.lost = ["snapshot"]
        try net.start(3)
        net.run(300)
        #expect(net.status(3)?.commit == 0)
        net.lost = []
        net.run(900)
        #expect(net[3].machine == net[leader].machine)
        #expect(net.oracle.violations == [])
    }

    @Test func aLostAppendIsRepeated() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            lose append
            propose 1
            run 3
            lose nothing
            run 120
            expect 2 commit 3
            expect 3 commit 3
            """)
    }

    @Test func aFollowerThatForgotIsReported() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            propose 1
            propose 1
            run 100
            expect 1 commit 4
            crash 3
            log 3: 1                   # a backup from before
            restart 3
            propose 1
            run 200
            expect 1 leader commit 5 regressed 3
            expect 3 commit 5
            crash 2                    # what 3 holds now does not count
            propose 1
            run 200
            expect 1 leader commit 5
            run 1000                   # but there is nobody else left
            expect 1 leader commit 6
            """)
    }

    @Test func tooMuchThatIsNotCommittedIsRefused() throws {
        var net = Net()
        net.settings.uncommittedBytes = 1000
        for id in [1, 2] as [NodeID] { net.add(id, disk: Net.disk([1, 2])) }
        try net.startAll()
        net.run(1500) { net in
            net.leader.flatMap { net.status($0) }?.hasCommittedInTerm ?? false
        }
        let leader = try #require(net.leader)
        net.isolate(leader)
        let big = [UInt8](repeating: 1, count: 2000)
        _ = try net.with(leader) { try $0.propose(big, now: $1) }
        #expect(throws: ProposalRefusal.overloaded) {
            _ = try net.with(leader) { try $0.propose([1], now: $1) }
        }
        #expect(net.oracle.violations == [])
    }
}
