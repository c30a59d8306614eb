import Glibc
import Raft
import RaftLog
import Testing

@testable import RaftNode

@Suite(.serialized) struct MemberTests {
    @Test func aLoneMasterServesSoon() async throws {
        try await withCluster(ports: 1) { cluster in
            cluster.masters = [
                try await TestMaster.start(
                    cluster.directory(0), port: cluster.ports[0], peers: .none)
            ]
            try await within(.seconds(30), "serving") { cluster.leader != nil }
            for value in 1...100 as ClosedRange<UInt64> { try await cluster.add(value) }
            await cluster.masters[0].stop()
            let start = ContinuousClock.now
            cluster.masters = [
                try await TestMaster.start(cluster.directory(0), port: cluster.ports[0])
            ]
            try await within(.seconds(30), "serving") { cluster.leader != nil }
            print(
                "lone master with state: serves after", (ContinuousClock.now - start).milliseconds)
            #expect(cluster.masters[0].node.state.sum == 5050)
        }
    }

    @Test func mastersJoinOneByOne() async throws {
        try await withCluster { cluster in
            for index in 0..<3 {
                let peers: PeerList =
                    index == 0 ? .absent : .list(["127.0.0.1:\(cluster.ports[index - 1])"])
                cluster.masters.append(
                    try await TestMaster.start(
                        cluster.directory(index), port: cluster.ports[index], peers: peers))
                try await within(.seconds(30), "\(index + 1) voters") {
                    cluster.masters.allSatisfy {
                        $0.node.leadership.membership.voters.count == index + 1
                    }
                }
                try await cluster.settled()
                try await cluster.add(1)
            }
            try await cluster.agreed()
            #expect(cluster.masters[2].node.state.count == 3)
        }
    }

    @Test func aFourthJoinsAndLeaves() async throws {
        // A busy machine must not cause an election, which would redirect the removal.
        let electionTimeout: Milliseconds = 5000
        try await withCluster(ports: 4) { cluster in
            try await cluster.startAll(electionTimeout: electionTimeout)
            try await cluster.settled()
            try await cluster.add(5)
            cluster.masters.append(
                try await TestMaster.start(
                    cluster.directory(3), port: cluster.ports[3],
                    peers: .list(["127.0.0.1:\(cluster.ports[0])"]),
                    electionTimeout: electionTimeout))
            try await within(.seconds(30), "four voters") {
                cluster.masters.allSatisfy { $0.node.leadership.membership.voters.count == 4 }
            }
            try await cluster.agreed()
            let fourth = cluster.masters[3]
            let id = fourth.id
            // the command line asks any master
            let asked = cluster.masters[1].address
            guard case .members(let members) = try await RaftAdminClient.send(.list, to: asked)
            else { throw Late(what: "a list") }
            #expect(members.map(\.member.id) == cluster.masters.map(\.id).sorted())
            // After a stall of this process, the leader has briefly heard from nobody.
            let stalled = AdminResponse.refused(
                reason: "too few masters are reachable: removing it would lose quorum")
            var response: AdminResponse?
            try await within(.seconds(30), "a quorum") {
                response = try? await RaftAdminClient.send(.remove(id), to: asked)
                return response != stalled
            }
            #expect(response == .ok)
            try await within(.seconds(30), "the removed one to know") {
                fourth.node.leadership.stopped != nil
            }
            print("removed says:", fourth.node.leadership.stopped ?? "")
            #expect(!fourth.node.leadership.isServing)
            cluster.masters.removeLast()
            await fourth.kill()
            try await cluster.add(6)
            #expect(try await cluster.settled().node.leadership.membership.voters.count == 3)
        }
    }

    @Test func aWipedDirectoryComesBackAsAnotherNode() async throws {
        try await withCluster { cluster in
            try await cluster.startAll()
            let leader = try await cluster.settled()
            try await cluster.add(5)
            let index = try #require(cluster.masters.firstIndex { $0 !== leader })
            let old = cluster.masters.remove(at: index)
            let id = old.id
            await old.kill()
            try #require(unsafe rename(old.directory, old.directory + ".old") == 0)
            cluster.masters.insert(
                try await TestMaster.start(
                    old.directory, port: old.port, peers: cluster.peers(3)), at: index)
            try await within(.seconds(30), "the new one in place of the old") {
                let voters = leader.node.leadership.membership.voters
                return voters.count == 3 && !voters.contains(id)
                    && voters.contains(cluster.masters[index].id)
            }
            try await cluster.settled()
            try await cluster.agreed()
            #expect(cluster.masters[index].node.state.sum == 5)
        }
    }

    @Test func aMasterMovesToAnotherPort() async throws {
        try await withCluster(ports: 6) { cluster in
            try await cluster.startAll()
            try await cluster.settled()
            try await cluster.add(5)
            for index in 0..<3 {
                await cluster.masters[index].stop()
                cluster.masters[index] = try await TestMaster.start(
                    cluster.directory(index), port: cluster.ports[3 + index])
                let moved = cluster.masters[index]
                try await within(.seconds(30), "master \(index) at its new address") {
                    cluster.masters.allSatisfy {
                        $0.node.leadership.membership[moved.id]?.address == moved.address
                    }
                }
            }
            try await cluster.settled()
            try await cluster.add(6)
            try await cluster.agreed()
        }
    }

    @Test func allMoveAtOnce() async throws {
        try await withCluster(ports: 6) { cluster in
            try await cluster.startAll()
            try await cluster.settled()
            try await cluster.add(5)
            await cluster.stopAll()
            let peers = PeerList.list(cluster.ports[3...].map { "127.0.0.1:\($0)" })
            for index in 0..<3 {
                cluster.masters.append(
                    try await TestMaster.start(
                        cluster.directory(index), port: cluster.ports[3 + index], peers: peers))
            }
            try await cluster.settled()
            try await cluster.add(6)
            try await within(.seconds(30), "new addresses") {
                cluster.masters.allSatisfy { one in
                    cluster.masters.allSatisfy {
                        $0.node.leadership.membership[one.id]?.address == one.address
                    }
                }
            }
        }
    }
}
