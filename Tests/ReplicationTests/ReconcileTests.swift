import Bytes
import Model
import ReplicaControl
import Locks
import TestSupport
import Testing

@testable import Needles
@testable import Replication

@Suite struct ReconcileTests {
    @Test("a mirror gets the source's files, loses its own, and has nothing to do a second time")
    func mirror() async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        for key in 1...4 as ClosedRange<NeedleKey> { try group.put(key, "old", in: 0, 1) }
        try group.put(2, "new", in: 1) {
            $0.name = "a"
            $0.mime = "b/c"
            $0.pairs = "{}"
        }
        try group.drop(3, in: 1)
        try group.drop(4, in: 0)
        try group.put(5, "", in: 1)
        try group.put(6, "unacknowledged", in: 0)
        try group.put(.max, "last", in: 1)
        try group.put(0, "first", in: 1)
        let job = Reconciliation(.mirror, sources: group.peers(1))
        #expect(try await group.reconciler(0).run(job) == (7, 0))
        #expect(
            group.texts([0, 1, 2, 3, 4, 5, 6, .max], in: 0) == [
                "first", "old", "new", "-", "old", "", "-", "last",
            ])
        #expect(group.haveEqualDigests(0, 1))
        group.traffic.withLock { $0 = (0, 0, 0) }
        #expect(try await group.reconciler(0).run(job) == (0, 0))
        #expect(group.traffic.withLock { $0 } == (0, 0, 0))
    }

    @Test func mirroringAReplicaThatNeverHadAFileDoesNotDeleteItInALaterMerge() async throws {
        let group = try PeerGroup(3)
        defer { group.close() }
        try group.put(1, "file", in: 0, 2)
        group.advance(seconds: 1)
        _ = try await group.reconciler(0).run(Reconciliation(.mirror, sources: group.peers(1)))
        #expect(group.texts([1], in: 0) == ["-"])
        _ = try await group.reconciler(0).run(Reconciliation(.merge, sources: group.peers(1, 2)))
        #expect(group.texts([1], in: 0) == ["file"])
    }

    @Test func theCopiesOfAnInterruptedMergeKeepTheirOriginalTimes() async throws {
        let group = try PeerGroup(4)
        defer { group.close() }
        try group.put(1, "old", in: 1)
        try group.put(2, "other", in: 2)
        group.advance(seconds: 1)
        try group.put(1, "new", in: 3)
        group.advance(seconds: 1)
        group.interference.withLock {
            $0 = { peer, _, reply in
                if peer == 2, !reply.pieces.isEmpty { throw StepError(.unreachable, "gone") }
            }
        }
        await #expect(throws: StepError.self) {
            _ = try await group.reconciler(0).run(
                Reconciliation(.merge, sources: group.peers(1, 2)))
        }
        #expect(group.texts([1], in: 0) == ["old"])
        _ = try await group.reconciler(0).run(Reconciliation(.merge, sources: group.peers(3)))
        #expect(group.texts([1], in: 0) == ["new"])
    }

    @Test("an empty replica is filled page by page; later only the range that differs is listed")
    func manyFiles() async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        let count = NeedleKey(PeerRead.keyLimit * 2 + 5)
        try group[1].reconcile(
            (1...count).map {
                .write(
                    $0 * 3, cookie: PeerGroup.cookie, content: PeerGroup.content([1]), appendTime: 0
                )
            })
        let job = Reconciliation(.mirror, sources: group.peers(1))
        #expect(try await group.reconciler(0).run(job).files == count)
        try group.put(9001, "between", in: 1)
        group.traffic.withLock { $0 = (0, 0, 0) }
        #expect(try await group.reconciler(0).run(job).files == 1)
        #expect(group.traffic.withLock { $0.keys } == ReplicaDiff.keysPerRange + 1)
        #expect(group.haveEqualDigests(0, 1))
    }

    @Test("only the sections that differ are compared in detail", arguments: [true, false])
    func sections(sourceHasSections: Bool) async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        let ends = (NeedleKey(1)...800_000).filter(SectionRows.endsSection)
        try #require(ends.count > PeerRead.rangeLimit)
        for key in ends { try group.put(key, "same", in: 0, 1) }
        for number in 0...1 { try group[number].checkpoint() }
        if !sourceHasSections {
            let index = group[1].state.withLock { $0.generation.index }
            try index.commit([], nil, volumeDigest: nil)
        }
        let changed = [ends[5], ends[80] - 1]
        for key in changed { try group.put(key, "new", in: 1) }
        try group.drop(ends[40], in: 1)
        let mirror = Reconciliation(.mirror, sources: group.peers(1))
        #expect(try await group.reconciler(0).run(mirror).files == 3)
        #expect(group.haveEqualDigests(0, 1))
        #expect(group.traffic.withLock { $0.keys } == 4)
    }

    @Test("a large record travels in pieces of bounded size")
    func largeRecord() async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        let large = String(repeating: "0123456789abcde", count: PeerRead.byteLimit / 5)
        for (key, text) in [(1, "a"), (2, large), (3, "b")] as [(NeedleKey, String)] {
            try group.put(key, text, in: 1)
        }
        _ = try await group.reconciler(0).run(Reconciliation(.mirror, sources: group.peers(1)))
        let isEqual = group.texts(1...3, in: 0) == ["a", large, "b"]
        #expect(isEqual)
        #expect(group.traffic.withLock { $0.largest } == PeerRead.byteLimit)
    }

    @Test("a merge takes the latest of all replicas, and saves what it displaces as a volume")
    func merge() async throws {
        let group = try PeerGroup(4)
        defer { group.close() }
        for key in 1...5 as ClosedRange<NeedleKey> { try group.put(key, "v1", in: 0, 1, 2) }
        try group.put(1, "v2", in: 1)
        try group.put(1, "v3", in: 2)
        try group.drop(2, in: 2)
        try group.drop(3, in: 1)
        try group.put(3, "again", in: 2)
        try group.put(4, "v2", in: 1)
        try group.put(4, "own", in: 0)
        try group.put(5, "v2", in: 1)
        try group.drop(5, in: 0)
        try group.put(6, "only here", in: 0)
        try group.put(7, "only there", in: 1)
        let job = Reconciliation(.merge, sources: group.peers(1, 2), savesDisplaced: true)
        #expect(try await group.reconciler(0).run(job) == (4, 3))
        #expect(
            group.texts(1...7, in: 0) == [
                "v3", "-", "again", "own", "-", "only here", "only there",
            ]
        )
        let directory = group.paths(0).directory
        try group.paths(0).removeFiles(group[0].environment.disk)
        let saved = Files.names(in: directory).filter { $0.hasPrefix("1.displaced-") }
        try #require(saved.count == 1)
        try group.rebuild(3) { $0 = Files.read("\(directory)/\(saved[0])") ?? [] }
        #expect(group.texts(1...4, in: 3) == ["v1", "v1", "v1", "-"])
    }

    @Test("a copied file expires when its original does, and expired files are left alone")
    func timeToLive() async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        let ttl = try TimeToLive(parsing: "10m")
        try group.put(1, "expired there", in: 1) { $0.ttl = ttl }
        try group.put(2, "expired here", in: 0) { $0.ttl = ttl }
        try group.put(3, "outlived", in: 0, 1)
        try group.put(3, "expired overwrite", in: 1) { $0.ttl = ttl }
        group.advance(seconds: 400)
        try group.put(4, "young", in: 1) { $0.ttl = ttl }
        group.advance(seconds: 400)
        try group.put(5, "later", in: 0, 1)
        #expect(try await group.reconciler(0).compare(with: group.peers(1)) == 1)
        let job = Reconciliation(.mirror, sources: group.peers(1))
        #expect(try await group.reconciler(0).run(job).files == 2)
        #expect(group.texts(1...4, in: 0) == ["-", "-", "-", "young"])
        #expect(try await group.reconciler(0).run(job).files == 0)
        group.advance(seconds: 400)
        #expect(group.texts([4], in: 0) == ["-"])
    }

    @Test("a record that is damaged at the source never becomes an older version or a miss")
    func damagedSource() async throws {
        let group = try PeerGroup(3)
        defer { group.close() }
        for key in 1...3 as ClosedRange<NeedleKey> { try group.put(key, "v1", in: 0, 1, 2) }
        try group.put(2, "v2", in: 1, 2)
        try group.put(3, "v2", in: 1)
        try group.put(4, "v1", in: 1)
        for key in 1...4 as ClosedRange<NeedleKey> { try group.damage(key, in: 1) }
        let job = Reconciliation(.mirror, sources: group.peers(1, 2))
        #expect(try await group.reconciler(0).run(job) == (3, 1))
        #expect(group.texts(1...4, in: 0) == ["v1", "v2", "!", "!"])
        #expect(group.haveEqualDigests(0, 1))
        #expect(group[0].damagedKeys.sorted() == [3, 4])
        // the record turns up again
        try group.put(3, "v2", in: 2)
        #expect(try await group.reconciler(0).run(job).files == 1)
        #expect(group.texts([3], in: 0) == ["v2"])
    }

    @Test("a record that changes on the way is never stored", arguments: [2, 20, 26])
    func garbled(byte: Int) async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        try group.put(1, "old", in: 0)
        try group.put(1, "new", in: 1) { $0.name = "name" }
        group.interference.withLock {
            $0 = { _, _, reply in if !reply.pieces.isEmpty { reply.pieces[0].bytes[byte] ^= 1 } }
        }
        await #expect(throws: StepError.self) {
            try await group.reconciler(0).run(Reconciliation(.mirror, sources: group.peers(1)))
        }
        let unfenced = Reconciliation(.mirror, sources: group.peers(1, isFenced: false))
        #expect(try await group.reconciler(0).run(unfenced).files == 0)
        #expect(group.texts([1], in: 0) == ["old"])
    }

    @Test("nothing is changed once the fence is gone")
    func lostFence() async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        try group.put(1, "here", in: 0)
        try group.put(2, "there", in: 1)
        let stale = StepError(.stale, "not fenced")
        let reconciler = Reconciler(volume: group[0], environment: group) { _ throws(StepError) in
            throw stale
        }
        await #expect(throws: stale) {
            try await reconciler.run(Reconciliation(.mirror, sources: group.peers(1)))
        }
        #expect(group.texts(1...2, in: 0) == ["here", "-"])
    }

    @Test("an incomplete replica takes nothing away, and is complete after a fenced mirror")
    func incomplete() async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        try group.put(1, "v1", in: 0, 1)
        try group.put(1, "v2", in: 0, 1)
        try group.put(2, "v1", in: 0, 1)
        try group.put(3, "v1", in: 0, 1)
        let gap = try group.place(of: 1, in: 1).lowerBound..<group.place(of: 2, in: 1).upperBound
        try group.rebuild(1) { for offset in gap { $0[offset] = 0xff } }
        try group[1].prepareFingerprints()
        try #require(group[1].isIncomplete)
        _ = try await group.reconciler(0).run(Reconciliation(.mirror, sources: group.peers(1)))
        #expect(group.texts(1...3, in: 0) == ["v2", "v1", "v1"])
        let early = Reconciliation(.mirror, sources: group.peers(0, isFenced: false))
        _ = try await group.reconciler(1).run(early)
        #expect(group[1].isIncomplete)
        _ = try await group.reconciler(1).run(Reconciliation(.mirror, sources: group.peers(0)))
        #expect(!group[1].isIncomplete)
        #expect(group.texts(1...3, in: 1) == ["v2", "v1", "v1"])
    }

    @Test(
        "healing takes only the same version, and tells what a silent peer might have",
        arguments: [true, false])
    func heal(isPrepared: Bool) async throws {
        let group = try PeerGroup(3, isPrepared: isPrepared)
        defer { group.close() }
        for key in 1...4 as ClosedRange<NeedleKey> { try group.put(key, "v1", in: 0, 1, 2) }
        try group.put(2, "v2", in: 0, 2)
        try group.put(3, "v2", in: 0)
        for key in 1...3 as ClosedRange<NeedleKey> { try group.damage(key, in: 0) }
        group.interference.withLock {
            $0 = { peer, _, _ in if peer == 2 { throw StepError(.unreachable, "down") } }
        }
        let peers = group.peers(2, 1, isFenced: false)
        #expect(try await group.reconciler(0).heal(from: peers, readsAll: true) == (1, 2))
        group.interference.withLock { $0 = nil }
        #expect(try await group.reconciler(0).heal(from: peers, readsAll: false) == (1, 0))
        #expect(group.texts(1...4, in: 0) == ["v1", "v2", "!", "v1"])
        #expect(group[0].damagedKeys.sorted() == [3])
    }

    @Test("a version without a fingerprint is told by what is left of its record")
    func unknownFingerprint() async throws {
        let group = try PeerGroup(3, isPrepared: false)
        defer { group.close() }
        try group.put(1, "same", in: 0, 1)
        try group.put(2, "older", in: 0)
        try group.put(2, "a version of another length", in: 1, 2)
        for key in 1...2 as ClosedRange<NeedleKey> { try group.damage(key, in: 1, at: 11) }
        try group[1].prepareFingerprints()
        try #require(try group[1].keyState(1)?.fingerprint == KeyState.unknownFingerprint)
        let job = Reconciliation(.mirror, sources: group.peers(1, 2))
        #expect(try await group.reconciler(0).run(job) == (1, 0))
        #expect(try await group.reconciler(1).heal(from: group.peers(0), readsAll: false) == (2, 0))
        #expect(group.texts(1...2, in: 1) == ["same", "a version of another length"])
        #expect(group.haveEqualDigests(0, 1))
    }

    @Test(
        "a peer that cannot be read keeps a damaged file from being lost", arguments: [false, true])
    func unreadablePeer(hasFingerprint: Bool) async throws {
        let group = try PeerGroup(3, isPrepared: hasFingerprint)
        defer { group.close() }
        try group.put(1, "file", in: 2, 1)
        try group.damage(1, in: 1, at: 11)
        for number in 1...2 { try group[number].prepareFingerprints() }
        group.interference.withLock {
            $0 = { peer, query, _ in
                if peer == 2, case .records = query { throw StepError(.failed, "no shards") }
            }
        }
        let job = Reconciliation(.mirror, sources: group.peers(1, 2))
        let files = try? await group.reconciler(0).run(job).files
        #expect(files == (hasFingerprint ? 1 : nil))
        group.interference.withLock { $0 = nil }
        _ = try await group.reconciler(0).run(job)
        #expect(group.texts([1], in: 0) == ["file"])
    }

    /// The bytes are the last of the size and the last of the data size.
    @Test(
        "an older version of the same length does not replace a damaged record",
        arguments: [15, 19])
    func sameLength(byte: Int) async throws {
        let group = try PeerGroup(3, isPrepared: false)
        defer { group.close() }
        try group.put(1, "older", in: 0)
        try group.put(1, "newer", in: 1, 2)
        try group.damage(1, in: 1, at: byte)
        try group[1].prepareFingerprints()
        try #require(try group[1].keyState(1)?.fingerprint == KeyState.unknownFingerprint)
        #expect(try await group.reconciler(1).heal(from: group.peers(0), readsAll: true) == (0, 0))
        guard byte == 15 else { return }
        #expect(try await group.reconciler(1).heal(from: group.peers(2), readsAll: true) == (1, 0))
        #expect(group.texts(1...1, in: 1) == ["newer"])
    }

    @Test("a name that is no UTF-8 is copied byte for byte")
    func rawName() async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        var fields = RecordFields()
        fields.name = ByteBuffer(bytes: [0xff, 0x61] as [UInt8])
        try group.put(1, "a", in: 1) { $0 = NeedleContent(body: $0.body, fields: fields) }
        _ = try await group.reconciler(0).run(Reconciliation(.mirror, sources: group.peers(1)))
        let name = try group[0].read(1, cookie: PeerGroup.cookie)?.name
        #expect(name.map { Array($0.readableBytesView) } == [0xff, 0x61])
    }

    @Test("healing does not undo a write that came meanwhile")
    func healRace() async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        try group.put(1, "v1", in: 0, 1)
        try group.damage(1, in: 0)
        group.interference.withLock { $0 = { _, _, _ in try group.put(1, "v2", in: 0) } }
        defer { group.interference.withLock { $0 = nil } }
        #expect(try await group.reconciler(0).heal(from: group.peers(1), readsAll: true) == (0, 0))
        #expect(group.texts([1], in: 0) == ["v2"])
    }

    @Test("a comparison overlooks compression, and nothing else")
    func compareCompressed() async throws {
        let group = try PeerGroup(2)
        defer { group.close() }
        for key in 1...4 as ClosedRange<NeedleKey> { try group.put(key, "text", in: 0) }
        try group.put(1, "TEXT", in: 1) { $0.isCompressed = true }
        try group.put(2, "OTHER", in: 1) { $0.isCompressed = true }
        try group.put(3, "TEXT", in: 1) {
            $0.isCompressed = true
            $0.name = "name"
        }
        try group.put(4, "TEXT", in: 1)
        #expect(try await group.reconciler(0).compare(with: group.peers(1)) == 3)
        #expect(try await group.reconciler(1).compare(with: group.peers(0)) == 3)
    }

    @Test("a comparison counts the intact files that no peer has intact")
    func compare() async throws {
        let group = try PeerGroup(3)
        defer { group.close() }
        try group.put(1, "everywhere", in: 0, 1, 2)
        try group.put(2, "on one peer", in: 0, 2)
        try group.put(3, "v1", in: 0, 1, 2)
        try group.put(3, "v2", in: 0)
        try group.put(4, "only here", in: 0)
        try group.put(5, "only there", in: 1)
        try group.put(6, "damaged here", in: 0)
        try group.put(7, "damaged there", in: 0, 1)
        try group.damage(6, in: 0)
        try group.damage(7, in: 1)
        try group[1].verifyRecords()
        #expect(try await group.reconciler(0).compare(with: group.peers(1, 2)) == 3)
        #expect(try await group.reconciler(0).compare(with: []) == 5)
    }
}
