import Bytes
import LMDB
import Model
import Platform
import Locks
import Testing

@testable import Needles

@Suite struct DigestTests {
    @Test func fingerprintsAreThoseOfTheFormatPage() throws {
        var content = NeedleContent(
            body: .bytes(ByteBuffer(bytes: Array("123456789".utf8))), name: "a.txt",
            mime: "text/plain")
        content.ttl = try TimeToLive(parsing: "3m")
        content.lastModified = 1_700_000_000
        #expect(content.fingerprint(at: 1, cookie: 0x6370_37d6) == 0x37f1_fbd2_d75a_609c)
        content.body = .bytes(ByteBuffer())
        #expect(content.fingerprint(at: 1, cookie: 0x6370_37d6) == 0xc0fb_f192_d434_a3b4)
    }

    @Test func everythingButTimesChangesAFingerprint() {
        let changes: [(inout NeedleContent) -> Void] = [
            { _ in }, { $0.name = "a" }, { $0.mime = "a" }, { $0.pairs = "a" },
            { $0.isCompressed = true }, { $0.isChunkManifest = true }, { $0.ttl = .longest },
            { $0 = NeedleContent(seed: 2) },
        ]
        var plain = NeedleContent(seed: 1)
        var found: Set = [plain.fingerprint(at: 2), plain.fingerprint(at: 1, cookie: 1)]
        for change in changes {
            var content = plain
            change(&content)
            found.insert(content.fingerprint(at: 1))
        }
        #expect(found.count == changes.count + 2)
        plain.lastModified = 5
        #expect(plain.fingerprint(at: 1) == NeedleContent(seed: 1).fingerprint(at: 1))
    }

    @Test func storingAFileWithATTLAgainChangesItsFingerprint() throws {
        let clock = ManualClock()
        let bench = Bench(clock: { clock.now })
        let volume = try bench.createReplicated(ttl: .longest)
        defer { volume.close() }
        try volume.put(1, NeedleContent(seed: 1))
        let before = volume.digest?.sum
        clock.advance(seconds: 1)
        try volume.put(1, NeedleContent(seed: 1))
        #expect(volume.digest?.sum != before)
    }

    @Test func aSingleReplicaKeepsNoFingerprintsUntilAsked() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        try volume.put(1, NeedleContent(seed: 1))
        try volume.compactAndCommit()
        #expect(volume.digest == nil)
        #expect(try volume.summarizedEntry(1)?.summary == nil)
        #expect(throws: NeedleError.self) { try volume.keyState(1) }
    }

    @Test func thePassFindsWhatWritesWouldHaveRecorded() throws {
        let clock = ManualClock()
        let other = ManualClock()
        let early = Bench(clock: { clock.now })
        let late = Bench(clock: { other.now })
        let volumes = [try early.createReplicated(ttl: .longest), try late.create(ttl: .longest)]
        defer { for volume in volumes { volume.close() } }
        for volume in volumes {
            for key in NeedleKey(1)...24 {
                // every width of the metadata CRC, also for large files
                let size = [0, 10, 70_000][Int(key) % 3] + (key % 3 == 0 ? 0 : Int(key) / 3)
                var content = NeedleContent(seed: key, size: size)
                content.name = key % 2 == 0 ? "8 bytes." : String(repeating: "n", count: 256)
                try volume.put(key, content)
            }
            try volume.drop(4)
            try volume.checkpoint()
            try volume.drop(5)
            try volume.put(6, NeedleContent(seed: 99))
            try volume.prepareFingerprints()
        }
        #expect(volumes[0].digest?.files == 22)
        #expect(volumes[0].digest?.sum == volumes[1].digest?.sum)
        let states = try volumes.map { try $0.allKeyStates() }
        #expect(states[0] == states[1])
        #expect(states[1][3].isDeleted && states[1][3].appendTime > states[1][23].appendTime)
    }

    @Test func writesGoOnDuringThePass() throws {
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        defer { volume.close() }
        var model: [NeedleKey: UInt64] = [:]
        let old = NeedleContent(seed: 0, size: 8)
        let keys = NeedleKey(1)...9000
        try volume.reconcile(keys.map { .write($0, cookie: 0xc0ffee, content: old, appendTime: 0) })
        for key in keys { model[key] = old.fingerprint(at: key) }
        try volume.checkpoint()
        let done = Completion<Result<Void, NeedleError>>()
        volume.environment.maintainers.submit {
            done.complete(Result { () throws(NeedleError) in try volume.prepareFingerprints() })
        }
        var generator = SeededGenerator(seed: 1)
        for round in UInt64(1)...20_000 where volume.digest == nil {
            let key = keys.randomElement(using: &generator) ?? 1
            if round % 3 == 0, model.removeValue(forKey: key) != nil {
                try volume.drop(key)
            } else {
                try volume.put(key, NeedleContent(seed: round, size: 8))
                model[key] = NeedleContent(seed: round, size: 8).fingerprint(at: key)
            }
            if round % 500 == 0 { try volume.checkpoint() }
        }
        try done.wait().get()
        #expect(try volume.hasFingerprints(model, pageSize: 4000))
    }

    @Test func onAFullDiskFingerprintsAreKeptInMemory() throws {
        let bench = Bench()
        var volume = try bench.create()
        defer { volume.close() }
        for key in NeedleKey(1)...3 { try volume.put(key, NeedleContent(seed: key)) }
        try volume.checkpoint()
        let before = try bench.scratch.bytes(try #require(bench.indexFile))
        _ = volume.environment.space.close("the disk is full")
        try volume.prepareFingerprints()
        try volume.drop(2)
        let model = [1, 3].map { ($0, NeedleContent(seed: $0).fingerprint(at: $0)) }
        #expect(try volume.hasFingerprints(Dictionary(uniqueKeysWithValues: model)))
        #expect(try bench.scratch.bytes(try #require(bench.indexFile)) == before)
        volume.close()
        volume = try bench.open().volume
        #expect(volume.digest == nil)
    }

    @Test(arguments: [1, 2] as [UInt8])
    func olderFormatsHaveTheSameFingerprints(version: UInt8) throws {
        let bench = Bench()
        try bench.scratch.write(bench.dataFile, [version, 0, 0, 0, 0, 0, 0, 0])
        var volume = try bench.open().volume
        defer { volume.close() }
        var model: [NeedleKey: UInt64] = [5: 55]
        for key in NeedleKey(1)...4 {
            if key == 3 { try volume.prepareFingerprints() }
            let content = NeedleContent(seed: key, size: key % 2 == 0 ? 0 : 100)
            try volume.put(key, content)
            model[key] = content.fingerprint(at: key)
        }
        try volume.reconcile([.lost(5, fingerprint: 55)])
        try volume.compactAndCommit()
        volume.abandonWithoutClosing()
        volume = try bench.open().volume
        #expect(try volume.hasFingerprints(model) && volume.readsAsDamaged(5))
        #expect(try volume.allKeyStates().allSatisfy { $0.appendTime == 0 })
    }

    @Test func aRecoveryThatStoredEntriesAheadOfTheCheckpointCountsThemOnce() throws {
        let bench = Bench()
        var volume = try bench.createReplicated()
        defer { volume.close() }
        try volume.put(1, NeedleContent(seed: 1))
        try volume.checkpoint()
        for key in NeedleKey(1)...3 { try volume.put(key, NeedleContent(seed: 10 + key)) }
        try volume.drop(2)
        let before = try volume.allKeyStates()
        let (entries, digest) = volume.state.withLock { ($0.recent.ascending, $0.tally?.complete) }
        try volume.currentIndex.commit(entries, nil, volumeDigest: digest)
        volume.abandonWithoutClosing()
        volume = try bench.open().volume
        #expect(volume.state.withLock { $0.tally?.complete } == digest)
        #expect(try volume.allKeyStates() == before)
    }

    @Test func whatAnEarlierReleaseChangedIsRecognized() throws {
        let bench = Bench()
        var volume = try bench.createReplicated()
        for key in NeedleKey(1)...3 { try volume.put(key, NeedleContent(seed: key)) }
        try volume.checkpoint()
        // it stores entries and the checkpoint, and leaves all other rows as they are
        let stale = try volume.currentIndex.environment.read { transaction throws(LMDBError) in
            try transaction.value(for: 2, in: volume.currentIndex.meta)
        }
        volume.state.withLock { $0.tally = nil }
        try volume.put(2, NeedleContent(seed: 20))
        try volume.checkpoint()
        let index = volume.currentIndex
        let bytes = ByteBuffer(bytes: try #require(stale))
        try index.environment.write { transaction throws(LMDBError) in
            try transaction.put(bytes.readableBytesSpan, for: 2, in: index.meta)
        }
        volume.close()
        volume = try bench.open().volume
        defer { volume.close() }
        #expect(volume.digest == nil)
        try volume.prepareFingerprints()
        let seeds: [NeedleKey: UInt64] = [1: 1, 2: 20, 3: 3]
        let model = seeds.map { ($0, NeedleContent(seed: $1).fingerprint(at: $0)) }
        #expect(try volume.hasFingerprints(Dictionary(uniqueKeysWithValues: model)))
    }

    @Test(arguments: [false, true])
    func aDamagedFingerprintWithdrawsTheDigest(isFoundByWrite: Bool) throws {
        let bench = Bench()
        let volume = try bench.createReplicated()
        defer { volume.close() }
        let content = NeedleContent(seed: 1)
        try volume.put(1, isFoundByWrite ? NeedleContent(seed: 2) : content)
        try volume.checkpoint()
        var entry = try #require(try volume.summarizedEntry(1))
        entry.size += 1
        let index = volume.currentIndex
        try index.environment.write { transaction throws(LMDBError) in
            try transaction.reading.withCursor(in: index.meta) { cursor throws(LMDBError) in
                try SummaryRows.row(1, entry)?.put(transaction, near: cursor)
            }
        }
        if isFoundByWrite {
            try volume.put(1, content)
        } else {
            #expect(throws: NeedleError.self) { try volume.keyState(1) }
        }
        #expect(volume.digest == nil)
        try volume.prepareFingerprints()
        #expect(try volume.hasFingerprints([1: content.fingerprint(at: 1)]))
    }

    @Test func aRecordThatRotsKeepsItsFingerprint() throws {
        let bench = Bench()
        var volume = try bench.createReplicated()
        for key in NeedleKey(1)...3 { try volume.put(key, NeedleContent(seed: key)) }
        let before = try volume.allKeyStates()
        try bench.overwriteRecord(of: 1, in: volume)
        try bench.overwriteRecord(of: 2, in: volume, at: 0, with: pattern(7, 30))
        try volume.compactAndCommit()
        volume.close()
        volume = try bench.open().volume
        defer { volume.close() }
        #expect(try volume.allKeyStates() == before)
        #expect(volume.damagedKeys == [1, 2])
    }

    @Test func onlyAMetaCRCTellsTheFingerprintOfADamagedRecord() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        for key in NeedleKey(1)...3 { try volume.put(key, NeedleContent(seed: key)) }
        try bench.overwriteRecord(of: 1, in: volume)
        for key in NeedleKey(2)...3 {
            try bench.overwriteRecord(of: key, in: volume, at: 0, with: pattern(7, 30))
        }
        try volume.prepareFingerprints()
        let states = try volume.allKeyStates()
        let unknown = KeyState.unknownFingerprint
        #expect(
            states.map(\.fingerprint) == [
                NeedleContent(seed: 1).fingerprint(at: 1), unknown, unknown,
            ])
        #expect(states[1].digestTerm != states[2].digestTerm)
        #expect(volume.digest?.sum == states.map(\.digestTerm).reduce(0, &+))
        #expect(volume.damagedKeys == [1, 2, 3])
    }

    @Test(arguments: UInt64(1)...12)
    func theDigestIsThatOfAModel(seed: UInt64) throws {
        var run = try DigestRun(seed: seed)
        defer { run.volume.close() }
        for step in 0..<120 {
            try run.step()
            #expect(run.volume.digest != nil || !run.isPrepared, "seed \(seed), step \(step)")
            guard run.volume.digest != nil else { continue }
            try #require(try run.volume.hasFingerprints(run.model), "seed \(seed), step \(step)")
        }
    }
}

/// Random changes and maintenance of a volume, and the fingerprints that it must have.
private struct DigestRun {
    private let bench = Bench()
    private var generator: SeededGenerator
    private var isCompacting = false
    private(set) var volume: Volume
    private(set) var model: [NeedleKey: UInt64] = [:]
    private(set) var isPrepared: Bool

    init(seed: UInt64) throws {
        generator = SeededGenerator(seed: seed)
        bench.sync = .none
        isPrepared = seed % 3 == 0
        volume = try isPrepared ? bench.createReplicated() : bench.create()
    }

    private mutating func pick(_ count: Int) -> Int { Int.random(in: 0..<count, using: &generator) }

    private mutating func anyKey() -> NeedleKey { pick(15) == 0 ? .max : NeedleKey(pick(20)) }

    private mutating func anyContent() -> NeedleContent {
        var content = NeedleContent(seed: generator.next(), size: [0, 1, 50, 900][pick(4)])
        if pick(2) == 0 { content.name = String(repeating: "n", count: pick(300)) }
        if pick(4) == 0 { content.pairs = "{\"a\":\"b\"}" }
        if pick(4) == 0 { content.ttl = .longest }
        content.lastModified = UInt64(pick(1000))
        return content
    }

    mutating func step() throws {
        switch pick(100) {
        case 0..<35:
            let key = anyKey()
            let content = anyContent()
            try volume.put(key, content)
            model[key] = content.fingerprint(at: key)
        case 35..<50:
            let key = anyKey()
            if model.removeValue(forKey: key) != nil { try volume.drop(key) }
        case 50..<65: try reconcile()
        case 65..<72: try volume.checkpoint()
        case 72..<86:
            if isCompacting { try volume.commitCompaction() } else { try volume.compact() }
            isCompacting.toggle()
        case 86..<93:
            try volume.prepareFingerprints()
            isPrepared = true
        default: try reopen()
        }
    }

    private mutating func reconcile() throws {
        var changes: [ReconciledChange] = []
        for _ in 0..<pick(5) {
            let key = anyKey()
            let content = anyContent()
            model[key] = content.fingerprint(at: key)
            switch pick(4) {
            case 0:
                changes.append(.delete(key))
                model[key] = nil
            case 1: changes.append(.lost(key, fingerprint: content.fingerprint(at: key)))
            default:
                changes.append(.write(key, cookie: 0xc0ffee, content: content, appendTime: 1 << 60))
            }
        }
        try volume.reconcile(changes)
    }

    private mutating func reopen() throws {
        volume.discardCompaction()
        isCompacting = false
        if pick(2) == 0 { volume.close() } else { volume.abandonWithoutClosing() }
        if pick(5) == 0 {
            bench.removeIndexes()
            isPrepared = false
        }
        volume = try bench.open().volume
    }
}
