import Bytes
import Glibc
import Model
import Platform
import Locks
import Testing

@testable import Needles

/// A file whose disk may differ from its cache, or fail in a range.
private final class LayeredFile: DiskFile {
    let cache: any DiskFile
    /// What `O_DIRECT` sees.
    let platter: (any DiskFile)?
    let unreadable: Range<UInt64>
    let losesWrites: Bool

    init(
        _ cache: any DiskFile, platter: (any DiskFile)? = nil, unreadable: Range<UInt64> = 0..<0,
        losesWrites: Bool = false
    ) {
        self.cache = cache
        self.platter = platter
        self.unreadable = unreadable
        self.losesWrites = losesWrites
    }

    var path: String { cache.path }
    var systemDescriptor: CInt? { platter?.systemDescriptor }

    func length() throws(DiskError) -> UInt64 { try cache.length() }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError)
        -> Int
    {
        if unreadable.overlaps(offset..<offset + UInt64(buffer.count)) {
            throw DiskError(call: "pread", path: path, code: EIO)
        }
        return try unsafe cache.read(into: buffer, at: offset)
    }

    func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Int? { nil }

    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) {
        try cache.write(bytes, at: offset)
        if !losesWrites { try platter?.write(bytes, at: offset) }
    }

    func sync() {}
    func truncate(to length: UInt64) throws(DiskError) { try cache.truncate(to: length) }
    func reserve(at offset: UInt64, length: UInt64) {}
    func startWriteback(at offset: UInt64, length: UInt64) {}
    func copy(from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64)
    {}
}

extension Volume {
    fileprivate func replaceFile(_ make: (any DiskFile) -> LayeredFile) {
        let old = state.withLock { $0.generation }
        let data = DataFile(volume: id, file: make(old.data.file), superBlock: old.data.superBlock)
        state.withLock {
            $0.generation = Generation(number: old.number, data: data, index: old.index)
        }
    }

    fileprivate func extent(of key: NeedleKey) throws -> Range<Int> {
        let (generation, entry) = try #require(try locate(key))
        return Int(entry.offset)..<Int(entry.offset + generation.data.length(size: entry.size))
    }
}

@Suite struct ScrubPassTests {
    private static let replicated = ReplicaPlacement(stored: 1)

    /// Every length of the metadata CRC occurs among eight sizes in a row.
    @Test(arguments: 10..<18)
    func everyByteThatClientsSeeIsCovered(size: Int) throws {
        let bench = Bench()
        let volume = try bench.create(replication: Self.replicated)
        defer { volume.close() }
        for key in NeedleKey(1)...3 {
            try volume.put(key, pattern(key, size)) {
                $0.name = "a.txt"
                $0.mime = "a/b"
            }
        }
        let record = try volume.extent(of: 2)
        let checksum = record.lowerBound + RecordHeader.length + 4 + size + 1 + 6 + 4 + 5
        let original = try bench.scratch.bytes("1.dat")
        // the last-modified time and the padding have no part in the fingerprint
        for place in Array(record.lowerBound..<checksum - 5) + Array(checksum..<checksum + 12) {
            var bytes = original
            bytes[place] ^= 1
            try bench.scratch.write("1.dat", bytes)
            #expect(
                try volume.verifyRecords().count == 1 && volume.damagedKeys == [2], "byte \(place)")
            #expect(throws: NeedleError.self, "byte \(place)") { try volume.get(2) }
            var buffer = ByteBuffer()
            #expect(volume.readRanges(2, cookie: 0xc0ffee, into: &buffer, headroom: 0) == nil)
            try bench.scratch.write("1.dat", original)
            #expect(try volume.verifyRecords().count == 0 && volume.damagedKeys == [])
        }
    }

    @Test(arguments: 10..<18)
    func aCompactionKeepsADamagedTimeAnError(size: Int) throws {
        let bench = Bench()
        let volume = try bench.create(replication: Self.replicated)
        defer { volume.close() }
        let written = try volume.put(1, pattern(1, size))
        try volume.checkpoint()
        let time = UInt64(RecordHeader.length) + UInt64(written.recordSize) + 4
        try bench.overwriteRecord(of: 1, in: volume, at: time, with: [0x58])
        try volume.compact()
        try volume.commitCompaction()
        try volume.put(2, [2])
        #expect(volume.damagedKeys == [1])
        #expect(try #require(try volume.keyState(2)).appendTime < 0x58 << 56)
    }

    /// One byte of metadata CRC matches a damaged record by chance, as one of these 256 does.
    @Test func aShortMetadataCRCDoesNotConfirmADamagedTime() throws {
        let bench = Bench()
        let volume = try bench.create(replication: Self.replicated)
        defer { volume.close() }
        let size = try volume.put(1, pattern(1, 17)).recordSize
        try #require(Record.padding(size: size, version: 3) == 1)
        try volume.checkpoint()
        let time = UInt64(RecordHeader.length) + UInt64(size) + 4
        let offset = UInt64(try volume.extent(of: 1).lowerBound)
        try bench.overwriteRecord(of: 1, in: volume, at: time, with: [0x58])
        let matching = try (UInt8.min...UInt8.max).first { byte in
            try bench.overwriteRecord(of: 1, in: volume, at: time + 8, with: [byte])
            return try volume.state.withLock { $0.generation }.data.frame(at: offset)?.hasMetaCRC
                == true
        }
        try #require(matching != nil)
        try volume.compact()
        try volume.commitCompaction()
        try volume.put(2, [2])
        #expect(volume.damagedKeys == [1])
        #expect(try #require(try volume.keyState(2)).appendTime < 0x58 << 56)
    }

    @Test func zerosAndTruncationNameExactlyTheFilesThatTheyHit() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        for key in NeedleKey(1)...40 {
            try volume.put(key, pattern(key, key == 20 ? 1_500_000 : 300))
        }
        try volume.put(6, pattern(66, 300))
        try volume.put(41, pattern(41, 300))
        let zeros = try volume.extent(of: 5).lowerBound + 30..<volume.extent(of: 8).lowerBound + 2
        let large = try volume.extent(of: 20)
        let cut = try volume.extent(of: 6).lowerBound + 100
        try bench.scratch.edit("1.dat") {
            $0.replaceSubrange(zeros, with: repeatElement(0, count: zeros.count))
            $0[large.upperBound - 100] ^= 4
            $0.removeLast($0.count - cut)
        }
        // the cookie of the eighth begins with a zero, and has one byte changed
        #expect(try volume.verifyRecords().count == 6)
        #expect(volume.damagedKeys == [5, 6, 7, 8, 20, 41])
        try volume.put(42, [42])
        try volume.verifyRecords()
        #expect(try volume.damagedKeys == [5, 6, 7, 8, 20, 41] && volume.get(42) == [42])
    }

    @Test func anIntactRecordInTheWrongPlaceIsDamage() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, 100)) }
        let first = try volume.extent(of: 1)
        let last = try volume.extent(of: 3)
        try bench.scratch.edit("1.dat") { $0.replaceSubrange(first, with: Array($0[last])) }
        #expect(try volume.verifyRecords().count == 1 && volume.damagedKeys == [1])
    }

    @Test func aDamagedTombstoneIsWrittenAgainOnce() throws {
        let bench = Bench()
        var volume = try bench.create()
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, 100)) }
        try volume.drop(1)
        let tombstone = Int(volume.info.size)
        try volume.drop(2)
        try volume.put(4, [4])
        try bench.scratch.edit("1.dat") {
            $0.replaceSubrange(tombstone..<tombstone + 32, with: repeatElement(0xee, count: 32))
        }
        let size = volume.info.size
        for _ in 0..<2 {
            #expect(try volume.verifyRecords().count == 0 && volume.info.size == size + 32)
        }
        volume.abandonWithoutClosing()
        bench.removeIndexes()
        volume = try bench.open().volume
        #expect(try volume.liveSet().keys.sorted() == [3, 4])
        volume.close()
    }

    @Test(arguments: 0..<SuperBlock.length)
    func theSuperBlockIsRestored(place: Int) throws {
        let bench = Bench()
        let volume = try bench.create(replication: Self.replicated)
        defer { volume.close() }
        try volume.put(1, [1])
        let original = try bench.scratch.bytes("1.dat")
        try bench.scratch.edit("1.dat") { $0[place] ^= 2 }
        #expect(try volume.verifyRecords().count == 0 && bench.scratch.bytes("1.dat") == original)
    }

    @Test(arguments: [false, true])
    func damageBehindAnIntactCacheIsFound(losesWrites: Bool) throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, 100)) }
        let original = try bench.scratch.bytes("1.dat")
        var rotten = original
        rotten[try volume.extent(of: 2).lowerBound + 50] ^= 1
        try bench.scratch.write("platter", rotten)
        let platter = try PosixDisk().open(bench.scratch.file("platter"), .readWrite)
        volume.replaceFile { LayeredFile($0, platter: platter, losesWrites: losesWrites) }
        try volume.verifyRecords()
        #expect(try volume.get(2) == pattern(2, 100))
        #expect(volume.damagedKeys == (losesWrites ? [2] : []))
        #expect(try bench.scratch.bytes("platter") == (losesWrites ? rotten : original))
    }

    @Test func anUnreadableSectorCostsOnlyItsFiles() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        for key in NeedleKey(1)...3 { try volume.put(key, [UInt8](repeating: 0, count: 20_000)) }
        volume.replaceFile { LayeredFile($0, unreadable: 30_000..<30_001) }
        #expect(try volume.verifyRecords().count == 1 && volume.damagedKeys == [2])
    }

    @Test func nothingEntersThePageCache() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        for key in NeedleKey(1)...20 { try volume.put(key, pattern(key, 50_000)) }
        let file = volume.state.withLock { $0.generation.data.file }
        let descriptor = try #require(file.systemDescriptor)
        func cachedPages() -> Int {
            (0..<240).count { file.isCached(at: UInt64($0) << 12, length: 1) }
        }
        posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
        let before = cachedPages()
        #expect(try volume.scrub(isReading: true) == ScrubResult(files: 20))
        #expect(cachedPages() <= before)
    }

    @Test func expiredFilesAreNotWorthARepair() throws {
        let now = Mutex(WallClock.nanoseconds)
        let bench = Bench(clock: { now.withLock { $0 } })
        let volume = try bench.create(ttl: TimeToLive(minutes: 1), replication: Self.replicated)
        defer { volume.close() }
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, 100)) }
        try bench.overwriteRecord(of: 1, in: volume)
        try bench.overwriteRecord(of: 2, in: volume, at: 8)
        #expect(try volume.verifyRecords().count == 2)
        now.withLock { $0 += 120_000_000_000 }
        #expect(try volume.verifyRecords().count == 0 && volume.damagedKeys == [])
    }
}

@Suite struct ScrubberTests {
    private static let period: UInt64 = 100_000

    private final class Clock: Sendable {
        let seconds = Atomic(WallClock.seconds)

        var now: UInt64 { seconds.load(ordering: .relaxed) }
        func advance(_ amount: UInt64) { seconds.add(amount, ordering: .relaxed) }
    }

    private let clock = Clock()
    private let bench: Bench

    init() { bench = Bench(clock: { [clock] in clock.now * 1_000_000_000 }) }

    private func runUntilIdle(_ scrubber: Scrubber, _ volume: Volume) {
        while scrubber.step(changed: [volume], { [volume] }) == .zero {}
    }

    @Test func theVolumesAreListedOnlyWhenThereIsWork() throws {
        let volume = try bench.create()
        let scrubber = Scrubber(periodSeconds: Self.period)
        defer { volume.close() }
        runUntilIdle(scrubber, volume)
        func listings(after seconds: UInt64) -> Int {
            clock.advance(seconds)
            var count = 0
            let list = { () -> [Volume] in
                count += 1
                return [volume]
            }
            while scrubber.step(changed: [], list) == .zero {}
            return count
        }
        #expect(listings(after: 600) > 0 && bench.scratch.names.contains(Scrubber.fileName))
        #expect(listings(after: Self.period / 2 - 1) == 0)
        #expect(listings(after: 1) > 0 && volume.scrubStatus.scrubbedAt == clock.now)
        #expect(volume.scrubDeadline == clock.now + Self.period + 1)
    }

    @Test func aVolumeIsScrubbedSoonAndThenTwiceInAPeriod() throws {
        let volume = try bench.create()
        let scrubber = Scrubber(periodSeconds: Self.period)
        defer { volume.close() }
        try volume.put(1, pattern(1, 100))
        runUntilIdle(scrubber, volume)
        #expect(
            volume.scrubStatus.scrubbedAt == nil && !bench.scratch.names.contains(Scrubber.fileName)
        )
        clock.advance(600)
        runUntilIdle(scrubber, volume)
        #expect(volume.scrubStatus == ScrubStatus(scrubbedAt: clock.now, age: 0, isOverdue: false))
        try bench.overwriteRecord(of: 1, in: volume)
        clock.advance(Self.period / 2 - 1)
        runUntilIdle(scrubber, volume)
        #expect(volume.damagedKeys == [])
        clock.advance(Self.period)
        #expect(volume.scrubStatus.isOverdue)
        runUntilIdle(scrubber, volume)
        #expect(volume.damagedKeys == [1] && !volume.scrubStatus.isOverdue)
    }

    @Test(arguments: [false, true])
    func aPassResumesAfterARestartUnlessTheVolumeWasCompacted(compacts: Bool) throws {
        var volume = try bench.create()
        var scrubber = Scrubber(periodSeconds: Self.period)
        for key in NeedleKey(1)...3 {
            try volume.put(key, pattern(key, key == 1 ? 1_100_000 : 100))
        }
        runUntilIdle(scrubber, volume)
        clock.advance(600)
        let began = clock.now
        #expect(scrubber.step(changed: []) { [volume] } == .zero)
        let position = try #require(volume.scrubStatus.position)
        scrubber.interrupt()
        scrubber.finish([volume])
        if compacts {
            try volume.compact()
            try volume.commitCompaction()
        }
        try bench.overwriteRecord(of: 2, in: volume)
        volume.close()
        clock.advance(50)
        volume = try bench.open().volume
        scrubber = Scrubber(periodSeconds: Self.period)
        runUntilIdle(scrubber, volume)
        #expect(scrubber.bytesRead == volume.info.size - (compacts ? 8 : position))
        #expect(volume.damagedKeys == [2])
        #expect(volume.scrubStatus.scrubbedAt == (compacts ? clock.now : began))
        volume.close()
    }

    @Test(arguments: ["", "1 x\n\u{0}", "1 5 0 5 0 12 0", "1 5 0 5 0 80000 0", "1 5 \(UInt64.max)"])
    func badProgressOnlyRepeatsWork(text: String) throws {
        let volume = try bench.create()
        let scrubber = Scrubber(periodSeconds: Self.period)
        defer { volume.close() }
        for key in NeedleKey(1)...2 { try volume.put(key, pattern(key, 100)) }
        try bench.overwriteRecord(of: 1, in: volume)
        try bench.scratch.write(Scrubber.fileName, Array(text.utf8))
        runUntilIdle(scrubber, volume)
        clock.advance(600)
        runUntilIdle(scrubber, volume)
        #expect(volume.damagedKeys == [1])
    }
}
