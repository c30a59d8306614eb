import Raft
import RaftNode
import Locks
import Testing

@Suite(.serialized) struct ClusterTests {
    @Test func threeEmptyMastersFormOneCluster() async throws {
        try await withCluster { cluster in
            // one leader takes all that is proposed, also where others are held up for a moment
            try await cluster.startAll(electionTimeout: 2000)
            let start = ContinuousClock.now
            let leader = try await cluster.settled()
            print("three empty masters: leader after", (ContinuousClock.now - start).milliseconds)
            let identities = Set(cluster.masters.map(\.node.leadership.identity))
            #expect(identities.count == 1 && identities.first != .some(nil))
            #expect(leader.node.leadership.membership.voters.count == 3)
            var times: [Duration] = []
            var sum: UInt64 = 0
            for value in 1...200 as ClosedRange<UInt64> {
                let began = ContinuousClock.now
                sum += value
                #expect(try await leader.node.propose(Tally.command(value)) == sum)
                times.append(ContinuousClock.now - began)
            }
            times.sort()
            print("commit p50", times[100].milliseconds, "p99", times[198].milliseconds)
            #expect(leader.node.state.sum == sum)
            try await cluster.agreed()
        }
    }

    @Test func followersRefuseAndNameTheLeader() async throws {
        try await withCluster { cluster in
            try await cluster.startAll()
            let leader = try await cluster.settled()
            for follower in cluster.masters where follower !== leader {
                do throws(NodeError) {
                    _ = try await follower.node.propose(Tally.command(1))
                    Issue.record("a follower took a proposal")
                } catch {
                    guard case .notLeader(let named) = error else {
                        Issue.record("\(error)")
                        continue
                    }
                    #expect(named?.id == leader.id)
                    #expect(named?.address == leader.address)
                }
            }
        }
    }

    @Test func everyOneRestarts() async throws {
        try await withCluster { cluster in
            try await cluster.startAll()
            try await cluster.settled()
            var count: UInt64 = 0
            for index in 0..<3 {
                try await cluster.add(UInt64(index))
                count += 1
                let id = cluster.masters[index].id
                await cluster.masters[index].stop()
                // no -peers: the directory knows
                cluster.masters[index] = try await TestMaster.start(
                    cluster.directory(index), port: cluster.ports[index])
                #expect(cluster.masters[index].id == id)
                try await cluster.settled()
                try await cluster.agreed()
                #expect(cluster.masters[index].node.state.count == count)
            }
            // all at once
            let identity = cluster.masters[0].node.leadership.identity
            await cluster.stopAll()
            for index in 0..<3 {
                cluster.masters.append(
                    try await TestMaster.start(cluster.directory(index), port: cluster.ports[index])
                )
            }
            let leader = try await cluster.settled()
            #expect(leader.node.leadership.identity == identity)
            try await cluster.agreed()
            #expect(leader.node.state.count == count)
        }
    }

    @Test func aLeaderThatDiesIsReplaced() async throws {
        try await withCluster { cluster in
            try await cluster.startAll()
            var times: [Duration] = []
            var count: UInt64 = 0
            for _ in 0..<10 {
                let leader = try await cluster.settled()
                try await cluster.add(7)
                count += 1
                let index = try #require(cluster.masters.firstIndex { $0 === leader })
                cluster.masters.remove(at: index)
                let start = ContinuousClock.now
                await leader.kill()
                try await within(.seconds(30), "a new leader") { cluster.leader != nil }
                times.append(ContinuousClock.now - start)
                try await cluster.add(8)
                count += 1
                cluster.masters.insert(
                    try await TestMaster.start(leader.directory, port: leader.port), at: index)
            }
            try await cluster.settled()
            try await cluster.agreed()
            #expect(cluster.masters[0].node.state.count >= count)
            times.sort()
            print("kill to leader, ms:", times.map(\.milliseconds))
        }
    }

    @Test func aLeaderThatStopsHandsOver() async throws {
        try await withCluster { cluster in
            try await cluster.startAll()
            var times: [Duration] = []
            var named = 0
            for _ in 0..<5 {
                let leader = try await cluster.settled()
                let index = try #require(cluster.masters.firstIndex { $0 === leader })
                cluster.masters.remove(at: index)
                let last = leader.node.leadership.lastIndex
                let start = ContinuousClock.now
                async let stopped: Void = leader.stop()
                try await within(.seconds(30), "a new leader") { cluster.leader != nil }
                times.append(ContinuousClock.now - start)
                await stopped
                // What is still asked of it has to go there; and it stayed until the next one served.
                let end = leader.node.leadership
                if let next = cluster.leader, end.leader?.id == next.id, end.commit > last {
                    named += 1
                }
                cluster.masters.insert(
                    try await TestMaster.start(leader.directory, port: leader.port), at: index)
            }
            times.sort()
            print("SIGTERM to leader, ms:", times.map(\.milliseconds))
            // On a busy machine a hand-over may take longer than a node waits for it.
            #expect(named > 0)
        }
    }

    @Test func leadershipIsTransferred() async throws {
        try await withCluster { cluster in
            try await cluster.startAll()
            let leader = try await cluster.settled()
            let other = try #require(cluster.masters.first { $0 !== leader })
            // asked of a follower, which forwards
            let third = try #require(
                cluster.masters.first { $0 !== leader && $0 !== other })
            // a master that has not answered for an election timeout is refused, which a busy machine
            // can bring about
            try await within(.seconds(30), "a transfer") {
                (try? await third.node.transfer(to: other.id)) != nil
            }
            #expect(try await cluster.settled().id == other.id)
            try await other.node.transfer(to: nil)
            #expect(try await cluster.settled().id != other.id)
        }
    }

    @Test func theEndOfAnEarlierTermFailsNoLaterProposal() async throws {
        try await withCluster { cluster in
            try await cluster.startAll()
            let leader = try await cluster.settled()
            let other = try #require(cluster.masters.first { $0 !== leader })
            for next in [other, leader] {
                try await within(.seconds(30), "a transfer") {
                    (try? await next.node.transfer(to: next.id)) != nil
                }
                try await cluster.settled()
            }
            let status = leader.node.leadership
            // The first term's proposals are abandoned within this time.
            let end = ContinuousClock.now + .seconds(3)
            await withTaskGroup { group in
                for _ in 0..<8 {
                    group.addTask { [node = leader.node] in
                        while ContinuousClock.now < end {
                            guard (try? await node.propose(Tally.command(1))) == nil else {
                                continue
                            }
                            // A busy machine may have ended this term too.
                            let now = node.leadership
                            return #expect(
                                !status.isServing || !now.isServing || now.term != status.term)
                        }
                    }
                }
            }
        }
    }

    @Test func aTermBeginsWithWhatItsLeaderWants() async throws {
        try await withCluster { cluster in
            try await cluster.startAll()
            let first = try await cluster.settled().node.leadership.term
            let opened = Mutex<[Term: (by: NodeID, sum: UInt64?)]>([:])
            let late = Mutex<Set<Term>>([])
            for master in cluster.masters {
                master.node.openTerms(with: Tally.command(1)) { [node = master.node] term, result in
                    opened.withLock { $0[term] = (node.leadership.node, try? result.get()) }
                }
                master.node.onChange { now in
                    let isOpen = opened.withLock { $0[now.term] != nil }
                    if now.isServing, !isOpen { _ = late.withLock { $0.insert(now.term) } }
                }
            }
            // The term that had begun already gets it late.
            try await within(.seconds(30), "a command") { opened.withLock { $0[first] != nil } }
            for _ in 0..<5 {
                try? await cluster.settled().node.transfer(to: nil)
                let leader = try await cluster.settled()
                let term = leader.node.leadership.term
                let sum = leader.node.state.sum
                try await within(.seconds(30), "a command") { opened.withLock { $0[term] != nil } }
                let opening = try #require(opened.withLock { $0[term] })
                #expect(opening.by == leader.id && opening.sum == sum)
            }
            #expect(opened.withLock { $0.count } > 1)
            #expect(late.withLock { $0.subtracting([first]) }.isEmpty)
            try await cluster.agreed()
        }
    }
}
