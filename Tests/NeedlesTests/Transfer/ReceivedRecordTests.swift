import Bytes
import Model
import Platform
import Testing

@testable import Needles

/// Records that come from another server's copy of a volume.
@Suite struct ReceivedRecordTests {
    /// The record with its bytes handed over in pieces.
    private func receive(
        _ bytes: [UInt8], for volume: Volume, piece: Int = .max, version: UInt32 = 3
    ) throws -> ReceivedRecord {
        var receiver = try RecordReceiver(
            header: Array(bytes.prefix(16)), version: version, for: volume)
        var rest = bytes.dropFirst(16)
        while !rest.isEmpty {
            try receiver.take(Array(rest.prefix(piece)))
            rest = rest.dropFirst(piece)
        }
        return try receiver.finish()
    }

    private func apply(_ records: [ReceivedRecord], to volume: Volume) throws {
        let done = Completion<Result<Void, NeedleError>>()
        volume.apply(records) { done.complete($0) }
        try done.wait().get()
    }

    /// Every record of a volume's file, as bytes.
    private func rawRecords(_ bench: Bench) throws -> [[UInt8]] {
        let bytes = try bench.scratch.bytes(bench.dataFile)
        return try records(bench).map { Array(bytes[Int($0.offset)..<Int($0.end)]) }
    }

    @Test(arguments: [1, 3, 1000, .max])
    func everyFieldArrives(piece: Int) throws {
        let source = Bench()
        let target = Bench()
        let volume = try source.create()
        try volume.put(1, pattern(1, 700)) {
            $0.name = "a name"
            $0.mime = "text/x"
            $0.lastModified = 1_700_000_000
            $0.pairs = "{\"a\":\"b\"}"
            $0.isCompressed = true
        }
        try volume.put(2, [])
        try volume.put(3, [3])
        try volume.put(3, pattern(3, 30)) { $0.isChunkManifest = true }
        try volume.drop(1)
        try volume.put(4, pattern(4, 9)) { $0.ttl = TimeToLive(stored: 5, 3) }
        let copy = try target.create()
        let received = try rawRecords(source).map { try receive($0, for: copy, piece: piece) }
        #expect(received.map(\.key) == [1, 2, 3, 3, 1, 4])
        try apply(Array(received.prefix(4)), to: copy)
        let first = try #require(try copy.read(1, cookie: 0xc0ffee))
        #expect(first.nameText == "a name" && first.mimeText == "text/x" && first.isCompressed)
        #expect(first.lastModified == 1_700_000_000 && first.pairsText == "{\"a\":\"b\"}")
        #expect(try copy.get(2) == [] && copy.read(3, cookie: 0xc0ffee)?.isChunkManifest == true)
        try apply(Array(received.dropFirst(4)), to: copy)
        #expect(try copy.liveSet() == volume.liveSet())
        #expect(copy.info.size == volume.info.size)
        // again: what is there is no change, and what is deleted stays deleted
        try apply([received[4]], to: copy)
        #expect(try copy.get(1) == nil && copy.info.size == volume.info.size)
        volume.close()
        copy.close()
    }

    @Test func largeDataIsNotKeptInMemory() throws {
        let source = Bench()
        let target = Bench()
        let volume = try source.create()
        let data = pattern(1, RecordReceiver.bytesInMemory + 4097)
        try volume.put(1, data) { $0.name = "large" }
        let copy = try target.create()
        let record = try receive(try rawRecords(source)[0], for: copy, piece: 1 << 20)
        guard case .write(let content) = record.change, case .spool = content.body else {
            Issue.record("not in a file")
            return
        }
        try apply([record], to: copy)
        #expect(try copy.get(1) == data)
        volume.close()
        copy.close()
    }

    @Test func whatTheOriginalLeavesOpenIsSaid() throws {
        let bench = Bench()
        let volume = try bench.create()
        // cookie, key, size 0, checksum, time, and zeros for padding
        let bytes =
            [0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 9] + [UInt8](repeating: 0, count: 12) + [1, 2]
            + [UInt8](repeating: 0, count: 6)
        let record = try receive(bytes.map { UInt8($0) }, for: volume)
        guard case .deleteOrEmpty = record.change else {
            Issue.record("\(record.change)")
            return
        }
        try apply([record], to: volume)
        #expect(try volume.isKnown(9) == false)
        try apply([record.emptied], to: volume)
        #expect(try volume.get(9, cookie: 7) == [])
        volume.close()
        withExtendedLifetime(bench) {}
    }

    @Test func damageIsRefusedWithTheNeedle() throws {
        let bench = Bench()
        let volume = try bench.create()
        try volume.put(0xabc, pattern(1, 100)) { $0.name = "n" }
        let whole = try rawRecords(bench)[0]
        func problem(_ bytes: [UInt8]) -> String? {
            #expect(throws: NeedleError.self) { try receive(bytes, for: volume) }?.description
        }
        for place in [16, 17, 20, 60, 119, 121, 128, 131] {
            var bytes = whole
            bytes[place] ^= 0x40
            #expect(problem(bytes)?.contains("volume 1: received needle abc is damaged") == true)
        }
        #expect(problem(Array(whole.prefix(100)))?.contains("found a part of it") == true)
        let long = whole + [UInt8](repeating: 0, count: Record.longestFields + 64)
        #expect(problem(long)?.contains("found a longer one") == true)
        #expect(problem([1, 2, 3])?.contains("found 3 bytes") == true)
        volume.close()
    }
}
