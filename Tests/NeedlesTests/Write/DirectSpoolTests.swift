import Bytes
import Glibc
import Model
import Platform
import Locks
import TestSupport
import Testing

@testable import Needles

/// Compares spools that are copied with direct I/O to spools that are copied through the cache.
@Suite struct DirectSpoolTests {
    private static let page = Int(getpagesize())

    /// A volume on the real file system, with a fixed clock so that its bytes are reproducible.
    private struct Subject {
        let disk: FaultyDisk
        let bench: Bench
        let volume: Volume

        init(_ bypass: CacheBypass?, sync: SyncMode = .always) throws {
            disk = FaultyDisk()
            bench = Bench(disk: disk, clock: { 1_780_000_000_000_000_000 })
            bench.bypass = bypass
            bench.sync = sync
            volume = try bench.create()
            disk.partialBytes.withLock { $0 = DirectSpoolTests.page }
        }

        func spool(_ key: NeedleKey, _ bytes: [UInt8], forceSync: Bool = false) throws {
            let spool = try volume.makeSpool()
            try spool.append(ByteBuffer(bytes: bytes))
            try volume.put(key, NeedleContent(body: .spool(spool)), forceSync: forceSync)
        }

        func stored() throws -> [UInt8] { try bench.scratch.bytes("1.dat") }
        func count(_ call: DiskCall) -> Int { disk.count(call, "1.dat") }
    }

    /// Returns a bypass that takes every spool, in writes of at most two pages.
    private func eagerBypass() -> CacheBypass? {
        var sizes = CacheBypass.Sizes(cachedSpoolBytes: 0)
        sizes.geometry.pieceBytes = 2 * Self.page
        return CacheBypass(bytesPerSecond: 1, sizes: sizes)
    }

    @Test func directAndCachedCopiesStoreTheSameBytes() throws {
        var random = SeededGenerator(seed: Seed("direct spools").value)
        let direct = try Subject(eagerBypass())
        let cached = try Subject(nil)
        let noise = pattern(random.next(), 12 * Self.page)
        var files: [NeedleKey: [UInt8]] = [:]
        for key in NeedleKey(1)...60 {
            // Half of the bodies end within a byte of a page boundary of the data file.
            let start = Int(direct.volume.state.withLock { $0.end }) + RecordHeader.length + 4
            let size =
                Bool.random(using: &random)
                ? Int.random(in: 1...10, using: &random) * Self.page - start % Self.page
                    + Int.random(in: -1...1, using: &random)
                : Int.random(in: 1...noise.count, using: &random)
            let bytes = Array(noise.suffix(size))
            switch key % 6 {
            case 1: direct.disk.fail(.reopenDirect, ".dat", code: EINVAL)
            case 2: direct.disk.fail(.writeDirect, ".dat", code: EINVAL, forever: true)
            case 3: direct.disk.fail(.writeDirect, ".dat", number: 2, code: EOPNOTSUPP)
            default: direct.disk.heal()
            }
            for subject in [direct, cached] { try subject.spool(key, bytes) }
            files[key] = bytes
            #expect(try direct.volume.get(key) == bytes, "file \(key)")
        }
        #expect(direct.count(.writeDirect) > 0 && direct.count(.copy) == 10)
        #expect(cached.count(.writeDirect) == 0)
        #expect(try direct.stored() == cached.stored())
        cached.volume.close()
        direct.volume.abandonWithoutClosing()
        direct.bench.removeIndexes()
        let (again, report) = try direct.bench.open()
        #expect(report.damages.isEmpty)
        #expect(try again.liveSet() == files)
        again.close()
    }

    /// The second and third cached writes of a record are the partial pages around its direct ones.
    @Test(
        arguments: [(DiskCall.writeDirect, 1), (.writeDirect, 3), (.write, 2), (.write, 3)],
        [ENOSPC, EIO])
    func aFailedCopyIsRolledBackAlike(fault: (call: DiskCall, number: Int), code: CInt) throws {
        var random = SeededGenerator(seed: Seed("failed direct spools").value)
        let direct = try Subject(eagerBypass())
        let cached = try Subject(nil)
        let bytes = pattern(1, Int.random(in: 7 * Self.page...9 * Self.page, using: &random))
        for subject in [direct, cached] { try subject.spool(1, bytes) }
        let before = try cached.stored()
        direct.disk.fail(fault.call, ".dat", number: fault.number, code: code)
        cached.disk.fail(.copy, ".dat", code: code)
        for subject in [direct, cached] {
            #expect(throws: NeedleError.self) { try subject.spool(2, bytes) }
            #expect(try subject.stored() == before)
            #expect(subject.volume.info.isReadOnly == (code == EIO))
            if code == ENOSPC { try subject.spool(3, bytes) }
            #expect(try subject.volume.get(2) == nil)
            subject.volume.close()
        }
        #expect(try direct.stored() == cached.stored())
    }

    @Test(arguments: [true, false])
    func anUnreadableSpoolIsNotStored(isTruncated: Bool) throws {
        let subject = try Subject(eagerBypass())
        let before = try subject.stored()
        let spool = try subject.volume.makeSpool()
        try spool.append(ByteBuffer(repeating: 7, count: 9 * Self.page))
        if isTruncated {
            try spool.file.truncate(to: spool.length - 1)
        } else {
            subject.disk.fail(.read, spool.file.path, number: 3, code: EIO)
        }
        #expect(throws: NeedleError.self) {
            try subject.volume.put(1, NeedleContent(body: .spool(spool)))
        }
        #expect(try subject.stored() == before)
        subject.volume.close()
    }

    @Test func onlyALargeSyncedSpoolBypassesTheCacheAtALowRate() throws {
        let subject = try Subject(CacheBypass(bytesPerSecond: 200 << 20), sync: .none)
        let bytes = [UInt8](repeating: 7, count: 8 << 20)
        try subject.spool(1, bytes, forceSync: true)
        try subject.spool(2, bytes + [1])
        #expect(subject.count(.writeDirect) == 0)
        try subject.spool(3, bytes + [1], forceSync: true)
        #expect(subject.count(.writeDirect) == 8)
        subject.volume.close()
    }
}
