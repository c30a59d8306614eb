import Raft
import RaftLog
import Testing

@Suite struct RescueTests {
    private let commands: [[UInt8]] = [[1], [2, 2]]

    @Test func `a recovery begins an recoveryNumber, then come its commands`() throws {
        let directory = try MasterDirectory()
        let node = try directory.withLog { log throws in
            try log.grow(to: 4, term: 3)
            return log.nodeID
        }
        let report = try RaftOffline.recover(directory.raft, keep: [node], commands: commands)
        #expect(report.isLogKept && report.identity.recoveryNumber >> 32 == 1)
        try directory.withLog { log throws in
            let entries = try log.load().entries
            #expect(entries.map(\.index) == Array(1...7) as [LogIndex])
            #expect(entries[4].type == EntryType.genesis.rawValue)
            #expect(entries[5...].map(\.payload) == commands)
            #expect(entries[5...].allSatisfy { $0.type == EntryType.command.rawValue })
            #expect(entries[4...].allSatisfy { $0.term == 4 })
        }
    }

    @Test func `an empty directory takes over a cluster that has no masters`() throws {
        let directory = try MasterDirectory()
        let next = ClusterIdentity(cluster: cluster.cluster, recoveryNumber: 5)
        // an attempt before was cut off
        try directory.withLog { log throws in #expect(log.nodeState.phase == .blank) }
        let node = try RaftOffline.adopt(
            directory.raft, next, address: "a:1", commands: commands)
        try directory.withLog { log throws in
            #expect(log.nodeID == node && log.nodeState.identity == next)
            #expect(
                try log.genesis?.membership.members == [
                    .init(id: node, role: .voter, address: "a:1")
                ])
            #expect(try log.load().entries[1...].map(\.payload) == commands)
        }
        let again = failure { () throws(RaftLogError) in
            _ = try RaftOffline.adopt(directory.raft, next, address: "a:1", commands: [])
        }
        #expect(again?.description.contains("already contains a Raft log") == true)
    }
}
