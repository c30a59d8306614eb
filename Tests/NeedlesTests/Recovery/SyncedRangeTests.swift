import Bytes
import Glibc
import Locks
import Model
import Platform
import Testing

@testable import DiskSupport
@testable import Needles

/// Each test starts with an indexed file 1, which is overwritten and synced before a crash.
@Suite final class SyncedRangeTests {
    private let disk = FaultyDisk()
    private let bench: Bench
    /// The records that follow the checkpoint: the overwrite, and then file 2.
    private var changes: [Range<Int>] = []

    init() throws {
        bench = Bench(disk: disk)
        bench.tracksSyncs = true
        let volume = try bench.create()
        try volume.put(1, pattern(0, 100))
        try volume.checkpoint()
        for key in NeedleKey(1)...2 {
            let start = Int(volume.info.size)
            try volume.put(key, pattern(key, 1500))
            changes.append(start..<Int(volume.info.size))
        }
        volume.abandonWithoutClosing()
    }

    /// Opens the volume twice, and expects that no read gives an earlier state than was acknowledged.
    private func expectNoOldVersion(_ place: Comment) throws {
        for _ in 0..<2 {
            let (volume, _) = try bench.open()
            defer { volume.close() }
            var failures = 0
            for key in NeedleKey(1)...2 {
                do {
                    let found = try volume.read(key, cookie: 0xc0ffee)?.allBytes()
                    #expect(found == pattern(key, 1500), place)
                } catch {
                    failures += 1
                }
            }
            #expect(failures > 0 && (volume.damagedFileCount > 0 || volume.isIncomplete), place)
        }
    }

    @Test(arguments: 0..<7, [false, true]) func aSectorOfZerosIsDamage(
        sector: Int, losesIndex: Bool
    )
        throws
    {
        let range = (sector * 512..<sector * 512 + 512).clamped(
            to: changes[0].lowerBound..<changes[1].upperBound)
        try bench.scratch.edit(bench.dataFile) { for place in range { $0[place] = 0 } }
        if losesIndex { bench.removeIndexes() }
        try expectNoOldVersion("sector \(sector)")
    }

    @Test(arguments: [0, 8, 700, 1544], [false, true]) func aMissingEndIsDamage(
        kept: Int, losesIndex: Bool
    )
        throws
    {
        try bench.scratch.edit(bench.dataFile) {
            $0.removeSubrange((changes[0].lowerBound + kept)...)
        }
        if losesIndex { bench.removeIndexes() }
        try expectNoOldVersion("\(kept) bytes")
    }

    @Test func anIdentifiedRecordLeavesTheOthersInService() throws {
        try bench.scratch.edit(bench.dataFile) { for place in 512..<1024 { $0[place] = 0 } }
        let volume = try bench.open().volume
        defer { volume.close() }
        #expect(try volume.get(2) == pattern(2, 1500) && volume.damagedKeys == [1])
        try volume.put(1, [1])
    }

    @Test(arguments: 0..<8, [false, true]) func aFlippedBitCostsOneFileUnlessItMayBeInTheKey(
        length: Int, isInKey: Bool
    ) throws {
        let clock = ManualClock()
        let bench = Bench(clock: { clock.now })
        bench.tracksSyncs = true
        var volume = try bench.create()
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, 9 + length)) }
        volume.abandonWithoutClosing()
        let record = try records(bench)[1]
        try bench.scratch.edit(bench.dataFile) {
            $0[Int(isInKey ? record.offset + 11 : record.end - 1)] ^= 4
        }
        volume = try bench.open().volume
        defer { volume.close() }
        for key in NeedleKey(1)...3 {
            let found = Result { try volume.read(key, cookie: 0xc0ffee)?.allBytes() }
            if case .success(let bytes) = found { #expect(bytes == pattern(key, 9 + length)) }
        }
        // A metadata CRC of one byte is often explained by some bit of the key too.
        guard !isInKey, Record.padding(size: record.header.size, version: 3) > 1 else { return }
        #expect(!volume.isIncomplete && volume.damagedFileCount <= 1)
    }

    @Test func aTornRecordAfterTheSyncedEndIsCutOff() throws {
        try bench.scratch.edit(bench.dataFile) { bytes in
            bytes = Array(bytes[..<changes[1].upperBound]) + bytes[changes[0]].prefix(700)
        }
        let (volume, report) = try bench.open()
        defer { volume.close() }
        #expect(report.damages.isEmpty && volume.info.size == UInt64(changes[1].upperBound))
    }

    @Test func aWriteNeedsNoFurtherSync() throws {
        #expect(disk.count(.write, SyncedRanges.fileName) >= 3)
        #expect(disk.count(.sync, SyncedRanges.fileName) == 0)
    }

    @Test func theRangeOfAnotherFileIsIgnoredAndTheFormatIsKept() throws {
        let volume = try bench.open().volume
        defer { volume.close() }
        let end = UInt64(changes[1].upperBound)
        var slot = ByteBuffer()
        slot.writeMultipleIntegers(UInt32(1), UInt32(0), UInt64(1), UInt64(0), end)
        slot.writeRepeatingByte(0, count: 28)
        slot.writeInteger(crc(Array(slot.readableBytesView)))
        #expect(try bench.scratch.bytes("volumes.synced") == Array(slot.readableBytesView))
        for identity in [1, 2] as [UInt64] {
            let data = try DataFile(volume: 1, opening: disk.open(bench.paths.data, .read))
            let ranges = SyncedRanges(in: bench.scratch.path, on: disk) { _ in identity }
            #expect(ranges.range(of: data, at: bench.paths) == (identity == 1 ? 0..<end : nil))
        }
    }

    @Test(arguments: [DiskCall.syncDirectory, .sync]) func aFailedSyncAtOpeningHeals(
        _ call: DiskCall
    )
        throws
    {
        disk.fail(call, call == .sync ? ".dat" : bench.scratch.path, code: EIO)
        let volume = try bench.open().volume
        defer { volume.close() }
        #expect(volume.awaitsDisk)
        #expect(throws: NeedleError.self) { try volume.put(3, [3]) }
        FailedAppend.tick(volume)
        try volume.exclusively {}
        try volume.put(3, [3])
        try volume.checkpoint()
        #expect(try volume.get(1) == pattern(1, 1500))
    }
}
