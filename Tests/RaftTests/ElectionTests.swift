import Testing

@testable import Raft

@Suite struct ElectionTests {
    @Test func threeNodesElectAndReplicate() throws {
        var net = Net()
        for id in 1...3 as ClosedRange<NodeID> { net.add(id, disk: Net.disk([1, 2, 3])) }
        try net.startAll()
        net.run(1200) { $0.leader != nil }
        let leader = try #require(net.leader)
        let proposed = try net.with(leader) { try $0.propose([7], now: $1) }
        let place = try #require(proposed)
        net.run(100)
        for host in net.hosts { #expect(host.machine.index == place.index) }
        #expect(net.oracle.violations == [])
    }

    @Test func aLoneVoterLeadsWithoutWaiting() throws {
        var net = Net()
        net.add(1, disk: Net.disk([1]))
        try net.start(1)
        #expect(net.status(1)?.role == .leader)
        #expect(net.status(1)?.hasCommittedInTerm == true)
        #expect(net.status(1)?.commit == 2)
        net.crash(1)
        try net.start(1)
        #expect(net.status(1)?.commit == 3)
        #expect(net.oracle.violations == [])
    }

    /// A forced recovery empties the masters that are filled again: while they read what was, they must not
    /// act on it.
    @Test(arguments: [[1], [1, 2, 3]])
    func votesOfAnEarlierEpochAreOver(_ voters: [NodeID]) throws {
        var core = try RaftCore(id: 1, image: Net.disk(voters), recoveryNumber: 5, seed: 1, now: 1)
        for now in stride(from: Milliseconds(50), to: 5000, by: 50) { core.tick(now: now) }
        #expect(core.status.role == .follower && (core.ready()?.send ?? []) == [])
        let genesis = Genesis(
            identity: ClusterIdentity(cluster: Net.identity.cluster, recoveryNumber: 5),
            membership: Net.members([1, 2]))
        let entry = Entry(
            index: 2, term: 9, type: EntryType.genesis.rawValue, payload: genesis.encoded)
        let body = Message.Body.append(
            previousIndex: 1, previousTerm: 1, commit: 1, entries: [entry])
        try core.receive(Message(from: 2, to: 1, term: 9, body: body), now: 5000)
        core.tick(now: 20_000)
        #expect(core.status.role == .preCandidate)
    }

    @Test func aTermThatNoElectionsLeadToIsNotTakenUp() throws {
        var core = try RaftCore(id: 1, image: Net.disk([1, 2, 3]), seed: 1, now: 1)
        let before = core.status.term
        let body = Message.Body.heartbeat(commit: 0, sequence: 1)
        try core.receive(Message(from: 2, to: 1, term: .max, body: body), now: 2)
        #expect(core.status.term == before && core.status.leader == nil)
        try core.receive(Message(from: 2, to: 1, term: before + 1000, body: body), now: 3)
        #expect(core.status.term == before + 1000)
        // It can still stand for election.
        core.tick(now: 10_000)
        #expect(core.status.role == .preCandidate)
    }
}
