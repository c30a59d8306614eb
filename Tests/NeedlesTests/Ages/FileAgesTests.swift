import Bytes
import LMDB
import Model
import Platform
import Locks
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

@Suite final class FileAgesTests {
    private let bases = MemoryBases()
    private let clock = ManualClock()
    private let bench: Bench
    private var volume: Volume

    init() throws {
        bench = Bench(clock: { [clock] in clock.now })
        bench.sync = .none
        bench.bases = bases.provider
        volume = try bench.createReplicated()
    }

    deinit { volume.close() }

    private var now: UInt64 { clock.now / 1_000_000_000 }

    private func wait(_ seconds: UInt64) { clock.advance(seconds: seconds) }

    private func put(_ key: NeedleKey, bytes: Int = 100, minutes: UInt64) throws {
        try volume.put(key, pattern(key &+ now, bytes)) { $0.ttl = TimeToLive(minutes: minutes) }
    }

    private func vacuum() throws {
        try volume.compact()
        try volume.commitCompaction()
    }

    /// Reopens the volume with an index as release 0.4 writes it.
    private func reopenWithoutAges() throws {
        try volume.checkpoint()
        let index = volume.state.withLock { $0.generation.index }
        try index.environment.write { transaction throws(LMDBError) in
            _ = try transaction.delete(5, in: index.meta)
        }
        volume.close()
        volume = try bench.open().volume
    }

    @Test func expiredFilesAreGarbageWithinTwoSeconds() throws {
        try put(1, minutes: 0)
        let live = volume.info.size
        try put(2, minutes: 1)
        try put(3, bytes: 300_000, minutes: 1)
        let spool = try volume.makeSpool()
        try spool.append(ByteBuffer(bytes: pattern(4, 70_000)))
        var content = NeedleContent(body: .spool(spool))
        content.ttl = TimeToLive(minutes: 1)
        try volume.put(4, content)
        wait(60)
        #expect(volume.info.files == 4 && volume.info.deletedByteCount == 0)
        wait(2)
        #expect(volume.info.files == 1 && volume.info.deletedByteCount == volume.info.size - live)
        try vacuum()
        #expect(volume.info.size == live && volume.info.garbageRatio == 0)
        #expect(!volume.mayHaveExpiredFiles())
    }

    @Test func aVacuumCanFindFilesBeforeTheirBucketHasExpired() throws {
        try put(1, minutes: 30 * 1440)
        wait(29 * 86_400)
        #expect(!volume.mayHaveExpiredFiles())
        wait(86_401)
        #expect(volume.info.files == 1 && volume.mayHaveExpiredFiles())
        wait(30 * 86_400 / 256)
        #expect(volume.info.files == 0)
    }

    @Test func aVacuumKeepsTheFirstFileAndTheFormerSizeUntilNoFileIsLeft() throws {
        let first = now
        try put(1, minutes: 1)
        wait(100)
        try put(2, minutes: 0)
        let size = volume.info.size
        try vacuum()
        volume.close()
        volume = try bench.open().volume
        #expect(volume.info.files == 1 && volume.history == (first, size))
        try volume.drop(2)
        try vacuum()
        #expect(volume.history == (0, 0))
    }

    @Test func aRepairDoesNotMakeTheVolumeYounger() throws {
        try put(1, minutes: 0)
        let written = volume.info.modifiedAtSecond
        let state = try volume.keyState(1)
        wait(1000)
        let copy = ReconciledChange.write(
            1, cookie: 0xc0ffee, content: NeedleContent(seed: 1), appendTime: 0)
        #expect(try volume.replaceDamaged([(copy, try #require(state))]) == 1)
        #expect(volume.info.modifiedAtSecond == written)
        try vacuum()
        #expect(volume.info.modifiedAtSecond == written)
    }

    @Test func theCensusCountsEachFileOnceWhileFilesChange() throws {
        let first = now
        for key in NeedleKey(1)...2500 { try put(key, bytes: 10, minutes: key % 2) }
        try reopenWithoutAges()
        wait(100)
        #expect(volume.info.files == 2500 && volume.history.firstWrite == 0)
        let census = BackgroundThread { [volume] in try? AgeCensus(volume: volume).run() }
        for key in stride(from: NeedleKey(1), through: 2500, by: 10) {
            try put(key, bytes: 10, minutes: 0)
            try volume.drop(key + 1)
        }
        census.join()
        #expect(volume.info.files == 1250 && volume.history.firstWrite == first)
        volume.close()
        volume = try bench.open().volume
        #expect(volume.info.files == 1250 && volume.firstUncountedKey == nil)
    }

    @Test func theCountFollowsEveryKindOfChange() throws {
        var random = Seed("file ages")
        var lastSeconds: [NeedleKey: UInt64] = [:]
        func change() throws {
            let key = NeedleKey.random(in: 1...40, using: &random)
            guard Int.random(in: 0..<4, using: &random) > 0 else {
                _ = try? volume.drop(key)
                return lastSeconds[key] = nil
            }
            let minutes = UInt64.random(in: 0...3, using: &random)
            try put(key, bytes: Bool.random(using: &random) ? 50 : 300_000, minutes: minutes)
            lastSeconds[key] = minutes == 0 ? .max : now + minutes * 60
        }
        for step in 0..<300 {
            let action = Int.random(in: 0..<24, using: &random)
            switch action {
            case 0:
                try volume.compact()
                for _ in 0..<20 { try change() }
                try volume.commitCompaction()
            case 1:
                volume.abandonWithoutClosing()
                volume = try bench.open().volume
            case 2:
                volume.close()
                bench.removeIndexes()
                volume = try bench.open().volume
            case 3:
                try reopenWithoutAges()
                try change()
                try AgeCensus(volume: volume).run()
            case 4: try volume.rebase(to: volume.base == nil ? bases.encode(volume) : nil)
            case 5...9: wait(14)
            default: try change()
            }
            // Files are written in even seconds, so none is in a bucket that has partly expired.
            let live = lastSeconds.values.count { $0 >= now }
            try #require(volume.info.files == live, "step \(step), action \(action)")
        }
    }

    @Test func theTableStaysSmallUnderEndlessUploads() throws {
        var ages = FileAges()
        for second in stride(from: now, to: now + 86_400, by: 3) {
            let time = second * 1_000_000_000
            let lifetime = Lifetime(
                ttl: TimeToLive(minutes: 1), lastModified: second, flags: [], appendedAt: time)
            ages.add(second, lifetime, bytes: 10, appendedAt: time)
        }
        #expect(ages.bytes(for: ByteBuffer()).readableBytes < 1000)
        #expect(ages.expiring.expired(at: TrustedTime(seconds: now + 90_000)) == (28_800, 288_000))
    }

    @Test func theStoredFormStaysReadableAndNamesItsCheckpoint() throws {
        func words(_ values: UInt64...) -> [UInt8] {
            values.flatMap { value in
                (0..<8).map { UInt8(truncatingIfNeeded: value >> (56 - 8 * $0)) }
            }
        }
        let checkpoint: [UInt8] = [1, 2, 3]
        let body = words(1000, 4096, 77) + [1] + [1] + words(2000, 2001, 3, 300)
        var stored = ByteBuffer(bytes: body)
        stored.writeInteger(crc(checkpoint + body))
        let ages = try #require(FileAges(stored, for: ByteBuffer(bytes: checkpoint)))
        #expect(ages.firstWrite == 1000 && ages.formerSize == 4096 && ages.firstUncountedKey == 77)
        #expect(ages.expiring.expired(at: TrustedTime(seconds: 2001)) == (0, 0))
        #expect(ages.expiring.expired(at: TrustedTime(seconds: 2002)) == (3, 300))
        #expect(ages.bytes(for: ByteBuffer(bytes: checkpoint)) == stored)
        #expect(FileAges(stored, for: ByteBuffer(bytes: [1, 2, 4] as [UInt8])) == nil)
    }

    @Test func theAgesOfOneCheckpointDoNotFitAnother() throws {
        var old = Checkpoint()
        var new = Checkpoint()
        old.watermark = 8
        new.watermark = 4096
        #expect(FileAges(FileAges().bytes(for: old.bytes), for: new.bytes) == nil)
    }
}
