import Bytes
import Model
import Platform
import Locks
import TestSupport
import Testing

@testable import Needles

/// What a server of SeaweedFS gets of a volume: its index in SeaweedFS's form, and what was
/// appended since a time.
@Suite struct HandoverTests {
    /// What SeaweedFS has in memory after it has read an index.
    struct Loaded: Equatable {
        var files: UInt64 = 0
        var deletes: UInt64 = 0
        var live: [NeedleKey: IndexEntry] = [:]
        var last: LegacyIndex.Row?
        var bytes: UInt64 = 0
    }

    /// Reads all rows as SeaweedFS does.
    static func load(_ volume: Volume, entriesPerPiece: Int = 7) throws -> Loaded {
        let scratch = Scratch()
        var rows = try LegacyIndexRows(volume, entriesPerPiece: entriesPerPiece)
        var bytes: [UInt8] = []
        while let piece = try rows.next() { bytes += piece }
        #expect(UInt64(bytes.count) == rows.length)
        #expect(!rows.isOutdated)
        try scratch.write("1.idx", bytes)
        let data = volume.state.withLock { $0.generation.data }
        let index = try #require(
            try LegacyIndex(
                opening: scratch.file("1.idx"), on: PosixDisk(), data: data, declared: nil))
        #expect(index.tornBytes == 0)
        var loaded = Loaded(bytes: rows.length)
        try index.forEachRow { (row) throws(NeedleError) in
            loaded.last = row
            let old = loaded.live.removeValue(forKey: row.key)
            if row.isDelete {
                loaded.deletes += 1
            } else {
                loaded.files += 1
                if old != nil { loaded.deletes += 1 }
                loaded.live[row.key] = IndexEntry(offset: row.offset, size: UInt32(row.size))
            }
        }
        return loaded
    }

    /// Compares what SeaweedFS would know with what is here.
    private func check(_ volume: Volume) throws -> Loaded {
        let loaded = try HandoverTests.load(volume)
        #expect(loaded.files == volume.info.fileCount)
        #expect(Set(loaded.live.keys) == Set(try volume.liveSet().keys))
        for (key, entry) in loaded.live { #expect(try volume.locate(key)?.1 == entry) }
        #expect((loaded.last?.offset ?? 0) == volume.state.withLock { $0.lastRecord })
        return loaded
    }

    @Test func theIndexOfTheOriginalFollowsEveryChange() throws {
        let seed = UInt64.random(in: .min ... .max)
        var random = SeededGenerator(seed: seed)
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        #expect(try HandoverTests.load(volume) == Loaded())
        var length: UInt64 = 0
        for step in 0..<400 {
            let key = NeedleKey.random(in: 1...60, using: &random)
            if try volume.isLive(key), Bool.random(using: &random) {
                try volume.drop(key)
            } else {
                let size = Int.random(in: 0...3, using: &random) * 100
                // never what is there already: that would change nothing
                try volume.put(key, pattern(UInt64(step), size)) {
                    $0.name = "\(step)"
                }
            }
            if step % 17 == 0 { try volume.checkpoint() }
            if step == 200 {
                try volume.compact()
                try volume.commitCompaction()
                length = 0
            }
            let loaded = try check(volume)
            #expect(loaded.deletes == volume.info.deleteCount)
            #expect(loaded.bytes > length || step == 200, "seed \(seed), step \(step)")
            length = loaded.bytes
        }
        volume.close()
        withExtendedLifetime(bench) {}
    }

    @Test(arguments: [
        ("06-deletes-overwrites", 17), ("10-zero-length", 17),
        ("11-compacted/vacuum-with-writes", 17), ("23-four-byte-index/zero-length", 16),
    ])
    func theOriginalGetsBackWhatItWrote(directory: String, width: UInt64) throws {
        let scratch = Scratch()
        try scratch.copy(from: "\(LegacyTests.root)/\(directory)")
        let file = try #require(scratch.names.first { $0.hasSuffix(".dat") })
        let name = try #require(VolumeName(baseName: String(file.dropLast(4))))
        let bench = Bench(scratch, volume: name)
        let volume = try bench.open().volume
        let loaded = try check(volume)
        #expect(loaded.bytes % width == 0 && loaded.files > 0)
        // one of these ends with a delete of what its compaction had left out
        #expect(loaded.deletes - volume.info.deleteCount <= 1)
        volume.close()
        withExtendedLifetime(bench) {}
    }

    @Test func whatOnlyTheIndexOfTheOriginalKnewIsCounted() throws {
        let bench = Bench()
        let first = try bench.create()
        for key in NeedleKey(1)...3 { try first.put(key, pattern(key, 50)) }
        first.close()
        bench.removeIndexes()
        // a delete without a record, and a needle whose record is lost
        var rows = ByteBuffer()
        LegacyIndex.append(.init(key: 2, offset: 0, size: -1), width: 17, to: &rows)
        LegacyIndex.append(.init(key: 9, offset: 8, size: 5), width: 17, to: &rows)
        try bench.scratch.write("1.idx", Array(rows.readableBytesView))
        let volume = try bench.open().volume
        #expect(volume.info.fileCount == 4 && volume.info.deleteCount == 1)
        let loaded = try HandoverTests.load(volume)
        #expect(Set(loaded.live.keys) == [1, 3, 9] && loaded.files == 4 && loaded.deletes == 1)
        volume.close()
        withExtendedLifetime(bench) {}
    }

    @Test func aDamagedIndexIsMendedAndNotSent() throws {
        let bench = Bench()
        let volume = try bench.create()
        for key in NeedleKey(1)...20 { try volume.put(key, pattern(key, 50)) }
        try volume.checkpoint()
        try volume.state.withLock { $0.generation }.index.corruptEntry(of: 5)
        let error = #expect(throws: NeedleError.self) { try HandoverTests.load(volume) }
        #expect(error?.description.contains("try again") == true)
        _ = try check(volume)
        volume.close()
        withExtendedLifetime(bench) {}
    }

    /// Keys of the records that come now, oldest first.
    private func keys(_ tail: inout VolumeTail) throws -> [NeedleKey] {
        var keys: [NeedleKey] = []
        while true {
            let batch = try tail.next()
            for record in batch.records {
                let bytes = try batch.data.read(
                    at: record.lowerBound, count: Int(record.upperBound - record.lowerBound))
                let header = try #require(RecordHeader(ByteBuffer(bytes: bytes), at: 0))
                #expect(Record.length(size: header.size, version: 3) == UInt64(bytes.count))
                keys.append(header.id)
            }
            if batch.isLast { return keys }
        }
    }

    @Test func whatIsAppendedIsFollowedAlsoPastACompaction() throws {
        let bench = Bench()
        let volume = try bench.create()
        for key in NeedleKey(10)...20 { try volume.put(key, pattern(key, 50)) }
        var all = VolumeTail(volume, since: 0)
        var tail = VolumeTail(volume, since: volume.lastAppend)
        #expect(try keys(&all) == Array(10...20))
        #expect(try keys(&tail) == [])
        try volume.put(5, pattern(5, 50))
        try volume.drop(12)
        #expect(try keys(&tail) == [5, 12])
        #expect(try keys(&tail) == [])
        // a compaction puts the next one between older ones
        try volume.put(15, pattern(1, 50))
        try volume.compact()
        try volume.commitCompaction()
        #expect(try keys(&tail) == [15])
        #expect(try keys(&tail) == [])
        try volume.put(1, pattern(1, 50))
        #expect(try keys(&tail) == [1])
        volume.close()
        #expect(throws: NeedleError.self) { try tail.next() }
        withExtendedLifetime(bench) {}
    }
}
