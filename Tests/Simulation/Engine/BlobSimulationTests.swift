import Locks
import Model
import Platform
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

/// Power cuts, lost indexes and flipped bits under a blob store.
@Suite struct BlobSimulationTests {
    @Test func seedsHold() throws {
        let first = SimulationTests.number("SIMULATION_SEED") ?? 1
        let count = SimulationTests.number("SIMULATION_COUNT") ?? 100
        var events: Set<String> = []
        for seed in first..<first + count {
            let world = try BlobWorld(seed: seed)
            #expect(throws: Never.self, "seed \(seed)") { try world.run() }
            events.formUnion(world.events)
        }
        print("blob simulation: \(count) seeds from \(first): \(events.sorted())")
        if count >= 100 { #expect(events.count == 12) }
    }

    @Test(arguments: [2, 3] as [UInt64]) func aCutAtEveryStepLeavesWholeBatches(seed: UInt64) throws
    {
        var step = 1
        while try BlobWorld(seed: seed).run(firstCut: step) { step += 1 }
        #expect(step > 40)
    }

    @Test(arguments: BlobWorld.Plant.allCases) func plantsAreCaught(_ plant: BlobWorld.Plant) throws
    {
        #expect(throws: (any Error).self) {
            for seed: UInt64 in 1...100 { try BlobWorld(seed: seed, plant: plant).run() }
        }
    }

    private static let stored: BlobBench.Contents = [[1]: [5, 6], [2]: [], [3]: [7]]

    /// Returns a closed store with the values `stored`, after an overwrite and a removal.
    private func smallStore(isCompacted: Bool = false) throws -> BlobBench {
        let bench = try BlobBench()
        bench.hasSyncedRanges = false
        let blobs = try bench.start()
        for changes: BlobBench.Contents in [[[1]: [9], [4]: [9]], Self.stored] {
            var batch = BlobStore.Batch()
            batch.remove([4] as [UInt8])
            for key in changes.keys.sorted(by: { $0[0] < $1[0] }) {
                batch.put(changes[key] ?? [], forKey: key)
            }
            blobs.write([batch])
        }
        if isCompacted { try blobs.compact() }
        bench.close()
        return bench
    }

    /// Returns the number of reads that have failed, and expects the others to be right.
    private func errors(in blobs: BlobVolume, _ comment: Comment) -> Int {
        var results = (1...5).map { (key: UInt8) in
            Result { try blobs.value([key]) == Self.stored[[key]] }
        }
        results.append(Result { try blobs.scannedKeys() == [[1], [2], [3]] })
        for case .success(let isRight) in results { #expect(isRight, comment) }
        return results.count { (try? $0.get()) == nil }
    }

    @Test(arguments: [("none", false), (".by-name", true), (".", false), (".", true)])
    func aFlippedBitGivesAnErrorOrTheValue(lost: String, isCompacted: Bool) throws {
        let length =
            try smallStore(isCompacted: isCompacted).disk.content("/disk/blobstore.dat")?.count ?? 0
        var failed = 0
        for offset in 8..<length {
            let bench = try smallStore(isCompacted: isCompacted)
            let byte =
                (bench.disk.content(bench.paths.data)?[offset] ?? 0) ^ (1 << UInt8(offset % 7))
            bench.disk.state.withLock { $0.names[bench.paths.data] }?.write(
                [byte], at: UInt64(offset))
            try bench.removeIndexes(lost)
            let blobs = try bench.start()
            failed += errors(in: blobs, "offset \(offset)")
            guard offset.isMultiple(of: 5) else { continue }
            // A compaction and a copy carry the damage along.
            if (try? blobs.compact()) != nil {
                _ = errors(in: blobs, "offset \(offset), compacted")
            }
            bench.close()
            try bench.removeIndexes()
            _ = errors(in: try bench.start(), "offset \(offset), rebuilt")
        }
        #expect(failed > 100)
    }

    @Test func aDamagedTableIsRebuilt() throws {
        for key: UInt8 in 1...3 {
            let bench = try smallStore()
            let blobs = try bench.start()
            let path = bench.paths.orderedIndex
            let bytes = try #require(Files.read(path))
            // LMDB stores the length of a key just before it.
            let place = try #require(bytes.ranges(of: [2, 0, 0, key]).last).upperBound - 1
            let flipped = [key ^ 0x40]
            try unsafe PosixDisk().open(path, .readWrite).write(
                flipped.span.bytes, at: UInt64(place))
            let damaged = try blobs.keys.view().index
            #expect(errors(in: blobs, "key \(key)") == 0)
            #expect(try blobs.keys.view().index !== damaged)
        }
    }

    @Test(arguments: [false, true]) func aCopyThatHasLostItsEndGivesErrors(isZeroed: Bool) throws {
        let original = try smallStore()
        try original.start().copy(to: "/copy")
        let whole = original.disk.content("/copy/blobstore.dat") ?? []
        for length in stride(from: 8, through: whole.count, by: 4) {
            let bench = try BlobBench()
            let bytes =
                whole[..<length] + repeatElement(0, count: isZeroed ? whole.count - length : 0)
            bench.disk.state.withLock { $0.names[bench.paths.data] = Inode(durable: Array(bytes)) }
            let failed = errors(in: try bench.start(), "\(length) bytes")
            #expect(length > whole.count - 32 || failed > 0, "\(length) bytes")
            #expect(length < whole.count || failed == 0)
        }
    }

    @Test func anUnfinishedCopyIsNoEmptyStore() throws {
        let original = try smallStore()
        let blobs = try original.start()
        original.disk.cut(after: 3)
        #expect(throws: NeedleError.self) { try blobs.copy(to: "/copy") }
        original.disk.revive()
        let copy = try BlobBench()
        copy.disk = original.disk
        copy.disk.call("/disk", "/original")
        copy.disk.call("/copy", "/disk")
        #expect(throws: NeedleError.self) { try copy.start() }
    }

    @Test func aDamagedPageIsFoundAlthoughTheFileSeemsUnchanged() throws {
        let bench = try smallStore()
        let blobs = try bench.start()
        let stored = try #require(try blobs.keys.view().index.stored)
        KeyIndexFile(volume: blobs.volume).write(stored, isChanging: true)
        bench.kill()
        // A leaf with three rows says at byte 12 where their pointers end, and this drops the last.
        let path = bench.paths.orderedIndex
        let bytes = try #require(Files.read(path))
        let page = try #require(
            stride(from: 8192, to: bytes.count, by: 4096).first { bytes[$0 + 12] == 22 })
        let shorter: [UInt8] = [20]
        try unsafe PosixDisk().open(path, .readWrite).write(
            shorter.span.bytes, at: UInt64(page + 12))
        #expect(errors(in: try bench.start(), "a shorter page") == 0)
    }

    @Test func aLossCanBeAccepted() throws {
        let bench = try smallStore()
        // The zeros take the removals and the first put of the second commit.
        let content = bench.disk.content(bench.paths.data) ?? []
        let mark =
            try #require(content.firstRange(of: [0x80, 0, 0, 0, 0, 0, 0x3f, 0xff])).lowerBound - 4
        bench.disk.state.withLock { $0.names[bench.paths.data] }?.write(
            .init(repeating: 0, count: 100), at: UInt64(mark + 32))
        try bench.removeIndexes()
        for _ in 0..<2 {
            let blobs = try bench.start()
            #expect(errors(in: blobs, "before") == 4)
            #expect(throws: NeedleError.self) { try blobs.compact() }
            bench.close()
        }
        let blobs = try bench.start()
        try blobs.acceptLoss()
        let keys = try blobs.scannedKeys()
        #expect(try keys.contains([3]) && blobs.value([5]) == nil)
        bench.close()
        try bench.removeIndexes(".by-name")
        #expect(try bench.start().scannedKeys() == keys)
    }

    @Test func anExpiredValueIsAbsentAndLeavesNoRow() throws {
        let bench = try smallStore()
        let blobs = try bench.start()
        var batch = BlobStore.Batch()
        batch.put([8], forKey: [5] as [UInt8], metadata: .init(timeToLive: .init(minutes: 1)))
        batch.require([5] as [UInt8], .absent)
        for _ in 0..<2 {
            #expect(
                blobs.write([batch, batch]) == [.success(0), .failure(.conditionFailed(key: [5]))])
            #expect(try blobs.value([5]) == [8])
            bench.clock.change { $0 += 86_400_000_000_000 }
            #expect(errors(in: blobs, "expired") == 0)
        }
        try blobs.compact()
        #expect(try blobs.keys.lastKnownRow([5], in: blobs.keys.view()) == nil)
    }

    @Test func aRestartAfterAKillWritesNoKeys() throws {
        let bench = try smallStore()
        var batch = BlobStore.Batch()
        batch.remove([1] as [UInt8])
        try bench.start().write([batch])
        let before = FileStamp(of: bench.paths.orderedIndex)
        #expect(try bench.start().scannedKeys() == [[2], [3]])
        #expect(FileStamp(of: bench.paths.orderedIndex) == before)
    }
}
