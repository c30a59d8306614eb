import Bytes
import Glibc
import Model
import Platform
import TestSupport
import Testing

@testable import Needles

@Suite struct BulkWriterTests {
    private static let page = Int(getpagesize())

    private var eager: BulkWriter.Policy {
        var policy = BulkWriter.Policy()
        policy.cachedBytes = 100
        policy.geometry.pieceBytes = 4 * Self.page
        return policy
    }

    @Test(arguments: [true, false])
    func theFileHasEveryWriteAfterAFlush(writesBehind: Bool) throws {
        var random = SeededGenerator(seed: Seed("bulk writes").value)
        var policy = eager
        policy.writesBehind = writesBehind
        let scratch = try TemporaryDirectory()
        let writer = BulkWriter(try PosixDisk().open(scratch.path + "/file", .create), policy)
        var expected: [UInt8] = []
        for round in 1...120 {
            let bytes = pattern(random.next(), .random(in: 1...5 * Self.page, using: &random))
            let back = round % 7 == 0 ? Int.random(in: 0...3 * Self.page, using: &random) : 0
            let start = max(0, expected.count - back)
            try unsafe writer.write(bytes.span.bytes, at: UInt64(start))
            expected.replaceSubrange(start..<min(expected.count, start + bytes.count), with: bytes)
            guard round % 20 == 0 else { continue }
            try writer.flush()
            #expect(try PosixDisk().readFile(scratch.path + "/file", limit: .max) == expected)
        }
    }

    @Test(arguments: [EIO, ENOSPC])
    func aFailedWriteFailsEveryLaterCall(code: CInt) throws {
        let scratch = try TemporaryDirectory()
        let disk = FaultyDisk()
        defer { withExtendedLifetime(scratch) {} }
        let writer = BulkWriter(try disk.open(scratch.path + "/1.dat", .create), eager)
        disk.fail(.writeDirect, ".dat", code: code)
        let bytes = pattern(1, 2 * Self.page)
        for number in 0..<2 {
            try? unsafe writer.write(bytes.span.bytes, at: UInt64(number * bytes.count))
        }
        for _ in 0..<2 {
            #expect(#expect(throws: DiskError.self) { try writer.flush() }?.code == code)
        }
    }

    @Test func directAndCachedCompactionsStoreTheSameBytes() throws {
        let sizes = CacheBypass.Sizes(
            minimumBytes: .max, cachedSpoolBytes: 100, geometry: eager.geometry)
        let stored = try [CacheBypass(bytesPerSecond: 1, sizes: sizes), nil].map { bypass in
            let disk = FaultyDisk()
            let bench = Bench(disk: disk, clock: { 1_780_000_000_000_000_000 })
            bench.bypass = bypass
            let volume = try bench.create()
            for (key, size) in zip(
                NeedleKey(1)..., [10, 70_000, 30_000, 1_100_000, 5, 60_000, 9000])
            {
                try volume.put(
                    key, NeedleContent(body: .bytes(ByteBuffer(bytes: pattern(key, size)))))
            }
            let files = try volume.liveSet()
            _ = try volume.compact()
            #expect(try volume.liveSet() == files)
            #expect((disk.count(.writeDirect, "1.cpd") > 0) == (bypass != nil))
            volume.close()
            return try bench.scratch.bytes("1.dat")
        }
        #expect(stored[0] == stored[1])
    }

    @Test(arguments: [3, 8, 1000], [false, true])
    func aBackupsChecksumIsThatOfItsFile(firstPiece: Int, isResumed: Bool) throws {
        let bench = Bench()
        let bytes = SuperBlock(replication: .single, ttl: .none).bytes + pattern(1, 5000)
        func open() throws -> DetachedCopy {
            try DetachedCopy(
                in: bench.scratch.path, bench.name, start: 0, keeping: .max, on: PosixDisk())
        }
        var copy = try open()
        try copy.write(Array(bytes[..<firstPiece]), at: 0)
        if isResumed { copy = try open() }
        try copy.write(Array(bytes[firstPiece...]), at: UInt64(firstPiece))
        let path = bench.scratch.path + "/copy"
        _ = try copy.finish(at: path, replication: ReplicaPlacement(stored: 1), ttl: .none)
        #expect(try copy.checksum() == VolumeImage.checksum(of: path, 0..<UInt64(bytes.count)))
        withExtendedLifetime(bench) {}
    }
}
