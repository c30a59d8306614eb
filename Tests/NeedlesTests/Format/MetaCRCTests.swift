import Bytes
import Model
import Platform
import Testing

@testable import Needles

/// A short metadata CRC, whose padding has room for one to three of its bytes, is as good as a
/// whole one when a power cut takes whole sectors of a record.
@Suite struct MetaCRCTests {
    private static let sector = 512
    /// These pairs fill the fourth sector of a record, and leave its padding as it is.
    private let longPairs = #"{"A":""# + String(repeating: "v", count: 1094) + #""}"#

    /// Encodes records that begin 8 bytes before the end of a sector, in a data file of them alone,
    /// each with what `tear` leaves of it; and says how many the scanner takes for whole.
    private func survivors(
        count: Int, cookie: (Int) -> UInt32 = { UInt32($0 + 1) &* 0x9e37_79b1 | 1 },
        length: Int? = nil, pairs: String? = nil,
        tear: (inout [UInt8], _ lastSector: Int) -> Void
    ) throws -> Int {
        let bench = Bench()
        let volume = try bench.create()
        volume.close()
        var file = try bench.scratch.bytes("1.dat")
        var places: [UInt64] = []
        var time: UInt64 = 1_780_000_000_000_000_000
        for index in 0..<count {
            let offset = (file.count / MetaCRCTests.sector + 1) * MetaCRCTests.sector - 8
            file += [UInt8](repeating: 0, count: offset - file.count)
            // half of them have a padding of one byte
            let length = length ?? (index % 2 == 0 ? 463 + index % 12 * 8 : 460 + index % 97)
            let bytes = pattern(UInt64(index), length)
            var content = NeedleContent(body: .bytes(ByteBuffer(bytes: bytes)))
            content.name = "n"
            content.pairs = pairs
            var record = ByteBuffer()
            let encoded = try Record.encode(
                (NeedleKey(index + 1), cookie(index)), content,
                checksum: crc(bytes), version: 3, volumeTTL: .none,
                now: time + 1, at: UInt64(offset), into: &record)
            #expect(encoded.time > time && encoded.time < time + 100)
            time = encoded.time
            var left = Array(record.readableBytesView)
            let last =
                (offset + left.count - 1) / MetaCRCTests.sector * MetaCRCTests.sector - offset
            tear(&left, last)
            if Record.padding(size: encoded.size, version: 3) < 4 { places.append(UInt64(offset)) }
            file += left
        }
        try bench.scratch.write("1.dat", file)
        #expect(places.count > count / 4)
        let data = try DataFile(
            volume: 1, opening: PosixDisk().open(bench.scratch.file("1.dat"), .read))
        var scanner = RecordScanner(
            data, from: data.superBlock.firstRecord, to: UInt64(file.count),
            rejectsWrongMetaCRCs: true)
        var whole = 0
        for place in places {
            scanner.skip(to: place)
            if case .record = try scanner.next() { whole += 1 }
        }
        return whole == places.count ? count : whole
    }

    @Test func withoutTheSectorOfItsCookieNoRecordIsWhole() throws {
        let whole = try survivors(count: 6000) { record, _ in
            for i in 0..<8 { record[i] = 0 }
        }
        #expect(whole == 0)
    }

    @Test func norWithoutItsLastSectorBesides() throws {
        let whole = try survivors(count: 6000) { record, last in
            for i in 0..<8 { record[i] = 0 }
            if record.count - last <= 8 { for i in last..<record.count { record[i] = 0 } }
        }
        #expect(whole == 0)
    }

    @Test func aZeroedMetaCRCThatMatchesByChanceIsNotTrusted() throws {
        // With this length, the last sector has seven bytes of the time and one byte of the
        // metadata CRC.
        let whole = try survivors(count: 3000, length: 487) { record, last in
            #expect(record.count - last == 8)
            for i in 0..<8 {
                record[i] = 0
                record[last + i] = 0
            }
        }
        #expect(whole == 0)
    }

    @Test(arguments: [483..<520, 520..<1032, 1032..<1544])
    func aRecordThatLostPartOfItsMetadataIsTorn(lost: Range<Int>) throws {
        // The data ends at byte 483, and keeps its checksum.
        let whole = try survivors(count: 2000, length: 463, pairs: longPairs) { record, _ in
            for i in lost { record[i] = 0 }
        }
        #expect(whole == 0)
    }

    @Test func aWriteThatLostTheEndOfItsHeaderIsNoDelete() throws {
        let whole = try survivors(count: 200) { record, _ in
            for i in 8..<20 { record[i] = 0 }
        }
        #expect(whole == 0)
    }

    @Test(arguments: 28..<32)
    func aDeleteWithADamagedMetaCRCIsNotTorn(byte: Int) throws {
        let bench = Bench()
        try bench.create().close()
        var file = try bench.scratch.bytes("1.dat")
        // At this offset and with this key, a delete resembles a write that lost part of its header.
        let offset = MetaCRCTests.sector - 8
        var record = ByteBuffer()
        Record.encodeDelete(
            key: 1 << 32, cookie: 7, version: 3, now: 1_780_000_000_000_000_000, into: &record)
        file += [UInt8](repeating: 0, count: offset - file.count) + record.readableBytesView
        file[offset + byte] ^= 0x10
        try bench.scratch.write("1.dat", file)
        let data = try DataFile(
            volume: 1, opening: PosixDisk().open(bench.scratch.file("1.dat"), .read))
        var scanner = RecordScanner(
            data, from: UInt64(offset), to: UInt64(file.count), rejectsWrongMetaCRCs: true)
        var key: NeedleKey?
        if case .record(let found) = try scanner.next() { key = found.header.id }
        #expect(key == 1 << 32)
    }

    @Test func pairsThatResembleALostSectorAreRefused() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        let zeros = String(repeating: "\0", count: 255)
        try volume.put(1, [1]) { $0.pairs = zeros + "v" + zeros }
        #expect(throws: NeedleError.self) { try volume.put(1, [2]) { $0.pairs = zeros + "\0" } }
        #expect(try volume.get(1) == [1])
    }

    @Test func untornRecordsAreWhole() throws {
        #expect(try survivors(count: 3000) { _, _ in } == 3000)
        #expect(try survivors(count: 500, pairs: longPairs) { _, _ in } == 500)
    }

    @Test func soAreThoseWithACookieOfZero() throws {
        #expect(try survivors(count: 3000, cookie: { _ in 0 }) { _, _ in } == 3000)
    }
}
