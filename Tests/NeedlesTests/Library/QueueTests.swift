import Locks
import Log
import Model
import Platform
import Testing

@testable import Needles

/// The start of a scan reads few entries, however many keys were put or removed before.
@Suite final class QueueTests: Sendable {
    private let scratch = Scratch()
    private let store: VolumeStore
    private let volume: Volume

    init() throws {
        store = try VolumeStore(directory: scratch.path, sync: .none)
        volume = try store.openOrCreate(1)
    }

    deinit { store.close() }

    private func change(
        putting puts: some Sequence<NeedleKey> = [], removing removed: some Sequence<NeedleKey> = []
    ) async throws {
        var batch = Volume.Batch()
        for key in puts { batch.put([1], at: key) }
        for key in removed { batch.removeValue(at: key) }
        try await volume.commit(batch)
    }

    /// Returns the first key, and the number of entries that finding it has taken.
    private func first(from start: NeedleKey = 0) async throws -> (key: NeedleKey?, visited: Int) {
        var keys = volume.keys(in: start...).makeAsyncIterator()
        let key = try await keys.next()
        return (key, keys.cursor.visitedCount)
    }

    @Test(arguments: [false, true])
    func `removed keys are visited once`(isIndexed: Bool) async throws {
        let other: NeedleKey = 1 << 40
        for base in [0, other] { try await change(putting: base + 1...base + 2000) }
        if isIndexed { try volume.checkpoint() }
        #expect(try await first() == (1, IndexCursor.firstPageSize))
        for base in [0, other] { try await change(removing: base + 1...base + 1500) }
        for base in [0, other] { #expect(try await first(from: base).key == base + 1501) }
        for head: NeedleKey in 1501...1600 {
            for base in [0, other] {
                #expect(try await first(from: base) == (base + head, IndexCursor.firstPageSize))
                try await change(putting: [base + head + 500], removing: [base + head])
            }
            if isIndexed, head == 1550 { try volume.checkpoint() }
        }
    }

    @Test func `a key that returns is found, and the others stay skipped`() async throws {
        try await change(putting: 1...2000, removing: 1...2000)
        #expect(try await first() == (nil, 2000))
        #expect(try await first() == (nil, 0))
        try await volume.put([2], at: 700)
        #expect(try await first().key == 700)
        try await volume.removeValue(at: 700)
        #expect(try await first() == (nil, IndexCursor.firstPageSize))
        #expect(try await first() == (nil, 0))
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `scans agree with a model`(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        var model = Set<NeedleKey>()
        // The keys end at the largest one, where a range could overflow.
        func range() -> ClosedRange<NeedleKey> {
            let start = NeedleKey.max - .random(in: 0..<600, using: &random)
            return start...start + min(.random(in: 0..<200, using: &random), .max - start)
        }
        for step in 0..<100 {
            let puts = range().shuffled(using: &random).prefix(step % 3 == 0 ? 200 : 3)
            let removed = range()
            try await change(putting: puts, removing: removed)
            model = model.union(puts).subtracting(removed)
            if step % 23 == 22 { try volume.checkpoint() }
            if step == 60 { try await volume.vacuum() }
            for keys in [range(), 0...NeedleKey.max] {
                let found = try await volume.keys(in: keys).reduce(into: []) { $0.append($1) }
                try #require(found == model.filter(keys.contains).sorted(), "step \(step)")
            }
        }
    }

    @Test func `a put that meets a scan or a checkpoint is never skipped afterwards`() async throws
    {
        try await change(putting: 1...300, removing: 1...300)
        try await withThrowingTaskGroup { group in
            group.addTask { while !Task.isCancelled { _ = try? await self.first() } }
            for key in (1...300 as ClosedRange<NeedleKey>).reversed() {
                try await volume.put([1], at: key)
                if key % 50 == 0 { group.addTask { try self.volume.checkpoint() } }
                #expect(try await first().key == key)
                try await volume.removeValue(at: key)
            }
            group.cancelAll()
        }
    }

    @Test func `the widest runs are kept, and no run covers a key with a value`() {
        var runs = RemovedRuns()
        runs.note(0...1_000_000, count: 100)
        for key in stride(from: 3, to: 3000 as NeedleKey, by: 3) { runs.exclude(key) }
        #expect(runs.skipping(2998...NeedleKey.max) == 1_000_001...NeedleKey.max)
        let starts = (0..<2998 as Range<NeedleKey>).filter { runs.skipping($0...$0) == nil }
        #expect(starts.count < 2 * RemovedRuns.maximumCount)
        #expect(!starts.contains { $0 > 0 && $0.isMultiple(of: 3) })
    }

    @Test func `closing does not read the index, which handing over does`() async throws {
        let logged = Counter()
        for handsOver in [false, true] {
            let scratch = Scratch()
            let store = try VolumeStore(
                directory: scratch.path,
                logger: Logger(level: .notice) { line in
                    if line.contains("no .idx") { _ = logged.next() }
                })
            let volume = try store.openOrCreate(1)
            try await volume.put([1], at: 1)
            try volume.checkpoint()
            // This is how release 0.1 indexed an empty file.
            try volume.state.withLock { $0.generation }.index
                .commit([(key: NeedleKey(2), entry: IndexEntry(offset: 8, size: 0))], nil)
            if handsOver { #expect(store.handOver() == [1]) } else { store.close() }
            #expect(logged.count == (handsOver ? 1 : 0))
        }
    }
}
