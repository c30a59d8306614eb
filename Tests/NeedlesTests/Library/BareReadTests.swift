import Bytes
import Locks
import Model
import Platform
import Testing

@testable import Needles

/// The blocking read and the lending scan give what the volume's ordinary read gives.
@Suite struct BareReadTests {
    private struct Stop: Error {}

    private func lent(_ volume: Volume, decompressing: Bool = false) async throws
        -> [NeedleKey: [UInt8]]
    {
        var values: [NeedleKey: [UInt8]] = [:]
        try await volume.forEachValue(decompressing: decompressing) { key, value in
            #expect(values.keys.allSatisfy { $0 < key })
            values[key] = unsafe value.withUnsafeBytes { unsafe Array($0) }
        }
        return values
    }

    @Test func `every kind of value is read`() async throws {
        let clock = ManualClock()
        let bench = Bench(clock: { clock.now })
        bench.sync = .none
        let volume = try bench.create()
        defer { volume.close() }
        var expected: [NeedleKey: [UInt8]] = [:]
        for (place, size) in (Array(0...24) + [5000, 65_526, 65_527, 300_000, 1_100_000])
            .enumerated()
        {
            let key = NeedleKey(place + 1)
            expected[key] = pattern(key, size)
            try await volume.put(pattern(key, size), at: key, cookie: 7)
        }
        let gzip = Array(Record.emptyFile)
        try await volume.put(
            gzip, at: 40, cookie: 7, metadata: .init(name: "a", isCompressed: true))
        try await volume.put([1], at: 41, cookie: 7, metadata: .init(timeToLive: .init(minutes: 1)))
        try await volume.removeValue(at: 5, cookie: 7)
        expected[5] = nil
        expected[40] = gzip
        expected[41] = [1]
        for _ in 0..<2 {
            #expect(try await lent(volume) == expected)
            for key: NeedleKey in 1...42 {
                #expect(try volume.blockingValue(at: key, cookie: 7) == expected[key])
                #expect(try volume.blockingValue(at: key, cookie: 8) == nil)
            }
            clock.advance(seconds: 62)
            expected[41] = nil
        }
        #expect(try volume.blockingValue(at: 40, cookie: 7, decompressing: true) == [])
        #expect(try await lent(volume, decompressing: true)[40] == [])
    }

    /// The eight sizes give each length of padding, and so of the metadata CRC.
    @Test(arguments: 3..<11, [false, true])
    func `no changed byte is judged more mildly`(size: Int, isReplicated: Bool) throws {
        let bench = Bench()
        let volume = try bench.create(
            replication: isReplicated ? ReplicaPlacement(parsing: "001") : .single)
        defer { volume.close() }
        try volume.put(1, pattern(1, size), cookie: 7) { $0.name = "name" }
        let (generation, entry) = try #require(try volume.locate(1))
        let data = generation.data
        let record = try data.file.bytes(
            at: entry.offset, count: Int(data.length(size: entry.size)))
        let reader = BareReader(volume: volume, decompressing: false)
        var decided = 0
        for place in record.indices {
            for bits: UInt8 in [0, 1, 0x10, 0xff] {
                var changed = record
                changed[place] ^= bits
                let buffer = ByteBuffer(bytes: changed)
                let bytes = buffer.readableBytesSpan
                let outcome = reader.verify(
                    (1, entry), 7, head: bytes.extracting(0..<20),
                    rest: bytes.extracting(20..<changed.count))
                var value: [UInt8]?
                switch outcome {
                case .found(let length): value = Array(changed[20..<20 + length])
                case .absent: break
                case .unread, .undecided: continue
                }
                let needle = try data.decode(buffer, 1, entry)
                let isReadable = try volume.isReadable(needle, 7, entry, in: data)
                #expect(try (isReadable ? needle.allBytes() : nil) == value)
                decided += 1
            }
        }
        let needsIndex = isReplicated && Record.padding(size: entry.size, version: 3) == 1
        #expect(needsIndex ? decided == 0 : decided >= record.count)
    }

    @Test(arguments: [100, 100_000, 1_100_000])
    func `damage ends a scan, and is listed`(size: Int) async throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        for key: NeedleKey in 1...3 { try await volume.put(pattern(key, size), at: key) }
        let offset = try #require(try volume.locate(2)).1.offset
        try bench.scratch.edit(bench.dataFile) { $0[Int(offset) + 50] ^= 1 }
        for _ in 0..<2 {
            var keys: [NeedleKey] = []
            await #expect(throws: NeedleError.self) {
                try await volume.forEachValue { key, _ in keys.append(key) }
            }
            #expect(keys == [1] && volume.damagedFileCount == 1)
            #expect(throws: NeedleError.self) { try volume.blockingValue(at: 2) }
            #expect(try volume.blockingValue(at: 3) == pattern(3, size))
        }
    }

    @Test func `a blocking read is one read, and a scan reads pages`() async throws {
        let disk = FaultyDisk()
        let bench = Bench(disk: disk)
        let volume = try bench.create()
        defer { volume.close() }
        var batch = Volume.Batch()
        for key: NeedleKey in 1...1000 { batch.put([UInt8(key % 251)], at: key) }
        try await volume.commit(batch)
        let reads = disk.count(.read, "1.dat")
        #expect(try volume.blockingValue(at: 9) == [9])
        #expect(disk.count(.read, "1.dat") == reads + 1)
        #expect(disk.cachedReads.withLock { $0.count } == 0)
        var keys: [NeedleKey] = []
        await #expect(throws: Stop.self) {
            try await volume.forEachValue(in: 11...) { key, _ in
                keys.append(key)
                if key == 900 { throw Stop() }
            }
        }
        #expect(keys == Array(11...900))
        #expect(disk.cachedReads.withLock { $0.count } == 3)
    }
}
