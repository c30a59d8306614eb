import Model
import Platform
import Testing

@testable import Needles

@Suite struct CursorTests {
    @Test("damage is told apart by what is known of it, and a cursor resumes at any position")
    func steps() throws {
        let bench = Bench()
        let volume = try bench.create()
        for key in 1...6 as ClosedRange<NeedleKey> { try volume.put(key, pattern(key, 100)) }
        volume.close()
        let written = try records(bench)
        try bench.scratch.edit(bench.dataFile) { bytes in
            for record in written[1...2] { bytes[Int(record.offset) + 30] ^= 1 }
            for offset in written[4].offset..<written[4].end { bytes[Int(offset)] = 0xff }
            bytes += [UInt8](repeating: 0, count: 64)
        }
        let file = try PosixDisk().open(bench.paths.data, .read)
        let data = try DataFile(volume: 1, opening: file)
        let length = try file.length()
        var found = [String]()
        var position = UInt64?.none
        while position != length {
            var cursor = RecordCursor(data, from: position, to: length)
            found += try cursor.batch(count: 2) { step -> String? in
                switch step {
                case .record(let record): "\(record.header.id)"
                case .damage(let damage):
                    switch damage.kind {
                    case .record(let record): "sealed \(record.verifiedFrame?.header.id ?? 0)"
                    case .gap:
                        "unknown before \(written.first { $0.offset == damage.range.upperBound }?.header.id ?? 0)"
                    case .torn: "torn"
                    case .zeros: "zeros"
                    }
                }
            }
            position = cursor.position
        }
        #expect(found == ["1", "sealed 2", "sealed 3", "4", "unknown before 6", "6", "zeros"])
    }

    @Test(arguments: [(200_000, 16, 4), (1_100_000, 8, 17)])
    func oneScanReadsEachWindowOnceAndFindsEveryFingerprint(size: Int, files: Int, reads: Int)
        throws
    {
        let bench = Bench()
        let volume = try bench.create()
        // The sizes differ, so that every length of the padding occurs.
        for key in 1...files {
            try volume.put(NeedleKey(key), Array(repeating: UInt8(key), count: size + key))
        }
        try volume.prepareFingerprints()
        let expected = try (1...files).map {
            try #require(try volume.summarizedEntry(NeedleKey($0))?.summary).fingerprint
        }
        volume.close()
        let disk = FaultyDisk()
        let file = try disk.open(bench.paths.data, .read)
        var cursor = RecordCursor(try DataFile(volume: 1, opening: file), to: try file.length())
        let before = disk.count(.read, bench.dataFile)
        var found: [UInt64] = []
        while case .record(let record) = try cursor.next() {
            if let summary = cursor.file(record)?.summary { found.append(summary.fingerprint) }
        }
        #expect(found == expected)
        #expect(disk.count(.read, bench.dataFile) - before == reads)
    }
}
