import Bytes
import Model
import Platform
import Testing

@testable import Needles

/// A damaged size that ends where a later record ends hides no record from an index rebuild.
@Suite struct DamagedSizeTests {
    private typealias Place = (header: RecordHeader, range: Range<Int>)

    private func records(in bytes: [UInt8]) throws -> [Place] {
        let buffer = ByteBuffer(bytes: bytes)
        var found: [Place] = []
        var start = 8
        while start < bytes.count, let header = RecordHeader(buffer, at: start), !header.isZero {
            let end = start + Int(Record.length(size: header.size, version: 3))
            found.append((header, start..<end))
            start = end
        }
        return found
    }

    /// Returns the data file of a new volume after `change`.
    private func dataFile(_ change: (Volume) throws -> Void) throws -> [UInt8] {
        let bench = Bench(clock: { 1_790_000_000_123_456_789 })
        let volume = try bench.create()
        try change(volume)
        let end = Int(volume.info.size)
        volume.close()
        return Array(try bench.scratch.bytes(bench.dataFile).prefix(end))
    }

    /// Lets the size of one record lead to the end of each later one, and checks every other file.
    ///
    /// `places` are the record's other bytes to damage in turn; `nil` damages only the size.
    /// `shifts` are added to the size that leads to the later record's footer.
    private func check(
        _ intact: [UInt8], damaging number: Int, at places: [Int?], shifts: [Int] = [0]
    ) throws {
        let bench = Bench()
        bench.sync = .none
        let all = try records(in: intact)
        let (header, range) = all[number]
        let others = all.map(\.header).filter { $0.id != header.id }
        func rebuild(_ bytes: [UInt8]) throws -> Volume {
            bench.removeIndexes()
            try bench.scratch.write(bench.dataFile, bytes)
            return try bench.open().volume
        }
        func read(_ volume: Volume) throws -> [[UInt8]?] {
            try others.map { try volume.get($0.id, cookie: $0.cookie) }
        }
        let original = try rebuild(intact)
        let expected = try read(original)
        let own = try original.get(header.id, cookie: header.cookie)
        original.close()
        try #require(expected.contains { $0 != nil })
        for later in all[(number + 1)...] {
            let exact = later.range.lowerBound - range.lowerBound + Int(later.header.size)
            for (place, shift) in places.flatMap({ place in shifts.map { (place, $0) } }) {
                var bytes = ByteBuffer(bytes: intact)
                bytes.setInteger(UInt32(exact + shift), at: range.lowerBound + 12)
                var damaged = Array(bytes.readableBytesView)
                if let place { damaged[range.lowerBound + place] ^= 0x20 }
                let volume = try rebuild(damaged)
                defer { volume.close() }
                let comment = Comment("size \(exact + shift), byte \(place ?? -1)")
                #expect((try? read(volume)) == expected, comment)
                #expect(try volume.get(99) == nil, comment)
                // A damaged key makes the record another file's.
                if (place ?? 12) >= 12 {
                    do {
                        let found = try volume.get(header.id, cookie: header.cookie)
                        #expect(found == own || (found == nil && volume.lostBytes > 0), comment)
                    } catch NeedleError.damaged {}
                }
                // The records that the size has covered must also outlast a compaction and a second rebuild.
                guard place == places[0], shift == 0 else { continue }
                try volume.compactAndCommit()
                #expect((try? read(volume)) == expected, comment)
                volume.close()
                let compacted = try rebuild(try bench.scratch.bytes(bench.dataFile))
                defer { compacted.close() }
                #expect((try? read(compacted)) == expected, comment)
            }
        }
    }

    @Test func anyOtherByteMayBeDamagedToo() throws {
        let intact = try dataFile { volume in
            for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, 42)) }
            try volume.put(5, pattern(5, 2)) { $0.name = "a" }
            try volume.drop(1)
            try volume.put(2, [22])
            try volume.drop(3)
        }
        let places = (0..<(try records(in: intact)[3].range.count)).filter { !(12..<16 ~= $0) }
        try check(intact, damaging: 3, at: places, shifts: [-1, 0, 1])
    }

    @Test func aLaterFileWithTheSameChecksumConfirmsNothing() throws {
        let intact = try dataFile { volume in
            try volume.put(1, pattern(1, 42))
            try volume.put(2, pattern(2, 42))
            try volume.drop(1)
            try volume.put(3, pattern(2, 42))
        }
        try check(intact, damaging: 1, at: [nil])
    }

    @Test func theRecordsOfAStoredDataFileStayItsContent() throws {
        let inner = try dataFile { volume in
            for key: NeedleKey in [1, 99] { try volume.put(key, pattern(77, 30)) }
        }
        let intact = try dataFile { volume in
            try volume.put(1, pattern(1, 42))
            // Four more bytes align the inner records.
            try volume.put(2, [1, 2, 3, 4] + inner)
            try volume.put(3, pattern(3, 42))
            try volume.drop(3)
        }
        try check(intact, damaging: 1, at: [20, 24 + inner.count, 25 + inner.count])
    }

    /// A tombstone of SeaweedFS has the checksum of the file that it deletes.
    @Test(arguments: [11, 16]) func aSeaweedFSTombstoneIsNoFooter(_ number: Int) throws {
        let path = LegacyTests.root + "/06-deletes-overwrites/6.dat"
        try check(try PosixDisk().readFile(path, limit: 1 << 20), damaging: number, at: [nil, 20])
    }
}
