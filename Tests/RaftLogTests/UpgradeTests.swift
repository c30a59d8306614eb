import LMDB
import Raft
import Testing

@testable import RaftLog

/// Logs that a lone master of an earlier release wrote.
@Suite struct UpgradeTests {
    private static let entries = (1...5).map { entry(UInt64($0)) }

    private func bytes(of number: some FixedWidthInteger) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.append(number: number)
        return bytes
    }

    /// Such a log: no phase, no snapshot; the state beside the log, replaced with every commit.
    private func old(
        entries: [Entry], state: (index: UInt64, bytes: [UInt8])?, isNamed: Bool = true
    ) throws -> (directory: MasterDirectory, node: NodeID) {
        let directory = try MasterDirectory()
        let node = try directory.withLog { log throws in log.nodeID }
        var meta: [(Schema.Meta, [UInt8])] = [(.version, bytes(of: Schema.singleMasterVersion))]
        if isNamed {
            let id = cluster.cluster
            meta.append((.clusterID, bytes(of: id.high) + bytes(of: id.low)))
        }
        if let last = entries.last {
            let vote = bytes(of: UInt64(1)) + bytes(of: node)
            meta.append((.hardState, vote + bytes(of: last.index)))
        }
        let records = meta.map { (Array($0.0.rawValue.utf8), Schema.encode($0.0, $0.1)) }
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let meta = table("meta"), let log = table("log"), let states = table("sm")
            else { return }
            let phase = Array(Schema.Meta.phase.rawValue.utf8)
            unsafe try txn.delete(phase.span.bytes, in: meta)
            for (key, value) in records {
                unsafe try txn.put(value.span.bytes, for: key.span.bytes, in: meta)
            }
            var crc: UInt32 = 0
            for entry in entries {
                let (value, next) = Schema.encode(entry, after: crc)
                unsafe try txn.put(value.span.bytes, for: entry.index, in: log)
                crc = next
            }
            guard let state else { return }
            let key = Array("state".utf8)
            let index = bytes(of: state.index)
            let value = index + bytes(of: (index + state.bytes).crc) + state.bytes
            unsafe try txn.put(value.span.bytes, for: key.span.bytes, in: states)
        }
        return (directory, node)
    }

    @Test func `its state becomes a snapshot of a cluster of one`() throws {
        let (directory, node) = try old(entries: Self.entries, state: (4, [7, 8, 9]))
        for _ in 0..<2 {
            try directory.withLog { log throws in
                #expect(log.nodeID == node)
                #expect(log.nodeState == StoredNodeState(phase: .member, identity: cluster))
                let image = try log.load()
                #expect(image.entries == Self.entries)
                #expect(image.hardState == HardState(term: 1, vote: node, commit: 5))
                #expect(image.snapshot?.index == 4)
                #expect(image.snapshot?.state == [7, 8, 9])
                #expect(
                    image.snapshot?.membership
                        == Membership([Member(id: node, role: .voter, address: "")]))
                let core = try RaftCore(id: node, image: image, seed: 1, now: 0)
                #expect(core.status.role == .candidate)
            }
        }
    }

    @Test func `a cluster that was named and never used becomes a pledge`() throws {
        let (directory, node) = try old(entries: [], state: nil)
        try directory.withLog { log throws in
            #expect(log.nodeState == StoredNodeState(phase: .pledged, identity: cluster))
            #expect(try log.genesis?.membership.voters == [node])
        }
    }

    @Test func `what cannot be taken over is refused and left as it is`() throws {
        let cases: [(directory: MasterDirectory, reason: String)] = [
            (try old(entries: Self.entries, state: nil).directory, "has 5 entries but no state"),
            (
                try old(entries: Self.entries, state: (4, [7]), isNamed: false).directory,
                "has 5 entries but no cluster"
            ),
            (try old(entries: Self.entries, state: (6, [7])).directory, "of entry 6"),
        ]
        for (directory, reason) in cases {
            for _ in 0..<2 {
                let text = openingFailure(directory)?.description ?? "opened"
                #expect(text.contains(reason), "\(text)")
            }
        }
    }
}
