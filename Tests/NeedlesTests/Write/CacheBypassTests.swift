import Bytes
import Glibc
import Platform
import Testing

@testable import Needles

@Suite struct CacheBypassTests {
    @Test func onlyAFloodOfLargeFilesGoesPastTheCache() throws {
        #expect(CacheBypass(bytesPerSecond: 0) == nil)
        let bypass = try #require(CacheBypass(bytesPerSecond: 100 << 20))
        var now = ContinuousClock.now
        func taken(_ count: Int, of bytes: Int, every pause: Duration) -> Int {
            (0..<count).count { _ in
                now += pause
                return bypass.shouldBypass(bytes, now: now)
            }
        }
        #expect(taken(1000, of: 511 << 10, every: .zero) == 0)
        #expect(taken(1000, of: 1 << 20, every: .zero) == 1000 - 64)
        #expect(taken(1000, of: 511 << 10, every: .zero) == 0)
        now += .seconds(1)
        #expect(taken(1000, of: 1 << 20, every: .milliseconds(11)) == 0)
    }

    private func flooded(_ bench: Bench) throws -> Volume {
        bench.bypass = CacheBypass(bytesPerSecond: 1)
        #expect(bench.bypass?.shouldBypass(1 << 30) == true)
        return try bench.create()
    }

    @Test(arguments: [SyncMode.always, .none])
    func largeAndSmallFilesSharePages(_ sync: SyncMode) throws {
        let bench = Bench()
        bench.sync = sync
        let volume = try flooded(bench)
        var files: [UInt64: [UInt8]] = [:]
        // so many small ones that the first large one lands on a runway
        let sizes = Array(1...20) + [512 << 10, 7, 600_001, (2 << 20) + 9000, 5000, 524_289]
        for (key, size) in zip(UInt64(1)..., sizes) {
            let bytes = pattern(key, size)
            files[key] = bytes
            try volume.put(key, bytes)
            #expect(try volume.get(key) == bytes)
        }
        volume.abandonWithoutClosing()
        bench.removeIndexes()
        let (again, report) = try bench.open()
        #expect(report.damages.isEmpty)
        #expect(try again.liveSet() == files)
        again.close()
    }

    @Test func whatWentPastTheCacheIsVerifiedAtItsFirstRead() throws {
        let bench = Bench()
        let volume = try flooded(bench)
        try volume.put(1, pattern(1, 600_000))
        try bench.scratch.edit("1.dat") { $0[300_000] ^= 1 }
        #expect(throws: NeedleError.self) { try volume.get(1) }
        volume.close()
    }

    @Test func aWriteThatFailsLeavesNothing() throws {
        let disk = FaultyDisk()
        let bench = Bench(disk: disk)
        let volume = try flooded(bench)
        disk.fail(.writeUncached, ".dat", number: 2, code: ENOSPC)
        try volume.put(1, pattern(1, 600_000))
        #expect(throws: NeedleError.self) { try volume.put(2, pattern(2, 900_000)) }
        try volume.put(3, pattern(3, 600_000))
        volume.abandonWithoutClosing()
        let length = try bench.scratch.bytes("1.dat").count
        #expect(length < 1_201_000)
        let (again, _) = try bench.open()
        #expect(try again.liveSet() == [1: pattern(1, 600_000), 3: pattern(3, 600_000)])
        again.close()
    }

    @Test(arguments: [true, false])
    func onlyWhatIsSyncedQueuesForABusyDisk(syncFollows: Bool) throws {
        let scratch = Scratch()
        let disk = FaultyDisk()
        let begun = Counter()
        let file = try disk.open(scratch.file("f"), .create)
        let bypass = try #require(CacheBypass(bytesPerSecond: 1))
        @Sendable func write(_ number: Int) throws {
            try unsafe [UInt8(number)].withUnsafeBytes {
                try unsafe bypass.write(
                    [$0], to: file, at: UInt64(number), syncFollows: syncFollows)
            }
        }
        // five writes, each begun while all before it wait for the disk
        disk.fail { _, _ in
            let number = begun.next()
            if number < 5 { try? write(number) }
            return nil
        }
        try write(0)
        disk.heal()
        try write(5)
        #expect(disk.count(.write, "f") == (syncFollows ? 0 : 1))
        #expect(try scratch.bytes("f") == [0, 1, 2, 3, 4, 5])
    }

    @Test(arguments: [0, 1, 4095, 4096], [1, 4096, 8191, 20_000])
    func partsArriveWhereverTheyBeginAndEnd(offset: Int, count: Int) throws {
        let scratch = Scratch()
        let before = pattern(1, offset)
        let bytes = pattern(2, count)
        try scratch.write("f", before)
        let file = try PosixDisk().open(scratch.file("f"), .readWrite)
        let buffer = try #require(DirectBuffer())
        try unsafe bytes.withUnsafeBytes { all in
            let parts = unsafe [0..<count / 3, 0..<0, count / 3..<count].map {
                unsafe UnsafeRawBufferPointer(rebasing: all[$0])
            }
            try unsafe file.writeUncached(parts, at: UInt64(offset), through: buffer)
        }
        #expect(try scratch.bytes("f") == before + bytes)
    }
}
