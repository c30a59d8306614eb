import Testing

@testable import Raft

/// Timeouts on slow disks and links, in virtual time.
@Suite struct TimingTests {
    private struct Cluster {
        var net = Net()
        /// What a write takes on each node.
        var sync: [NodeID: Milliseconds] = [:]
        private var busySince: [NodeID: Milliseconds] = [:]

        init(_ settings: RaftSettings = RaftSettings(), sync all: Milliseconds = 0) throws {
            net.settings = settings
            for id in 1...3 as ClosedRange<NodeID> {
                net.add(id, disk: Net.disk([1, 2, 3]))
                net[id].isDiskHeld = true
                sync[id] = all
            }
            try net.startAll()
        }

        /// The leader, once it has committed an entry.
        var leader: NodeID? {
            net.leader.flatMap { net.status($0)?.hasCommittedInTerm == true ? $0 : nil }
        }

        mutating func run(
            _ duration: Milliseconds, until isDone: (Cluster) -> Bool = { _ in false }
        ) {
            let end = net.now + duration
            while net.now < end, !isDone(self) {
                net.run(5)
                for id in 1...3 as ClosedRange<NodeID> where !net[id].queue.isEmpty {
                    let since = busySince[id] ?? net.now
                    busySince[id] = since
                    guard net.now - since >= (sync[id] ?? 0) else { continue }
                    busySince[id] = nil
                    for _ in net[id].queue { net.write(id) }
                }
            }
        }

        mutating func elect(within limit: Milliseconds) throws -> NodeID {
            run(limit) { $0.leader != nil }
            return try #require(leader)
        }

        mutating func propose() {
            _ = net.with(net.leader ?? 1) { core, now in try? core.propose([1], now: now) }
        }

        /// The leader dies and its sockets close.
        mutating func kill(_ id: NodeID) {
            net.crash(id)
            net.flight.removeAll { $0.message.from == id }
            for host in net.hosts { net.with(host.id) { $0.leaderGone(id, now: $1) } }
        }
    }

    @Test(arguments: [500, 2000, 8000] as [Milliseconds])
    func slowDisksElectCommitAndFailOver(_ sync: Milliseconds) throws {
        var cluster = try Cluster(sync: sync)
        let leader = try cluster.elect(within: 20 * sync)
        let before = try #require(cluster.net.status(leader))
        for _ in 0..<10 {
            cluster.propose()
            cluster.run(sync / 2)
        }
        cluster.run(3 * sync)
        #expect(cluster.net.status(leader)?.term == before.term)
        #expect(cluster.net.status(leader)?.commit == before.commit + 10)
        #expect(cluster.net.status(leader)?.timing.isDiskSlow == true)
        cluster.kill(leader)
        _ = try cluster.elect(within: 20 * sync)
        #expect(cluster.net.oracle.violations == [])
    }

    @Test func timeoutsComeDownWithoutWritesWhenTheDiskRecovers() throws {
        var cluster = try Cluster(sync: 500)
        let leader = try cluster.elect(within: 10_000)
        cluster.run(10_000)
        #expect(try #require(cluster.net.status(leader)).timing.electionTimeout >= 1500)
        cluster.sync = [:]
        cluster.run(10_000)
        for host in cluster.net.hosts {
            #expect(host.core?.timing.electionTimeout == 300)
            #expect(host.core?.timing.isDiskSlow == false)
        }
        let batches = cluster.net.hosts.map(\.lastBatch)
        cluster.run(30_000)
        for (host, before) in zip(cluster.net.hosts, batches) {
            #expect((2...3).contains(host.lastBatch - before), "a fast disk is probed every 10 s")
        }
    }

    @Test(arguments: [1, 2])
    func aLeaderHandsOverOnlyToAFasterQuorum(_ slowNodes: Int) throws {
        var cluster = try Cluster()
        let leader = try cluster.elect(within: 2000)
        cluster.sync[leader] = 2000
        if slowNodes == 2 { cluster.sync[leader % 3 + 1] = 2000 }
        cluster.propose()
        cluster.run(5000)
        #expect(cluster.leader != nil)
        #expect((cluster.leader == leader) == (slowNodes == 2))
    }

    @Test func aLateVoteWinsTheElection() throws {
        var cluster = try Cluster()
        let leader = try cluster.elect(within: 2000)
        let term = try #require(cluster.net.status(leader)).term
        let fast = leader % 3 + 1
        let slow = (leader + 1) % 3 + 1
        cluster.run(100)
        cluster.sync[slow] = 2000
        cluster.net.crash(leader)
        cluster.net.flight = []
        cluster.net.with(fast) { $0.leaderGone(leader, now: $1) }
        cluster.net.with(slow) { core, _ in core.leader = nil }
        let elected = try cluster.elect(within: 5000)
        #expect(elected == fast)
        #expect(cluster.net.status(fast)?.term == term + 1)
    }

    @Test func aLongRoundTripKeepsItsLeader() throws {
        var cluster = try Cluster()
        cluster.net.delay = 250
        let leader = try cluster.elect(within: 30_000)
        let term = cluster.net.status(leader)?.term
        cluster.run(5000)
        #expect(cluster.leader == leader && cluster.net.status(leader)?.term == term)
        #expect(try #require(cluster.net.status(leader)).timing.electionTimeout >= 1500)
    }

    @Test func aLongTimeoutDelaysNeitherTheStartNorFailoverAfterAClosedSocket() throws {
        var settings = RaftSettings()
        settings.electionTimeout = 10_000
        settings.heartbeat = 300
        var cluster = try Cluster(settings)
        let leader = try cluster.elect(within: 2000)
        cluster.run(500)
        cluster.net.isolate(leader)
        cluster.run(8000)
        cluster.net.cuts = []
        #expect(cluster.net.hosts.allSatisfy { $0.core?.status.leader == leader })
        cluster.run(30_000)
        cluster.kill(leader)
        _ = try cluster.elect(within: 1500)
    }

    @Test func aFollowerWhoseDiskHangsIsSeenToStall() throws {
        var cluster = try Cluster()
        let leader = try cluster.elect(within: 2000)
        let follower = leader % 3 + 1
        func isStalled() -> Bool? {
            cluster.net.status(leader)?.progress.first { $0.id == follower }?.isStalled
        }
        cluster.run(6000)
        #expect(cluster.net.status(follower)?.isCurrent == true && isStalled() == false)
        cluster.sync[follower] = .max
        cluster.propose()
        cluster.run(6000)
        #expect(cluster.net.status(follower)?.timing.isDiskStalled == true)
        #expect(cluster.net.status(follower)?.isCurrent == false && isStalled() == true)
        cluster.sync[follower] = 0
        cluster.run(1000)
        #expect(cluster.net.status(follower)?.timing.isDiskStalled == false)
        #expect(cluster.net.status(follower)?.isCurrent == true && isStalled() == false)
    }

    @Test func aRestartedFollowerIsNotCurrentBeforeItHasWhatWasCommitted() throws {
        var cluster = try Cluster()
        let leader = try cluster.elect(within: 2000)
        let follower = leader % 3 + 1
        cluster.run(100)
        cluster.net.crash(follower)
        cluster.propose()
        cluster.run(100)
        cluster.sync[follower] = 1000
        try cluster.net.start(follower)
        cluster.run(800)
        #expect(cluster.net.status(follower)?.leader == leader)
        #expect(cluster.net.status(follower)?.isCurrent == false)
        cluster.run(2000)
        #expect(cluster.net.status(follower)?.isCurrent == true)
    }
}
