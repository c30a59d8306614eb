import Bytes
import Glibc
import LMDB
import Locks
import Model
import Platform
import Testing

@testable import Needles

/// `WEED_TEST_SEED` repeats a run, and `WEED_DAMAGE_CASES` sets the number of cases.
struct ReadExtentTests {
    private static let bytes = pattern(1, 1_200_000)
    private let disk = FaultyDisk()
    private let bench: Bench

    init() { bench = Bench(disk: disk) }

    private func cost(_ work: () throws -> Void) rethrows -> Int {
        disk.bytesRead.withLock { $0 = 0 }
        try work()
        return disk.bytesRead.withLock { $0 }
    }

    private func read(_ volume: Volume, _ extent: ReadExtent, key: NeedleKey = 1) throws
        -> StoredNeedle
    {
        let needle = try volume.read(key, cookie: 0xc0ffee, streamsBase: false, extent: extent)
        return try #require(needle)
    }

    private func hasRange(_ volume: Volume, at start: Int = 500_000, of bytes: [UInt8] = bytes)
        throws -> Bool
    {
        let part = try read(volume, .parts).body.read(at: UInt64(start), count: 1000)
        return part.readableBytesView.elementsEqual(bytes[start..<start + 1000])
    }

    private func rangeCost(_ volume: Volume, of bytes: [UInt8] = bytes) throws -> Int {
        try cost {
            let isRight = try hasRange(volume, of: bytes)
            #expect(isRight)
        }
    }

    private func reopened(_ volume: Volume) throws -> Volume {
        volume.close()
        return try bench.open().volume
    }

    private func write(_ byte: UInt8, atData place: Int) throws {
        let bytes = [byte]
        let offset = SuperBlock.length + LargeRecord.headLength + place
        try unsafe PosixDisk().open(bench.paths.data, .readWrite).write(
            bytes.span.bytes, at: UInt64(offset))
    }

    private func storedRow(_ volume: Volume) throws -> [UInt8] {
        let index = volume.currentIndex
        let name = BlockRow.name(of: 1)
        let row = try index.environment.read { transaction throws(LMDBError) in
            try transaction.value(for: name.readableBytesSpan, in: index.meta)
        }
        return try #require(row)
    }

    private func store(row: [UInt8], in volume: Volume) throws {
        try volume.checkpoint()
        let index = volume.currentIndex
        let name = BlockRow.name(of: 1)
        let value = ByteBuffer(bytes: row)
        try index.environment.write { transaction throws(LMDBError) in
            try transaction.put(
                value.readableBytesSpan, for: name.readableBytesSpan, in: index.meta)
        }
    }

    @Test func aRangeStaysCheapThroughCrashesRestartsVacuumsAndRebuilds() throws {
        var volume = try bench.create()
        try volume.put(2, [2])
        try volume.put(1, Self.bytes)
        _ = try volume.drop(2)
        #expect(try rangeCost(volume) < 70_000)
        volume.abandonWithoutClosing()
        volume = try bench.open().volume
        #expect(try rangeCost(volume) < 70_000)
        try volume.compactAndCommit()
        volume = try reopened(volume)
        #expect(try rangeCost(volume) < 70_000)
        volume.close()
        bench.removeIndexes()
        volume = try bench.open().volume
        #expect(try rangeCost(volume) < 70_000)
        volume.close()
    }

    @Test func theRowOfAReplacedRecordIsComputedAgain() throws {
        var volume = try bench.create()
        try volume.put(1, pattern(2, Self.bytes.count))
        try volume.checkpoint()
        let stale = try storedRow(volume)
        try volume.put(1, Self.bytes)
        try store(row: stale, in: volume)
        #expect(try rangeCost(volume) > Self.bytes.count)
        try volume.put(2, [2])
        volume = try reopened(volume)
        #expect(try rangeCost(volume) < 70_000)
        volume.close()
    }

    @Test func aPhotoTakesOneRead() throws {
        let volume = try bench.create()
        try volume.put(1, Array(Self.bytes.prefix(1 << 20))) { $0.name = "a.jpg" }
        let before = disk.count(.read, bench.dataFile)
        #expect(try read(volume, .whole).nameText == "a.jpg")
        #expect(disk.count(.read, bench.dataFile) == before + 1)
        volume.close()
    }

    @Test func metadataAndListingsReadNoContentWithAnyPadding() throws {
        let volume = try bench.create()
        for key in 1...8 {
            let bytes = Array(Self.bytes.prefix(200_000 + key))
            try volume.put(NeedleKey(key), bytes)
            try volume.put(NeedleKey(100 + key), [1])
            let used = try cost {
                let needle = try read(volume, .metadata, key: NeedleKey(key))
                #expect(needle.length == bytes.count && needle.checksum == crc(bytes))
                #expect(throws: NeedleError.self) { try needle.body.read(at: 600, count: 1) }
            }
            #expect(used < 1000)
        }
        _ = try volume.drop(3)
        var keys: [NeedleKey] = []
        let used = try cost {
            var files = LiveNeedles(volume, acceptsOutdated: false, omitsContent: true)
            while case let batch = try files.next(), !batch.isEmpty { keys += batch.map(\.id) }
        }
        #expect(keys.sorted() == [1, 2, 4, 5, 6, 7, 8] + Array(101...108))
        #expect(used < 50_000)
        volume.close()
    }

    @Test(arguments: [false, true]) func knownDamageFailsEveryReadAfterARestart(isScrubbed: Bool)
        throws
    {
        var volume = try bench.create()
        try volume.put(1, Self.bytes)
        try volume.put(2, [2])
        try write(~Self.bytes[900_000], atData: 900_000)
        #expect(try hasRange(volume))
        if isScrubbed {
            #expect(try volume.scrub(isReading: true).problemCount == 1)
        } else {
            #expect(throws: NeedleError.self) { try hasRange(volume, at: 900_000) }
        }
        for _ in 0..<2 {
            #expect(throws: NeedleError.self) { try read(volume, .metadata) }
            #expect(throws: NeedleError.self) { try read(volume, .parts) }
            volume = try reopened(volume)
        }
        volume.close()
    }

    @Test func damagedRowsNeitherHideNorInventDamage() throws {
        func setting(_ name: String) -> UInt64? {
            unsafe getenv(name).flatMap { unsafe UInt64(String(cString: $0)) }
        }
        let seed = setting("WEED_TEST_SEED") ?? .random(in: 1...1 << 32)
        print("block checksums: seed \(seed)")
        var random = SeededGenerator(seed: seed)
        let volume = try bench.create()
        try volume.put(1, Self.bytes)
        try volume.checkpoint()
        let intact = try storedRow(volume)
        for _ in 0..<(setting("WEED_DAMAGE_CASES") ?? 40) {
            var row = intact
            let index = Int.random(in: row.indices, using: &random)
            switch Int.random(in: 0..<4, using: &random) {
            case 0: row[index] ^= .random(in: 1...255, using: &random)
            case 1: row.removeLast(index)
            case 2: row[index...] = row[index...].map { _ in 0 }[...]
            default: break
            }
            try store(row: row, in: volume)
            volume.state.withLock { $0.generation.data }.verified.forget(
                at: UInt64(SuperBlock.length))
            let start = Int.random(in: 0...Self.bytes.count - 1000, using: &random)
            if Bool.random(using: &random) {
                let place = start + .random(in: 0..<1000, using: &random)
                try write(~Self.bytes[place], atData: place)
                #expect(throws: NeedleError.self) { try hasRange(volume, at: start) }
                try write(Self.bytes[place], atData: place)
            }
            #expect(try hasRange(volume, at: start))
            #expect(volume.damagedKeys == [])
        }
        volume.close()
    }
}
