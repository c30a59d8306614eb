import Bytes
import Locks
import Model
import Platform
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

/// Flips each bit of a small volume in turn, which must cause no wrong answer and no deletion.
@Suite struct FlippedBitTests {
    /// Everything that a read tells of a file.
    private struct Answer: Equatable {
        let bytes: [UInt8]
        let texts: [String?]
        let times: [UInt64?]
        let flags: [Bool]

        init(_ needle: StoredNeedle) throws {
            bytes = try needle.allBytes()
            texts = [needle.nameText, needle.mimeText, needle.pairsText]
            times = [needle.lastModified, needle.ttl.seconds, needle.appendedAtNanoseconds]
            flags = [needle.isCompressed, needle.isChunkManifest]
        }
    }

    private static let keys = NeedleKey(1)...9
    private static let ttl = TimeToLive(minutes: 1440)

    private let clock = ManualClock()

    private func makeBench() -> Bench {
        let bench = Bench(clock: { [clock] in clock.now })
        bench.sync = .none
        return bench
    }

    /// Stores a record with each length of padding, an overwritten one and a deleted one.
    private func fill(_ volume: Volume, seed: UInt64) throws -> [NeedleKey: Answer] {
        try volume.put(1, [1])
        try volume.put(9, [9])
        try volume.drop(9)
        var answers: [NeedleKey: Answer] = [:]
        for key in NeedleKey(1)...8 {
            try volume.put(key, pattern(seed + key, 1 + Int((seed + key) % 8))) {
                $0.name = "n"
                $0.mime = "a/b"
            }
            answers[key] = try Answer(try #require(try volume.read(key, cookie: 0xc0ffee)))
        }
        return answers
    }

    /// Returns the keys whose reads fail, after checking that all others give what was stored.
    private func failures(in volume: Volume, _ stored: [NeedleKey: Answer], _ place: Comment)
        throws -> [NeedleKey]
    {
        try Self.keys.filter { key throws in
            var buffer = ByteBuffer()
            let isFast = volume.readRanges(key, cookie: 0xc0ffee, into: &buffer, headroom: 0) != nil
            let found: StoredNeedle?
            do {
                found = try volume.read(key, cookie: 0xc0ffee)
            } catch {
                #expect(!isFast, place)
                return true
            }
            #expect(try found.map(Answer.init) == stored[key], place)
            return false
        }
    }

    @Test(arguments: [TimeToLive.none, ttl]) func whileTheVolumeIsOpen(ttl: TimeToLive) throws {
        let bench = makeBench()
        let volume = try bench.create(ttl: ttl)
        defer { volume.close() }
        let stored = try fill(volume, seed: 1)
        let original = try bench.scratch.bytes(bench.dataFile)
        let file = try PosixDisk().open(bench.paths.data, .readWrite)
        for bit in 0..<Int(volume.info.size) * 8 {
            let flipped = [original[bit / 8] ^ 1 << (bit % 8)]
            try unsafe file.write(flipped.span.bytes, at: UInt64(bit / 8))
            #expect(try failures(in: volume, stored, "bit \(bit)").count <= 1)
            try unsafe file.write(original.span.bytes, at: 0)
        }
    }

    /// The superblock and the last record decide whether the index is used, so each bit of them is tried.
    @Test(arguments: [3, 7] as [UInt64]) func whileTheVolumeIsClosed(seed: UInt64) throws {
        let source = makeBench()
        let volume = try source.create(ttl: Self.ttl)
        let stored = try fill(volume, seed: seed)
        let last = Int(try #require(try volume.locate(8)).1.offset)
        volume.close()
        var random = SeededGenerator(seed: seed)
        let between = (0..<48).map { _ in Int.random(in: 64..<last * 8, using: &random) }
        for bit in Array(0..<64) + between + Array(last * 8..<Int(volume.info.size) * 8) {
            let bench = makeBench()
            try bench.scratch.copy(from: source.scratch.path)
            try bench.scratch.edit(bench.dataFile) { $0[bit / 8] ^= 1 << (bit % 8) }
            let opened = try bench.open().volume
            defer { opened.close() }
            let failed = try failures(in: opened, stored, "bit \(bit)")
            #expect(failed.count <= (bit < 64 ? 0 : 1), "bit \(bit)")
            #expect(
                opened.confirmedTTL == Self.ttl && opened.info.replication == .single, "bit \(bit)")
            guard bit % 7 == 0 else { continue }
            try opened.compact()
            try opened.commitCompaction()
            #expect(try failures(in: opened, stored, "bit \(bit)") == failed, "bit \(bit)")
        }
    }

    @Test(arguments: 16..<32) func withoutAnIndexAChangedTTLEndsNoVolume(bit: Int) throws {
        let bench = makeBench()
        let volume = try bench.create(ttl: Self.ttl)
        let stored = try fill(volume, seed: 1)
        volume.close()
        for isFlipped in [true, false] {
            bench.removeIndexes()
            try bench.scratch.edit(bench.dataFile) { $0[bit / 8] ^= 1 << (bit % 8) }
            // The second opening uses the index of the first.
            for _ in 0..<2 {
                let opened = try bench.open().volume
                defer { opened.close() }
                #expect(opened.confirmedTTL == (isFlipped ? .none : Self.ttl))
                #expect(try failures(in: opened, stored, "bit \(bit)").isEmpty)
            }
        }
    }

    @Test func aScrubAddsTheChecksThatAnIndexLacks() throws {
        let bench = makeBench()
        var volume = try bench.create()
        let stored = try fill(volume, seed: 1)
        try volume.checkpoint()
        let index = volume.state.withLock { $0.generation.index }
        let entries = try index.page(1...8, limit: 8, withSummaries: false)
        try index.commit(
            entries.map { ($0.key, IndexEntry(offset: $0.entry.offset, size: $0.entry.size)) },
            try index.checkpoint())
        #expect(try volume.locate(1)?.1.check == .unknown)
        var pass = ScrubPass(volume, pacer: Pacer(nil))
        while try !pass.advance(bytes: 1 << 20) {}
        volume.close()
        // The last byte of each record's last-modified time changes.
        try bench.scratch.edit(bench.dataFile) { bytes in
            for (_, entry) in entries { bytes[Int(entry.offset) + 15 + Int(entry.size)] ^= 0x11 }
        }
        volume = try bench.open().volume
        defer { volume.close() }
        #expect(try failures(in: volume, stored, "time") == Array(1...8))
        for key in NeedleKey(1)...8 { try volume.drop(key) }
    }
}
