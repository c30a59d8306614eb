import Raft
import RaftLog
import Testing

@Suite struct RecoveryTests {
    /// Members of one cluster whose logs end at different entries.
    private func members(_ lengths: [UInt64]) throws -> [(directory: MasterDirectory, id: NodeID)] {
        let members = try lengths.map { _ in
            let directory = try MasterDirectory()
            return (directory: directory, id: try directory.withLog { log throws in log.nodeID })
        }
        let genesis = Genesis(
            identity: cluster,
            membership: Membership(
                members.map { Member(id: $0.id, role: .voter, address: "h:\($0.id % 100)") }))
        for (member, length) in zip(members, lengths) {
            try member.directory.withLog { log throws in
                try log.pledge(genesis)
                try log.grow(to: length, term: 3, commit: 4)
            }
        }
        return members
    }

    @Test func `the best log goes on alone, the others are emptied to be filled by it`() throws {
        let members = try members([5, 8, 6, 7])
        let keep = [members[1].id, members[0].id, members[3].id]
        var identities: Set<ClusterIdentity> = []
        for (place, member) in members.enumerated() where place != 2 {
            let report = try RaftOffline.recover(member.directory.raft, keep: keep, commands: [[7]])
            #expect(report.node == member.id)
            #expect(report.isLogKept == (place == 1))
            #expect(report.lastTerm == 3)
            #expect(report.lastIndex == [5, 8, 6, 7][place])
            identities.insert(report.identity)
            #expect(report.before.voters.count == 4)
            #expect(report.after.voters == [members[1].id])
            #expect(report.after.members.map(\.id) == keep.sorted())
            #expect(try !member.directory.bytes(report.copy).isEmpty)
        }
        let next = try #require(identities.first)
        #expect(identities.count == 1)
        #expect(next.cluster == cluster.cluster && next.recoveryNumber >> 32 == 1)
        try members[1].directory.withLog { log throws in
            #expect(log.nodeState == StoredNodeState(phase: .member, identity: next))
            let image = try log.load()
            #expect(image.entries.map(\.index) == Array(1...10))
            #expect(image.entries.last?.payload == [7])
            #expect(image.hardState == HardState(term: 4, vote: members[1].id, commit: 4))
            // it leads by itself and knows whom to fill
            let core = try RaftCore(id: log.nodeID, image: image, seed: 1, now: 0)
            #expect(core.status.role == .candidate)
            #expect(core.status.identity == next)
            #expect(core.status.membership.voters == [log.nodeID])
        }
        for place in [0, 3] {
            try members[place].directory.withLog { log throws in
                #expect(log.nodeState == StoredNodeState(phase: .joining, identity: next))
                #expect(log.nodeID == members[place].id)
                #expect(try log.load() == LogImage())
            }
        }
    }

    @Test func `masters recovered with different lists are in different epochs`() throws {
        let members = try members([5, 5])
        let ids = members.map(\.id)
        func recover(_ place: Int, _ keep: [NodeID]) throws -> UInt64 {
            let raft = members[place].directory.raft
            return try RaftOffline.recover(raft, keep: keep, commands: []).identity.recoveryNumber
        }
        let first = try recover(0, [ids[0], ids[1]])
        let second = try recover(1, [ids[1], ids[0]])
        #expect(first != second)
        #expect(first >> 32 == 1 && second >> 32 == 1)
    }

    @Test func `epochs of earlier releases are lower and go on to count`() {
        func next(_ recoveryNumber: UInt64) -> UInt64? {
            ClusterIdentity(cluster: cluster.cluster, recoveryNumber: recoveryNumber).next(mark: 7)?
                .recoveryNumber
        }
        #expect(next(0) == 0x1_0000_0007)
        #expect(next(3) == 0x4_0000_0007)
        #expect(next(0x4_0000_0009) == 0x5_0000_0007)
        #expect(next(.max) == nil)
    }

    @Test func `a recovery that makes no sense changes nothing`() throws {
        let members = try members([5, 6])
        let raft = members[0].directory.raft
        let before = try members[0].directory.withLog { log throws in try log.load() }
        let cases: [([NodeID], String)] = [
            ([members[1].id], "which is not among those to keep"),
            ([members[0].id, members[0].id], "a node is listed twice"),
            ([members[0].id, 77], "node 000000000000004d is not a member; the members are "),
        ]
        for (keep, reason) in cases {
            let error = failure { () throws(RaftLogError) in
                _ = try RaftOffline.recover(raft, keep: keep, commands: [])
            }
            #expect(error?.description.contains(reason) == true, "\(String(describing: error))")
        }
        try members[0].directory.withLog { log throws in
            #expect(try log.load() == before)
            #expect(log.nodeState == StoredNodeState(phase: .member, identity: cluster))
        }
        let blank = try MasterDirectory()
        try blank.withLog { log throws in _ = log.nodeID }
        let error = failure { () throws(RaftLogError) in
            _ = try RaftOffline.recover(blank.raft, keep: [1], commands: [])
        }
        #expect(error?.description.contains("this node is blank, only a member has a log") == true)
    }
}
