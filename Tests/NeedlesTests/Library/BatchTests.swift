import Glibc
import Locks
import Model
import Testing

@testable import Needles

@Suite final class BatchTests {
    private let disk = FaultyDisk()
    private let bench: Bench
    private let volume: Volume

    init() throws {
        bench = Bench(disk: disk)
        volume = try bench.create()
    }

    deinit { volume.close() }

    private func error(of batch: Volume.Batch) async -> NeedleError? {
        do {
            try await volume.commit(batch)
            return nil
        } catch {
            return error
        }
    }

    @Test func `a batch beyond the queue's limits is applied in order with one sync`() async throws
    {
        try await volume.put([1], at: 1)
        var batch = Volume.Batch()
        let last = NeedleKey(OperationQueue.maximumCount + 10)
        for key in 2...last { batch.put([UInt8(key % 251)], at: key) }
        batch.put(pattern(2, 5 << 20), at: 2, metadata: .init(name: "large"))
        batch.removeValue(at: 1)
        batch.removeValue(at: 3)
        batch.removeValue(at: last + 1)
        batch.removeValue(at: 4)
        batch.put("again".utf8, at: 4)
        let syncs = disk.count(.sync, "1.dat")
        try await volume.commit(batch)
        #expect(disk.count(.sync, "1.dat") == syncs + 1)
        #expect(try await volume.keys(in: ...5).reduce(into: []) { $0.append($1) } == [2, 4, 5])
        #expect(try await volume.value(at: 2) == pattern(2, 5 << 20))
        #expect(try await volume.metadata(at: 2)?.name == "large")
        #expect(try await volume.value(at: 4) == Array("again".utf8))
        #expect(try await volume.value(at: last) == [UInt8(last % 251)])
    }

    /// The batch of a replicated volume stages each put as an operation.
    @Test(arguments: [false, true], [false, true])
    func `small puts store the same bytes as single ones`(isShuffled: Bool, isReplicated: Bool)
        async throws
    {
        var keys = Array(1...80 as ClosedRange<NeedleKey>)
        if isShuffled { keys.shuffle() }
        keys += [40, 90, 1, 80]
        var files: [[UInt8]] = []
        var counts: [Counts] = []
        for isBatched in [false, true] {
            let bench = Bench(clock: { 1_700_000_000_000_000_000 })
            bench.sync = .none
            let volume = try bench.create(
                replication: isReplicated ? ReplicaPlacement(parsing: "001") : .single)
            var batch = Volume.Batch()
            for (size, key) in keys.enumerated() {
                let value = pattern(key, size == 50 ? SmallPuts.valueLimit : size)
                batch.put(value, at: key, cookie: 7)
                if !isBatched { try await volume.put(value, at: key, cookie: 7) }
            }
            #expect(batch.count == keys.count)
            if isBatched { try await volume.commit(batch) }
            #expect(
                try volume.liveSet().count == 81 && volume.get(80, cookie: 7) == pattern(80, 83))
            counts.append(volume.state.withLock { $0.counts })
            volume.close()
            files.append(try bench.scratch.bytes(bench.dataFile))
        }
        #expect(files[0] == files[1] && counts[0] == counts[1])
    }

    @Test func `small puts share an operation, and are published in order`() async throws {
        var batch = Volume.Batch()
        for key: NeedleKey in 1...500 { batch.put([1], at: key) }
        #expect(ChangeGroup(batch.steps) { _ in }.makeOperations(bypass: nil).count == 1)
        try await volume.commit(batch)
        #expect(volume.state.withLock { $0.recent.entries.map(\.key) } == Array(1...500))
    }

    @Test func `a read-only volume takes no small put`() async throws {
        var batch = Volume.Batch()
        batch.put([1], at: 1)
        for canDelete in [false, true] {
            volume.setReadOnly("frozen", canDelete: canDelete)
            #expect(await error(of: batch) == .readOnly(1, reason: "frozen"))
        }
        #expect(try volume.liveSet() == [:])
    }

    @Test func `a refused change stops the later ones`() async throws {
        try await volume.put([1], at: 1, cookie: 7)
        var batch = Volume.Batch()
        batch.put([2], at: 2)
        batch.put([9], at: 1)
        batch.put([3], at: 3)
        batch.removeValue(at: 1, cookie: 7)
        #expect(await error(of: batch) == .cookieMismatch(1, 1, 0))
        #expect(try volume.liveSet() == [1: [1], 2: [2]])
    }

    @Test func `a batch that cannot be stored writes nothing`() async throws {
        var batch = Volume.Batch()
        #expect(await error(of: batch) == nil)
        batch.put([1], at: 1)
        var tooLarge = batch
        batch.put([], at: 2, metadata: .init(name: "a"))
        #expect(
            await error(of: batch)
                == .invalid("key 2 of the batch: an empty value cannot have metadata"))
        tooLarge.put(repeatElement(0, count: 1 << 33), at: 2)
        #expect(await error(of: tooLarge)?.description.hasSuffix("bytes: split it") == true)
        #expect(try volume.liveSet() == [:])
    }

    @Test func `a full disk undoes the pieces that were written, and keeps errno`() async throws {
        try await volume.put([1], at: 1)
        let length = try bench.scratch.bytes("1.dat").count
        var batch = Volume.Batch()
        batch.removeValue(at: 1)
        for key: NeedleKey in 2...600 { batch.put(repeatElement(5, count: 4000), at: key) }
        disk.fail(.write, ".dat", number: 2, code: ENOSPC)
        #expect(await error(of: batch)?.errorNumber == ENOSPC)
        #expect(try volume.liveSet() == [1: [1]])
        #expect(try bench.scratch.bytes("1.dat").count == length)
        #expect(await error(of: batch) == nil)
    }

    @Test func `a failed sync fails the batch and every later sync`() async throws {
        var batch = Volume.Batch()
        batch.put([1], at: 1)
        disk.fail(.sync, ".dat", code: EIO)
        #expect(await error(of: batch)?.errorNumber == EIO)
        #expect(try await !volume.contains(1))
        let later = await #expect(throws: NeedleError.self) { try await self.volume.sync() }
        #expect(later?.errorNumber == EIO)
    }

    @Test func `a closing volume takes no batch`() async throws {
        var batch = Volume.Batch()
        batch.put([1], at: 1)
        volume.finish()
        #expect(await error(of: batch) == .closed(1))
    }
}
