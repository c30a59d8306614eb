import Model
import Platform
import Locks
import Testing

@testable import Needles

/// What a copy lacks that was up to date at a time.
@Suite struct SinceTests {
    @Test func aCopyGrowsByWhatItLacks() throws {
        let seed = UInt64.random(in: .min ... .max)
        var random = SeededGenerator(seed: seed)
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        var copy: [UInt8] = []
        var revision: UInt16 = 0
        for step in 0..<120 {
            for _ in 0..<Int.random(in: 0...5, using: &random) {
                let key = NeedleKey.random(in: 1...40, using: &random)
                if try volume.isLive(key), Bool.random(using: &random) {
                    try volume.drop(key)
                } else {
                    try volume.put(key, pattern(UInt64(step), Int(key) * 3)) { $0.name = "\(step)" }
                }
            }
            if step % 7 == 0 { try volume.checkpoint() }
            if step % 40 == 39 {
                try volume.compact()
                try volume.commitCompaction()
            }
            if volume.info.compactRevision != revision {
                // A client with a copy starts again.
                revision = volume.info.compactRevision
                copy = []
            }
            let since = copy.isEmpty ? 0 : try lastTime(copy, volume)
            let (data, range) = try volume.missing(since: since)
            if copy.isEmpty { copy = try data.read(at: 0, count: 8) }
            #expect(range.lowerBound == UInt64(copy.count), "seed \(seed), step \(step)")
            copy += try data.read(at: range.lowerBound, count: range.count)
            #expect(try copy == data.read(at: 0, count: Int(volume.info.size)))
        }
        #expect(try volume.missing(since: .max).range.isEmpty)
        volume.close()
        #expect(throws: NeedleError.self) { try volume.missing(since: 0) }
        withExtendedLifetime(bench) {}
    }

    /// When the last record of a copy was appended.
    private func lastTime(_ copy: [UInt8], _ volume: Volume) throws -> UInt64 {
        let data = volume.state.withLock { $0.generation.data }
        var scanner = RecordScanner(data, from: 8, to: UInt64(copy.count))
        var last: UInt64 = 0
        while case .record(let record) = try scanner.next() { last = record.appendedAt }
        return last
    }

    @Test func theRecordIsFoundAmongMany() throws {
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        var ends: [(time: UInt64, end: UInt64)] = []
        for key in NeedleKey(1)...3000 {
            try volume.put(key, [UInt8(key & 255)])
            ends.append((volume.lastAppend, volume.info.size))
        }
        try volume.checkpoint()
        let (generation, end) = volume.state.withLock { ($0.generation, $0.end) }
        for (time, place) in ends where place % 5 == 0 {
            #expect(try volume.end(ofRecordAppendedAt: time, in: generation, upTo: end) == place)
            #expect(try volume.end(ofRecordAppendedAt: time + 1, in: generation, upTo: end) == nil)
        }
        volume.close()
        withExtendedLifetime(bench) {}
    }
}
