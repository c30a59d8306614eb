import Glibc
import Locks
import Model
import Platform
import Testing

@testable import LMDB
@testable import Needles

@Suite final class EmbeddingTests: Sendable {
    private let scratch = Scratch()
    private let disk = FaultyDisk()
    private let store: VolumeStore
    private let volume: Volume

    init() async throws {
        var configuration = StoreConfiguration(directories: [
            .init(path: scratch.path, maxVolumes: 4)
        ])
        configuration.disk = disk
        configuration.sync = .none
        // A periodic checkpoint would add to the syncs and reads that the tests count.
        configuration.checkpointSeconds = 86_400
        store = try await VolumeStore.open(configuration)
        volume = try await store.openVolume(1)
    }

    deinit { store.close() }

    private func stream(_ bytes: [UInt8], by length: Int) -> AsyncStream<ArraySlice<UInt8>> {
        AsyncStream { source in
            for start in stride(from: 0, to: bytes.count, by: length) {
                source.yield(bytes[start...].prefix(length))
            }
            source.finish()
        }
    }

    private func bytesRead(by body: () async throws -> Void) async throws -> Int {
        func total() -> Int {
            disk.bytesRead.withLock { $0 } + disk.cachedReads.withLock { $0.bytes }
        }
        let before = total()
        try await body()
        return total() - before
    }

    private var readCount: Int {
        disk.count(.read, "1.dat") + disk.cachedReads.withLock { $0.count }
    }

    /// Flips a byte of a value's data.
    private func damage(_ key: NeedleKey, at place: Int) throws {
        let offset = Int(try #require(try volume.locate(key)).1.offset) + LargeRecord.headLength
        try scratch.edit("1.dat") { $0[offset + place] ^= 1 }
    }

    @Test func `a volume is opened only with its own collection`() async throws {
        let photos = try await store.openVolume(2, collection: "photos")
        for (id, collection) in [(1, "photos"), (2, ""), (2, "thumbnails"), (2, "Photos")] {
            await #expect(throws: NeedleError.self) {
                try await self.store.openVolume(VolumeID(id), collection: collection)
            }
        }
        #expect(try await store.openVolume(2, collection: "photos") === photos)
    }

    @Test func `sync reaches the disk once, and shutdown frees the directory`() async throws {
        try await volume.put("abc".utf8, at: 1)
        let syncs = disk.count(.sync, "1.dat")
        for _ in 0..<2 { try await volume.sync() }
        #expect(disk.count(.sync, "1.dat") == syncs + 1)
        await #expect(throws: NeedleError.self) {
            try await VolumeStore.open(directory: self.scratch.path)
        }
        await store.shutdown()
        await #expect(throws: NeedleError.closed(1)) { try await self.volume.sync() }
        let again = try await VolumeStore.open(directory: scratch.path)
        #expect(try await again.openVolume(1).value(at: 1) == [97, 98, 99])
        await again.shutdown()
    }

    @Test func `conditions see the current value`() async throws {
        let refusal = NeedleError.conditionFailed(1, 1)
        let large = pattern(1, 100_000)
        await #expect(throws: refusal) { try await self.volume.put([1], at: 1, if: .present) }
        try await volume.put(large, at: 1, if: .absent)
        await #expect(throws: refusal) { try await self.volume.put([2], at: 1, if: .absent) }
        await #expect(throws: refusal) {
            try await self.volume.put([2], at: 1, if: .equal(to: pattern(2, 100_000)))
        }
        try await volume.put([], at: 1, if: .equal(to: large))
        try await volume.put([3], at: 1, if: .equal(to: []))
        try await volume.removeValue(at: 1)
        try await volume.put([4], at: 1, if: .absent)
        #expect(try await volume.value(at: 1) == [4])
    }

    @Test func `concurrent conditional puts lose no update`() async throws {
        try await volume.put([0], at: 1)
        try await withThrowingTaskGroup(of: Void.self) { [volume] group in
            for _ in 0..<8 {
                group.addTask {
                    var done = 0
                    while done < 25, let old = try await volume.value(at: 1) {
                        do {
                            try await volume.put([old[0] + 1], at: 1, if: .equal(to: old))
                            done += 1
                        } catch NeedleError.conditionFailed {}
                    }
                }
            }
            try await group.waitForAll()
        }
        #expect(try await volume.value(at: 1) == [200])
    }

    @Test(arguments: [0, 1, 65_536, 70_000, 1 << 20, 3 << 20 + 5])
    func `streams, ranges and sizes agree`(size: Int) async throws {
        let bytes = pattern(1, size)
        try await volume.put(contentsOf: stream(bytes, by: 300_001), at: 1, cookie: 9)
        #expect(try await volume.size(at: 1, cookie: 9) == size)
        #expect(try await !volume.contains(1))
        #expect(try await volume.value(at: 1) == nil)
        #expect(try await volume.value(at: 1, cookie: 9) == bytes)
        for range in [0..<0, -5..<3, size / 2..<size / 2 + 40_000, size..<Int.max] {
            let expected = Array(bytes[range.clamped(to: bytes.indices)])
            #expect(try await volume.value(at: 1, cookie: 9, range: range) == expected)
        }
        let reader = try #require(try await volume.reader(at: 1, cookie: 9))
        try await volume.removeValue(at: 1, cookie: 9)
        try await volume.vacuum()
        #expect(try await !volume.contains(1, cookie: 9))
        let pieces = try await reader.reduce(into: []) { $0.append($1) }
        #expect(pieces.allSatisfy { $0.count <= 1 << 20 })
        #expect(pieces.reduce([], +) == bytes)
    }

    @Test func `large values are read once, and sizes and ranges read little`() async throws {
        try await volume.put(pattern(1, 4 << 20), at: 1)
        #expect(try await bytesRead { _ = try await volume.size(at: 1) } < 4096)
        #expect(try await bytesRead { _ = try await volume.value(at: 1, range: 9..<99) } < 40_000)
        let whole = try await bytesRead { _ = try await volume.value(at: 1) }
        #expect((4 << 20..<4 << 20 + 4096).contains(whole))
    }

    @Test func `a stream that fails or is cancelled leaves the old value`() async throws {
        try await volume.put([1], at: 1)
        let broken = AsyncThrowingStream<[UInt8], any Error> {
            $0.yield(pattern(1, 2 << 20))
            $0.finish(throwing: PoolStopped())
        }
        await #expect(throws: PoolStopped.self) {
            try await self.volume.put(contentsOf: broken, at: 1)
        }
        let (endless, source) = AsyncStream<[UInt8]>.makeStream()
        source.yield([2])
        let task = Task { try await volume.put(contentsOf: endless, at: 1) }
        task.cancel()
        await #expect(throws: NeedleError.cancelled) { try await task.value }
        await #expect(throws: NeedleError.self) {
            try await self.volume.put(repeatElement(0, count: 1 << 33), at: 1)
        }
        #expect(try await volume.value(at: 1) == [1])
    }

    @Test(arguments: [100, 100_000, 2 << 20])
    func `every read notices damage, and a scan continues behind it`(size: Int) async throws {
        for key: NeedleKey in 1...3 { try await volume.put(pattern(key, size), at: key) }
        try damage(2, at: size - 1)
        var entries = volume.entries().makeAsyncIterator()
        #expect(try await entries.next()?.value == pattern(1, size))
        await #expect(throws: NeedleError.self) { try await entries.next() }
        #expect(try await entries.next()?.value == pattern(3, size))
        #expect(volume.damagedFileCount == 1)
        await #expect(throws: NeedleError.self) { try await self.volume.value(at: 2) }
        await #expect(throws: NeedleError.self) {
            try await self.volume.value(at: 2, range: size - 1..<size)
        }
    }

    @Test func `a scan reads pages, and follows a vacuum`() async throws {
        var batch = Volume.Batch()
        for key: NeedleKey in 1...5000 { batch.put(pattern(key, 200), at: key) }
        batch.removeValue(at: 2)
        try await volume.commit(batch)
        let reads = readCount
        #expect(try await volume.entries().reduce(0) { count, _ in count + 1 } == 4999)
        #expect(readCount - reads < 20)
        var keys: [NeedleKey] = []
        for try await entry in volume.entries() where entry.value == pattern(entry.key, 200) {
            if entry.key == 3 { try await volume.vacuum() }
            keys.append(entry.key)
        }
        #expect(keys == [1] + Array(3...5000))
    }

    @Test func `scans and readers stop when their task is cancelled`() async throws {
        for key: NeedleKey in 1...3 { try await volume.put([1], at: key) }
        try await volume.put(pattern(4, 2 << 20), at: 4)
        func check(_ items: some AsyncSequence & Sendable) async {
            let task = Task {
                for try await _ in items { unsafe withUnsafeCurrentTask { unsafe $0?.cancel() } }
            }
            await #expect(throws: NeedleError.cancelled) { try await task.value }
        }
        await check(volume.keys())
        await check(volume.entries())
        await check(try #require(try await volume.reader(at: 4)))
    }

    @Test func `reads do not wait for the maintenance threads`() async throws {
        try await volume.put(pattern(1, 2 << 20), at: 1)
        let gate = Platform.Semaphore()
        for _ in 0..<2 { volume.environment.maintainers.submit { gate.wait() } }
        defer { for _ in 0..<2 { gate.signal() } }
        #expect(try await volume.value(at: 1)?.count == 2 << 20)
    }

    @Test func `errors keep errno`() {
        let error = NeedleError(DiskError(call: "open", path: "/a (errno 1)", code: ENOSPC))
        #expect(error.errorNumber == ENOSPC)
        for code in [EIO, ENOSPC, EMFILE] {
            let failure = LMDBError(code: code, call: "mdb_txn_commit", path: "1.lmdb")
            #expect(NeedleIndex.failure(failure, 1).errorNumber == code)
        }
        #expect(NeedleError.readOnly(1, reason: "we look into errno 5").errorNumber == nil)
        #expect(NeedleError.io("the file is short").errorNumber == nil)
        let refusal = #expect(throws: NeedleError.self) {
            try VolumeStore(directory: self.scratch.file("1.dat") + "/store")
        }
        #expect(refusal?.errorNumber == ENOTDIR, "\(String(describing: refusal))")
    }
}
