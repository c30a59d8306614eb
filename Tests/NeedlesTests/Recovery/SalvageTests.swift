import Bytes
import Model
import Locks
import Testing

@testable import Needles

/// An earlier index supplies the entries of lost records, but must not undo later deletes.
@Suite struct SalvageTests {
    enum Source: CaseIterable { case index, legacyIndex, indexRepair }
    /// What the intact part of the data file says about the key before the lost record.
    enum History: CaseIterable { case nothing, written, deleted }

    @Test(arguments: Source.allCases, History.allCases)
    func aDeleteAfterALostRecordHolds(source: Source, history: History) throws {
        let bench = Bench()
        var volume = try bench.create()
        try volume.put(4, pattern(4, 100))
        try volume.put(5, pattern(5, 100))
        for key in NeedleKey(1)...2 where history != .nothing {
            try volume.put(key, pattern(key, 50))
            if history == .deleted { try volume.drop(key) }
        }
        let start = Int(volume.snapshot.length)
        for key in NeedleKey(1)...2 { try volume.put(key, pattern(key, 700)) }
        let lost = start..<Int(volume.snapshot.length)
        try volume.checkpoint()
        let rows = try legacyRows(volume)
        try volume.put(3, pattern(3, 100))
        try volume.drop(1)
        try bench.scratch.edit(bench.dataFile) { bytes in for place in lost { bytes[place] = 0 } }

        if source == .indexRepair { try volume.repairIndex("a test") }
        volume.abandonWithoutClosing()
        if source == .legacyIndex {
            bench.removeIndexes()
            try bench.scratch.write("1.idx", rows)
        }
        volume = try bench.open().volume
        defer { volume.close() }
        #expect(try volume.get(1) == nil)
        #expect(volume.readsAsDamaged(2))
        #expect(try volume.get(3) == pattern(3, 100))
        #expect(volume.state.withLock { $0.counts.files - $0.counts.deletes } == 4)
        #expect(try UInt64(legacyRows(volume).count) == volume.legacyIndex().length)
    }

    @Test(arguments: [16, 17], [1...30, 2...272, 1...272])
    func aLegacyIndexNamesTheLostFiles(width: Int, lost: ClosedRange<NeedleKey>) throws {
        let bench = Bench()
        bench.sync = .none
        var volume = try bench.create()
        // With this many entries, the length of the `.idx` fits both widths.
        for key in NeedleKey(1)...272 { try volume.put(key, pattern(key, 100)) }
        volume.close()
        let all = try records(bench)
        var rows = ByteBuffer()
        for record in all {
            let row = LegacyIndex.Row(
                key: record.header.id, offset: record.offset, size: Int32(record.header.size))
            LegacyIndex.append(row, width: width, to: &rows)
        }
        try bench.scratch.write("1.idx", Array(rows.readableBytesView))
        try bench.scratch.edit(bench.dataFile) { bytes in
            for record in all where lost.contains(record.header.id) {
                for place in record.offset..<record.end { bytes[Int(place)] = 0 }
            }
        }
        bench.removeIndexes()

        volume = try bench.open().volume
        defer { volume.close() }
        #expect((1...272).filter(volume.readsAsDamaged) == Array(lost))
        #expect(volume.state.withLock { [$0.counts.files, $0.counts.maxKey] } == [272, 272])
    }

    private func legacyRows(_ volume: Volume) throws -> [UInt8] {
        var index = try volume.legacyIndex()
        var rows = [UInt8]()
        while let piece = try index.next() { rows += piece }
        return rows
    }
}
