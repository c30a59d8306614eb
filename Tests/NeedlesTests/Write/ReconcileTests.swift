import Bytes
import Glibc
import Model
import Platform
import Synchronization
import Testing

@testable import Needles

@Suite struct ReconcileTests {
    private func write(_ key: NeedleKey, seed: UInt64, cookie: UInt32 = 0xc0ffee)
        -> ReconciledChange
    {
        .write(key, cookie: cookie, content: NeedleContent(seed: seed), appendTime: 1)
    }

    @Test func cookiesMarksAndHoldsAreIgnored() throws {
        let bench = Bench()
        var volume = try bench.createReplicated()
        for key in NeedleKey(1)...2 { try volume.put(key, pattern(key, 100)) }
        try volume.sealAtNextOpen()
        volume.close()
        volume = try bench.open().volume
        try volume.rememberReadOnly(true, canDelete: false)
        volume.setReadOnly("marked", canDelete: false)
        try volume.reconcile([write(1, seed: 10, cookie: 7), .delete(2), .delete(3)])
        volume.close()
        volume = try bench.open().volume
        defer { volume.close() }
        try volume.reconcile([write(4, seed: 4)])
        #expect(try volume.liveSet() == [1: pattern(10, 100), 4: pattern(4, 100)])
        #expect(try volume.get(1, cookie: 7) != nil)
        #expect(try volume.keyState(3) == nil)
        #expect(volume.isReadOnly && volume.hold == .sealed)
    }

    @Test func aFailedDiskIsNotIgnored() throws {
        let bench = Bench()
        let volume = try bench.createReplicated()
        defer { volume.close() }
        volume.becomeReadOnly("fsync failed")
        #expect(throws: NeedleError.readOnly(1, reason: "fsync failed")) {
            try volume.reconcile([write(1, seed: 1)])
        }
    }

    @Test func aMarkDoesNotHideThatTheDataFileCannotBeWritten() throws {
        let disk = FaultyDisk()
        let bench = Bench(disk: disk)
        try bench.createReplicated().close()
        let opens = Counter()
        disk.fail { call, path in
            call == .open && path.hasSuffix(".dat") && opens.next() == 1 ? EROFS : nil
        }
        let volume = try bench.open().volume
        defer { volume.close() }
        let refusal = try #require(volume.refusal())
        for reason in ["marked", nil] {
            volume.setReadOnly(reason)
            #expect(throws: refusal) { try volume.reconcile([write(1, seed: 1)]) }
            #expect(throws: refusal) { try volume.put(1, [1]) }
        }
    }

    @Test func damageFoundWhileALargeFileIsSentIsListed() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        try volume.put(1, pattern(1, 100_000))
        try volume.compactAndCommit()
        let needle = try #require(try volume.read(1, cookie: 0xc0ffee))
        try bench.overwriteRecord(of: 1, in: volume)
        #expect(throws: NeedleError.self) { try needle.allBytes() }
        #expect(volume.damagedFiles.keys.map(\.cookie) == [0xc0ffee])
    }

    @Test func aFileWithATTLExpiresWhenItsSourceDoes() throws {
        let clock = ManualClock()
        let bench = Bench(clock: { clock.now })
        var volume = try bench.createReplicated()
        var content = NeedleContent(seed: 1)
        content.ttl = try TimeToLive(parsing: "10m")
        let appendTime = clock.now
        clock.advance(seconds: 500)
        try volume.put(3, pattern(3, 100))
        try volume.reconcile([
            .write(1, cookie: 0xc0ffee, content: content, appendTime: appendTime),
            .write(2, cookie: 0xc0ffee, content: NeedleContent(seed: 2), appendTime: appendTime),
        ])
        // the scan behind damage would pass over an old time
        try bench.overwriteRecord(of: 3, in: volume, at: 0, with: pattern(7, 30))
        volume.abandonWithoutClosing()
        volume = try bench.open().volume
        defer { volume.close() }
        // not the source's own time, by which a backup recognizes a data file
        let kept = try #require(try volume.keyState(1)).appendTime
        #expect((100..<1_000_100).contains(kept - appendTime))
        #expect(try #require(try volume.keyState(2)).appendTime >= clock.now)
        #expect(try volume.get(1) == pattern(1, 100))
        clock.advance(seconds: 102)
        #expect(try volume.get(1) == nil)
    }

    @Test func textThatIsNotUTF8IsCopiedByteForByte() throws {
        let bench = Bench()
        let volume = try bench.createReplicated(ttl: .longest)
        defer { volume.close() }
        var fields = RecordFields()
        fields.name = ByteBuffer(bytes: [UInt8](repeating: 0xff, count: 200))
        let body = NeedleContent(seed: 1).body
        try volume.put(1, NeedleContent(body: body, fields: fields))
        let source = try #require(try volume.read(1, cookie: 0xc0ffee))
        let copy = NeedleContent(copying: source, body: body)
        try volume.reconcile([.write(1, cookie: 0xc0ffee, content: copy, appendTime: 0)])
        #expect(try volume.read(1, cookie: 0xc0ffee)?.name == fields.name)
        #expect(source.lastModified == nil)
        #expect(try volume.keyState(1)?.fingerprint == volume.fingerprint(of: source))
    }

    @Test func aLostFileStaysAnError() throws {
        let bench = Bench()
        var volume = try bench.createReplicated()
        defer { volume.close() }
        try volume.put(1, pattern(1, 100))
        try volume.compact()
        try volume.reconcile([.lost(1, fingerprint: 11), .lost(2, fingerprint: 22)])
        let stages: [() throws -> Void] = [
            {}, { try volume.commitCompaction() },
            {
                volume.abandonWithoutClosing()
                volume = try bench.open().volume
            }, { try volume.compactAndCommit() },
            {
                volume.close()
                bench.removeIndexes()
                volume = try bench.open().volume
                try volume.prepareFingerprints()
            },
        ]
        for (number, stage) in stages.enumerated() {
            try stage()
            #expect(volume.damagedKeys == [1, 2], "stage \(number)")
            #expect(volume.readsAsDamaged(1) && volume.readsAsDamaged(2), "stage \(number)")
            #expect(try volume.hasFingerprints([1: 11, 2: 22]), "stage \(number)")
            #expect(!volume.isIncomplete && !volume.isReadOnly, "stage \(number)")
        }
        try volume.put(2, pattern(2, 100))
        #expect(volume.damagedKeys == [1])
    }

    @Test func aRepairedFileWithoutATimeRanksByThatOfItsSource() throws {
        let bench = Bench()
        var volume = try bench.createReplicated()
        for key in NeedleKey(1)...2 { try volume.put(key, NeedleContent(seed: key)) }
        try volume.reconcile([.lost(1, fingerprint: 11)])
        volume.close()
        volume = try bench.open().volume
        defer { volume.close() }
        let lost = try #require(try volume.keyState(1))
        volume.originalTimes.note(lost, from: 0)
        let copy = ReconciledChange.write(
            1, cookie: 0xc0ffee, content: NeedleContent(seed: 1), appendTime: 77)
        #expect(try volume.replaceDamaged([(copy, lost)]) == 1)
        #expect(try volume.keyState(1).map(volume.originalTimes.time) == 77)
    }

    @Test func aDamagedRecordIsReplacedUnlessTheKeyChanged() throws {
        let bench = Bench()
        var volume = try bench.createReplicated()
        for key in NeedleKey(1)...3 { try volume.put(key, NeedleContent(seed: key)) }
        let states = try volume.allKeyStates()
        for key in NeedleKey(1)...2 { try bench.overwriteRecord(of: key, in: volume) }
        #expect(volume.readsAsDamaged(1) && volume.readsAsDamaged(2))
        #expect(volume.damagedKeys == [1, 2])
        try volume.put(2, pattern(20, 100))
        let copies = states.prefix(2).map { state in
            let change = ReconciledChange.write(
                state.key, cookie: 0xc0ffee, content: NeedleContent(seed: state.key),
                appendTime: state.appendTime)
            return (change: change, ifState: state)
        }
        #expect(try volume.replaceDamaged(copies) == 1)
        #expect(volume.damagedFileCount == 0)
        volume.abandonWithoutClosing()
        let report: RecoveryReport
        (volume, report) = try bench.open()
        defer { volume.close() }
        #expect(report.damages == [] && volume.damagedKeys == [])
        #expect(try volume.get(1) == pattern(1, 100) && volume.get(2) == pattern(20, 100))
    }

    @Test(arguments: [false, true])
    func checksListDamageUntilItIsGone(scrubs: Bool) throws {
        let bench = Bench()
        var volume = try bench.create()
        defer { volume.close() }
        func check() throws {
            if scrubs { _ = try volume.scrub(isReading: true) } else { try volume.verifyRecords() }
        }
        let sizes: [NeedleKey: Int] = [1: 100, 2: 100_000, 3: 100]
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, sizes[key] ?? 0)) }
        try check()
        #expect(volume.damagedKeys == [])
        for key in NeedleKey(1)...2 { try bench.overwriteRecord(of: key, in: volume) }
        try volume.checkpoint()
        try check()
        #expect(volume.damagedKeys == [1, 2])
        volume.close()
        volume = try bench.open().volume
        #expect(volume.damagedKeys == [1, 2])
        try bench.overwriteRecord(of: 2, in: volume, with: pattern(2, 3))
        try check()
        #expect(volume.damagedKeys == [1])
    }

    @Test func aVolumeRebuiltOverAGapIsIncompleteUntilItIsMirrored() throws {
        let bench = Bench()
        var volume = try bench.createReplicated()
        defer { volume.close() }
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, 100)) }
        try bench.overwriteRecord(of: 2, in: volume, at: 0, with: [UInt8](repeating: 0, count: 40))
        volume.close()
        bench.removeIndexes()
        volume = try bench.open().volume
        #expect(volume.isIncomplete && volume.isReadOnly)
        try volume.reconcile([write(2, seed: 2)])
        try volume.markComplete()
        volume.abandonWithoutClosing()
        volume = try bench.open().volume
        #expect(!volume.isIncomplete && !volume.isReadOnly && volume.lostBytes == 0)
        #expect(try volume.liveSet().count == 3)
    }

    @Test func compactionDoesNotMakeAVolumeComplete() throws {
        let bench = Bench()
        var volume = try bench.createReplicated()
        defer { volume.close() }
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, 100)) }
        try bench.overwriteRecord(of: 2, in: volume, at: 0, with: [UInt8](repeating: 0, count: 40))
        volume.close()
        bench.removeIndexes()
        volume = try bench.open().volume
        try volume.compactAndCommit()
        volume.close()
        volume = try bench.open().volume
        #expect(volume.isIncomplete && !volume.isReadOnly)
        volume.setReadOnly(nil)
        #expect(!volume.isIncomplete)
    }

    @Test func theMarkAndTheHoldAreIndependent() throws {
        let disk = FaultyDisk()
        let bench = Bench(disk: disk)
        var volume = try bench.create()
        defer { volume.close() }
        disk.fail { _, path in path.hasSuffix(".held") ? EROFS : nil }
        try volume.sealAtNextOpen()
        try volume.resume()
        disk.heal()
        #expect(!disk.exists(bench.paths.held))
        try volume.sealAtNextOpen()
        try volume.put(1, pattern(1, 10))
        volume.close()
        volume = try bench.open().volume
        #expect(volume.hold == .sealed)
        volume.releaseHold()
        try volume.put(2, pattern(2, 10))
        #expect(disk.exists(bench.paths.held))
    }
}
