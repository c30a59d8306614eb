import Foundation
import LMDB
import Raft
import RaftLog
import Testing

@Suite struct RaftLogTests {
    @Test func `a new log has an identity and nothing else, and keeps it`() throws {
        let directory = try MasterDirectory()
        let (node, name) = try directory.withLog { log throws in
            #expect(log.nodeID != 0)
            #expect(log.nodeState == StoredNodeState())
            #expect(try log.firstIndex == 1)
            #expect(try log.last == (0, 0))
            #expect(try log.load() == LogImage())
            return (log.nodeID, log.nodeName)
        }
        let text = String(decoding: try directory.bytes(directory.identity), as: UTF8.self)
        #expect(text.hasPrefix("node \(name)\ncluster none\ncreated 20"))
        try directory.withLog { log throws in #expect(log.nodeID == node) }
        let other = try MasterDirectory()
        try other.withLog { log throws in #expect(log.nodeID != node) }
    }

    @Test func `what cannot follow is refused with its reason and changes nothing`() throws {
        let directory = try MasterDirectory()
        try directory.withLog { log throws in
            try log.grow(to: 1)
            let vote = HardState(term: 2, vote: 5, commit: 2)
            try log.persist([
                PersistBatch(entries: [entry(2, term: 2), entry(3, term: 2)], hardState: vote)
            ])
            try log.saveSnapshot(log.snapshot(at: 1), compactTo: 0)
            let before = try log.load()
            let foreign = Genesis(
                identity: ClusterIdentity(cluster: ClusterID(high: 1, low: 2)),
                membership: Membership())
            let cases: [(PersistBatch, String)] = [
                (PersistBatch(entries: [entry(5, term: 2)]), "entry 5 does not follow entry 3"),
                (
                    PersistBatch(entries: [entry(4, term: 1)]),
                    "entry 4 has term 1, below term 2 before it"
                ),
                (
                    PersistBatch(entries: [entry(4, term: 3)]),
                    "entry 4 has term 3, above this node's term 2"
                ),
                (
                    PersistBatch(truncateFrom: 2),
                    "entry 2 cannot be removed: committed up to 2, the snapshot is of entry 1, "
                        + "compacted below 1"
                ),
                (PersistBatch(hardState: HardState(term: 1, commit: 2)), "term 1 is below term 2"),
                (
                    PersistBatch(hardState: HardState(term: 2, vote: 6, commit: 2)),
                    "term 2 has a vote for node 0000000000000005, "
                        + "a second one for 0000000000000006 is not allowed"
                ),
                (
                    PersistBatch(hardState: HardState(term: 2, vote: 5, commit: 4)),
                    "commit 4 is not between 2 and the last entry 3"
                ),
                (
                    PersistBatch(snapshot: log.snapshot(at: 1)),
                    "the snapshot at entry 1 is stale: committed up to 2, the stored snapshot is at "
                        + "entry 1"
                ),
                (
                    PersistBatch(entries: [
                        Entry(index: 4, term: 2, type: 4, payload: foreign.encoded)
                    ]),
                    "entry 4 is not from this node's cluster: cluster \(foreign.identity.cluster)"
                ),
            ]
            for (batch, reason) in cases {
                // What is good in a call goes with what is bad.
                let good = PersistBatch(hardState: HardState(term: 2, vote: 5, commit: 2))
                let error = failure { () throws(RaftLogError) in try log.persist([good, batch]) }
                #expect(error?.description == "\(directory.data): \(reason); nothing was written")
                #expect(try log.load() == before)
            }
        }
    }

    @Test func `limits are named and refused`() throws {
        let directory = try MasterDirectory()
        try directory.withLog { log throws in
            try log.grow(to: 1)
            var large = entry(2)
            large.payload = [UInt8](repeating: 0, count: RaftLog.maxPayloadBytes + 1)
            #expect(
                failure { () throws(RaftLogError) in
                    try log.persist([PersistBatch(entries: [large])])
                }?.description == "\(directory.data): an entry of 1048577 exceeds the limit of "
                    + "1048576; nothing was written")
            let many = (2...UInt64(RaftLog.maxBatchEntries + 2)).map { entry($0) }
            #expect(
                failure { () throws(RaftLogError) in
                    try log.persist([PersistBatch(entries: many)])
                } != nil)
            let state = [UInt8](repeating: 0, count: RaftLog.maxStateBytes + 1)
            #expect(
                failure { () throws(RaftLogError) in
                    try log.saveSnapshot(log.snapshot(at: 1, state), compactTo: 0)
                } != nil)
            #expect(try log.last == (1, 1))
            large.payload.removeLast()
            try log.persist([PersistBatch(entries: [large])])
            #expect(try log.entries(from: 2) == [large])
        }
    }

    @Test func `compaction goes as far as the snapshot and keeps the chain`() throws {
        let directory = try MasterDirectory()
        let count: UInt64 = 20_000
        try directory.withLog { log throws in
            try log.grow(to: count)
            #expect(try log.saveSnapshot(log.snapshot(at: 100), compactTo: 50) == 51)
            #expect(try log.saveSnapshot(log.snapshot(at: 100), compactTo: count) == 101)
            let last = log.snapshot(at: count, [2])
            #expect(try log.saveSnapshot(last, compactTo: count - 10) == count - 9)
        }
        try directory.withLog { log throws in
            #expect(try log.firstIndex == count - 9)
            #expect(try log.term(at: count - 10) == 1)
            #expect(try log.load().snapshot?.state == [2])
            #expect(
                failure { () throws(RaftLogError) in _ = try log.entries(from: 1) }?.description
                    == "\(directory.data): entry 1 was compacted away, the first is \(count - 9); "
                    + "nothing was written")
            try log.grow(to: count + 1)
            let sizes = try log.sizes()
            #expect(sizes.entries == 11)
            #expect(sizes.mapBytes == 1 << 30)
            #expect(!sizes.isAlarming)
            #expect(sizes.fileBytes > 0 && sizes.usedBytes > 0)
        }
        try directory.withLog { log throws in #expect(try log.last.index == count + 1) }
    }

    @Test(
        arguments: [
            "", "x", "01234567-89ab-4def-8123-456789abcde", "0123456789ab4def8123456789abcdef",
            "01234567-89ab-4def-8123-456789abcdeg", "+1234567-89ab-4def-8123-456789abcdef",
            "01234567-89ab-4def-8123-456789abcdef-",
        ]) func `other texts are no cluster id`(text: String)
    {
        #expect(ClusterID(text) == nil)
    }

    @Test func `a closed log refuses`() throws {
        let directory = try MasterDirectory()
        let log = try RaftLog(directory: directory.raft)
        log.close()
        log.close()
        #expect(
            failure { () throws(RaftLogError) in try log.persist([PersistBatch()]) }
                == .database(.closed(path: directory.data)))
    }
}
