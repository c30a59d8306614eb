import Bytes
import Locks
import Model
import Platform
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

/// What a compaction or a rebase keeps when it is given a cutoff.
@Suite struct YoungGarbageTests {
    private let clock = ManualClock()
    private let bases = MemoryBases()

    private static var names: String {
        get throws { try #require(BucketName("photos")).namesCollection }
    }

    private var now: UInt64 { clock.now / 1_000_000_000 }

    private func makeBench(_ collection: String = "") -> Bench {
        let bench = Bench(
            volume: VolumeName(collection: collection, id: 7), clock: { [clock] in clock.now })
        bench.sync = .none
        bench.bases = bases.provider
        return bench
    }

    /// Stores the files 1 to 6, deletes 1, and after the returned cutoff deletes 2.
    private func fill(_ volume: Volume) throws -> UInt64 {
        for key in NeedleKey(1)...6 { try volume.put(key, pattern(key, 1000)) }
        try volume.drop(1)
        clock.advance(seconds: 100)
        defer { clock.advance(seconds: 100) }
        try volume.drop(2)
        return now - 50
    }

    private func undeletable(in volume: Volume) throws -> [NeedleKey] {
        try (1...6).filter { key in
            let last = try volume.lastVersion(key, cookie: 0xc0ffee)
            return try last?.isDeleted == true && last?.needle.allBytes() == pattern(key, 1000)
        }
    }

    private func compact(_ volume: Volume, after cutoff: UInt64?) throws {
        try volume.compact(keepingDeletesAfter: cutoff)
        try volume.commitCompaction()
    }

    @Test func theCutoffOfAClockThatWasAheadIsForgotten() throws {
        let bench = makeBench()
        let volume = try bench.create()
        defer { volume.close() }
        try compact(volume, after: fill(volume) + 29 * 86_400)
        #expect(volume.datedDeletes(by: nil).finalThrough == 0)
    }

    @Test func youngDeletesStayUntilTheyAreOld() throws {
        let bench = makeBench()
        var volume = try bench.create()
        let cutoff = try fill(volume)
        try volume.compact(keepingDeletesAfter: cutoff)
        try volume.drop(3)
        try volume.commitCompaction()
        #expect(try undeletable(in: volume) == [2, 3])
        let log = volume.datedDeletes(by: nil)
        #expect(log.groups.map(\.second) == [cutoff + 50, now] && log.finalThrough == cutoff)
        #expect(log.bytes == volume.info.deletedByteCount)
        volume.close()
        bench.removeIndexes()
        volume = try bench.open().volume
        defer { volume.close() }
        try compact(volume, after: cutoff + 50)
        #expect(try undeletable(in: volume) == [3])
        try compact(volume, after: nil)
        #expect(try undeletable(in: volume) == [] && volume.info.deletedByteCount == 0)
    }

    @Test func appendTimesInTheFutureKeepNoOldDelete() throws {
        let bench = makeBench()
        let volume = try bench.create()
        defer { withExtendedLifetime(bench) { volume.close() } }
        volume.state.withLock { $0.counts.lastAppend = clock.now + 400 * 86_400_000_000_000 }
        try compact(volume, after: try fill(volume))
        #expect(try undeletable(in: volume) == [2])
    }

    @Test(arguments: [false, true]) func aRebaseKeepsYoungDeletes(isInBase: Bool) throws {
        let bench = makeBench()
        var volume = try bench.createReplicated()
        let cutoff = try fill(volume)
        try compact(volume, after: cutoff)
        var request = RebaseRequest(to: try bases.encode(volume))
        request.undoCutoff = cutoff
        if !isInBase {
            try volume.put(2, pattern(9, 900))
            try volume.put(2, pattern(2, 1000)) { $0.name = "again" }
            try volume.drop(2)
        }
        try volume.prepareRebase(request).commit()
        #expect((volume.localSize - (try volume.table(of: 1)).length < 1000) == isInBase)
        volume.close()
        bench.removeIndexes()
        volume = try bench.open().volume
        defer { volume.close() }
        try volume.drop(3)
        try compact(volume, after: cutoff)
        #expect(try undeletable(in: volume) == [2, 3])
        request = RebaseRequest(to: nil)
        request.undoCutoff = cutoff + 50
        try volume.prepareRebase(request).commit()
        #expect(try undeletable(in: volume) == (isInBase ? [3] : [2, 3]))
    }

    /// Returns the history of a names volume: from when it is complete, and its changes.
    private func history(of volume: Volume) throws
        -> (beginning: UInt64, changes: [(key: NeedleKey, time: UInt64, bytes: ByteBuffer?)])
    {
        var log = VolumeLog(volume)
        var beginning = log.completeSince
        var changes: [(key: NeedleKey, time: UInt64, bytes: ByteBuffer?)] = []
        while let step = try log.read() {
            switch step.content {
            case .file(let key): changes.append((key, step.time, log.data(of: step)))
            case .delete(let key): changes.append((key, step.time, nil))
            case .mark(.complete): beginning = min(beginning, step.time)
            default: break
            }
        }
        return (beginning, changes)
    }

    private func names(in volume: Volume, at time: UInt64) throws -> [NeedleKey: ByteBuffer] {
        try history(of: volume).changes.filter { $0.time <= time }
            .reduce(into: [:]) { $0[$1.key] = $1.bytes }
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>) func namesKeepTheirHistoryFromTheCutoffOn(
        seed: UInt64
    )
        throws
    {
        var random = SeededGenerator(seed: seed)
        let bench = makeBench(try Self.names)
        let volume = try bench.create()
        defer { withExtendedLifetime(bench) { volume.close() } }
        try #require(volume.kind.keepsHistory)
        var states: [(time: UInt64, names: [NeedleKey: ByteBuffer])] = []
        func change() throws {
            clock.advance(seconds: 1)
            let key = NeedleKey.random(in: 1...8, using: &random)
            if Int.random(in: 0..<3, using: &random) == 0 {
                _ = try? volume.drop(key)
            } else {
                try volume.put(key, pattern(random.next(), 20))
            }
            let time = clock.now + 500_000_000
            states.append((time, try names(in: volume, at: time)))
        }
        for _ in 0..<4 {
            for _ in 0..<20 { try change() }
            let cutoff = now - 10
            try volume.compact(keepingDeletesAfter: cutoff)
            try change()
            try volume.commitCompaction()
            let (beginning, changes) = try history(of: volume)
            #expect(beginning / 1_000_000_000 <= cutoff && changes.count <= 8 + 11)
            for state in states where state.time >= beginning {
                #expect(try names(in: volume, at: state.time) == state.names)
            }
        }
    }

    @Test func aFlippedTimeInATombstoneOrInOldGarbageCostsNothing() throws {
        for collection in ["", try Self.names] {
            let bench = makeBench(collection)
            let volume = try bench.create()
            defer { volume.close() }
            let cutoff = try fill(volume)
            let tombstones = try records(bench).filter(\.isDelete)
            let flipped = try #require(collection.isEmpty ? tombstones.last : records(bench).first)
            let padding = Record.padding(size: flipped.header.size, version: 3)
            try bench.scratch.edit(bench.dataFile) { $0[Int(flipped.end) - padding - 2] ^= 1 }
            try compact(volume, after: cutoff)
            #expect(try undeletable(in: volume) == [2])
            guard !collection.isEmpty else { continue }
            #expect(try history(of: volume).beginning / 1_000_000_000 <= cutoff)
        }
    }

    @Test func damageEndsTheHistoryButKeepsYoungDeletes() throws {
        let bench = makeBench(try Self.names)
        let volume = try bench.create()
        defer { volume.close() }
        let cutoff = try fill(volume)
        try bench.scratch.edit(bench.dataFile) { for place in 8..<40 { $0[place] = 0xff } }
        try compact(volume, after: cutoff)
        #expect(try undeletable(in: volume) == [2])
        #expect(try history(of: volume).beginning / 1_000_000_000 > cutoff)
    }
}
