import Bytes
import Model
import Platform
import Synchronization
import Testing

@testable import DiskSupport
@testable import Needles

/// What a program writes into the padding of its records.
enum Padding: CaseIterable {
    case metaCRC, size, zeros, leftovers

    func apply(to bytes: inout [UInt8], _ records: [ScannedRecord]) {
        for record in records where self != .metaCRC {
            let count = Record.padding(size: record.header.size, version: 3)
            let word = self == .size ? UInt64(record.header.size) << 32 : self == .zeros ? 0 : .max
            for place in 0..<count {
                bytes[Int(record.end) - count + place] = UInt8(word >> (56 - 8 * place) & 255)
            }
        }
    }
}

/// The padding that another program gives an intact record does not make it a damaged one.
@Suite struct PaddingTests {
    private let bases = MemoryBases()
    private let bench = Bench(clock: { 1_700_000_000_123_456_789 })

    /// Opens a volume with 40 files, of which the last 10 have been overwritten.
    private func open(_ padding: Padding) throws -> Volume {
        bench.sync = .none
        bench.bases = bases.provider
        let volume = try bench.create()
        for (number, key) in (Array(1...40) + Array(31...40) as [NeedleKey]).enumerated() {
            try volume.put(key, pattern(key, 2000 + number))
        }
        volume.close()
        let all = try records(bench)
        try bench.scratch.edit("1.dat") { padding.apply(to: &$0, all) }
        bench.removeIndexes()
        return try bench.open().volume
    }

    @Test(arguments: Padding.allCases) func filesMoveIntoTheBase(_ padding: Padding) throws {
        let volume = try open(padding)
        defer { volume.close() }
        let files = try volume.liveSet()
        let size = volume.info.size
        try volume.rebase(to: bases.encode(volume))
        #expect(try volume.liveSet() == files)
        #expect(volume.localSize < size / 10)
    }

    @Test(arguments: Padding.allCases) func aCopyHasNoGap(_ padding: Padding) throws {
        let volume = try open(padding)
        let scratch = Scratch()
        let store = try IncomingTests.store([scratch])
        defer { withExtendedLifetime(scratch) { _ = (volume.close(), store.close()) } }
        let incoming = try IncomingTests.copy(volume, to: store)
        var index = try volume.legacyIndex()
        var rows = [UInt8]()
        while let piece = try index.next() { rows += piece }
        try incoming.writeIndex(rows, at: 0)
        let copy = try incoming.finish(info: nil)
        #expect(copy.lostBytes == 0 && !copy.isReadOnly)
        #expect(try copy.liveSet() == volume.liveSet())
    }

    @Test func aTableOfTheOriginalRulesIsRepairedAndThenVacuumed() throws {
        var volume = try open(.zeros)
        defer { volume.close() }
        try volume.compactAndCommit()
        let files = try volume.liveSet()
        let size = volume.info.size
        let encoding = try bases.encode(volume)
        let table = try TableScan.run(
            BaseReader(encoding, of: 1, source: bases.provider(bench.name, encoding)),
            SuperBlock(replication: .single, ttl: .none), paths: bench.paths, on: PosixDisk(),
            rules: .strictPadding
        ) { _ in }
        let spool = try volume.makeSpool()
        let head = table.header.bytes
        try spool.file.write(head.readableBytesSpan, at: 0)
        try table.copy(to: spool.file)
        var request = RebaseRequest(to: encoding)
        request.table = try ReceivedTable(spool, for: volume)
        try volume.prepareRebase(request).commit()
        #expect(volume.localSize > size / 2 && volume.info.deletedByteCount == 0)

        let intact = try bench.scratch.bytes("1.dat")
        try bench.scratch.edit("1.dat") { $0[Int(table.header.pages.lowerBound)] ^= 1 }
        try volume.verifyRecords()
        #expect(try bench.scratch.bytes("1.dat") == intact)

        volume.close()
        volume = try bench.open().volume
        #expect(volume.info.garbageRatio > 0.3)
        try volume.rebase(to: nil)
        try volume.rebase(to: bases.encode(volume))
        #expect(try volume.liveSet() == files && volume.localSize < size / 10)
    }
}
