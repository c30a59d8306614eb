import Bytes
import Model
import Synchronization
import Testing

@testable import Needles

@Suite final class LibraryTests: Sendable {
    /// "hello" as gzip.
    private static let gzip: [UInt8] = [
        0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3, 0xcb, 0x48, 0xcd, 0xc9, 0xc9, 7, 0, 0x86, 0xa6, 0x10,
        0x36, 5, 0, 0, 0,
    ]

    let scratch = Scratch()
    let store: VolumeStore
    let volume: Volume
    let name = VolumeName(collection: "", id: 1)

    init() throws {
        store = try VolumeStore(directory: scratch.path, sync: .none)
        volume = try store.openOrCreate(1)
    }

    deinit { store.close() }

    private func all<Items: AsyncSequence>(_ items: Items) async throws -> [Items.Element] {
        try await items.reduce(into: []) { $0.append($1) }
    }

    private func refusal(_ bytes: [UInt8], _ metadata: Volume.Metadata) async -> String {
        do {
            try await volume.put(bytes, at: 1, metadata: metadata)
            return "stored"
        } catch {
            return "\(error)"
        }
    }

    /// Keeps the commit thread busy until the result is completed.
    private func stall() -> Completion<Bool> {
        let began = Completion<Bool>()
        let gate = Completion<Bool>()
        volume.enqueue(
            .exclusive {
                began.complete(true)
                _ = gate.wait()
            })
        _ = began.wait()
        return gate
    }

    @Test func `put waits while the queue is full, and a callback is refused`() async throws {
        let gate = stall()
        let value = [UInt8](repeating: 7, count: 20 << 20)
        try await withThrowingTaskGroup(of: Void.self) { [volume] group in
            for key: UInt64 in 1...5 { group.addTask { try await volume.put(value, at: key) } }
            while volume.committer.queuedCount < 3 { await Task.yield() }
            let response = Completion<NeedleError?>()
            volume.write(9, cookie: 0, NeedleContent(body: .bytes(ByteBuffer(bytes: value)))) {
                if case .failure(let error) = $0 {
                    response.complete(error)
                } else {
                    response.complete(nil)
                }
            }
            gate.complete(true)
            #expect(response.wait() == .overloaded(1))
            try await group.waitForAll()
        }
        #expect(try await all(volume.keys()) == [1, 2, 3, 4, 5])
    }

    @Test func `put waits for a queue that callbacks have filled`() async throws {
        let gate = stall()
        let body = ByteBuffer(repeating: 1, count: OperationQueue.maximumBytes)
        volume.write(1, cookie: 0, NeedleContent(body: .bytes(body))) { _ in }
        async let receipt = volume.put([2], at: 2)
        // the second operation is the one behind which the put waits
        while volume.committer.queuedCount < 2 { await Task.yield() }
        gate.complete(true)
        _ = try await receipt
        #expect(try await volume.value(at: 2) == [2])
    }

    @Test func `concurrent callers of openOrCreate get the same volume`() async throws {
        for id: VolumeID in 2...4 {
            let found = try await withThrowingTaskGroup(of: Volume.self) { [store] group in
                for _ in 0..<4 { group.addTask { try store.openOrCreate(id) } }
                return try await group.reduce(into: [Volume]()) { $0.append($1) }
            }
            #expect(found.count == 4 && found.allSatisfy { $0 === store.volume(id) })
        }
    }

    @Test func `a closed store says so`() async {
        store.close()
        #expect(throws: NeedleError.closed(1)) { try self.store.openOrCreate(1) }
        #expect(throws: NeedleError.closed(2)) { try self.store.openOrCreate(2) }
        #expect(throws: NeedleError.closed(2)) {
            try self.store.create(2, collection: "", replication: .single, ttl: .none, diskType: "")
        }
        await #expect(throws: NeedleError.closed(1)) { try await self.volume.vacuum() }
        await #expect(throws: NeedleError.closed(1)) { try await self.all(self.volume.keys()) }
    }

    @Test func `inspectors share the index with a store and with each other`() async throws {
        try await volume.put([1], at: 1)
        do {
            let first = try IndexInspector(directory: scratch.path, name: name)
            try volume.checkpoint()
            try await volume.put([2], at: 2)
            #expect(try first.location(of: 1) != nil)
            #expect(
                try IndexInspector(directory: scratch.path, name: name).statistics().entries == 2)
        }
        #expect(try await volume.value(at: 1) == [1])
        store.close()
        let inspector = try IndexInspector(directory: scratch.path, name: name)
        var contents = try VolumeContents(directory: scratch.path, name: name)
        #expect(try contents.next()?.key == 1)
        let again = try VolumeStore(directory: scratch.path)
        defer { again.close() }
        #expect(try await again.openOrCreate(1).value(at: 2) == [2])
        #expect(throws: NeedleError.self) { try inspector.statistics() }
    }

    @Test func `keys come in order, across pages, a checkpoint and a vacuum`() async throws {
        let count = UInt64(Volume.Keys.pageSize + 50)
        for key in (1...count).reversed() {
            try await volume.put([1], at: key)
            if key == 100 { try volume.checkpoint() }
        }
        try await volume.put([1], at: .max)
        try await volume.removeValue(at: 101)
        #expect(try await all(volume.keys(in: 99..<103)) == [99, 100, 102])
        #expect(try await all(volume.keys(in: ...2)) == [1, 2])
        #expect(try await all(volume.keys(in: ..<2)) == [1])
        #expect(try await all(volume.keys(in: 5..<5)) == [])
        #expect(try await all(volume.keys(in: count...)) == [count, .max])
        let before = volume.info.size
        var keys: [NeedleKey] = []
        for try await key in volume.keys() {
            if key == 1 { try await volume.vacuum() }
            keys.append(key)
        }
        #expect(keys == (1...count).filter { $0 != 101 } + [.max])
        #expect(volume.info.size < before)
    }

    @Test func `metadata comes out as it went in`() async throws {
        let metadata = Volume.Metadata(
            name: "café.txt", contentType: "text/plain", attributes: ["Owner": "\"a\"\n", "b": ""],
            lastModified: 4_000_000_000, timeToLive: TimeToLive(minutes: 90))
        let large = [UInt8](repeating: 3, count: 200_000)
        try await volume.put([1], at: 1, cookie: 5, metadata: metadata)
        try await volume.put(large, at: 2, metadata: metadata)
        #expect(try await volume.metadata(at: 1, cookie: 5) == metadata)
        #expect(try await volume.entry(at: 1) == nil)
        let entries = try await all(volume.entries())
        #expect(entries.map(\.cookie) == [5, 0] && entries.map(\.value) == [[1], large])
        #expect(entries.map(\.metadata) == [metadata, metadata])
    }

    @Test func `metadata that would be dropped is refused`() async throws {
        let long = String(repeating: "é", count: 128)
        #expect(
            await refusal([1], .init(name: long))
                == "metadata: 256 bytes of name exceed the limit of 255")
        #expect(await refusal([1], .init(contentType: long)).contains("contentType"))
        let huge = String(repeating: "x", count: 65_535)
        #expect(await refusal([1], .init(attributes: ["a": huge])).contains("attributes"))
        #expect(await refusal([1], .init(lastModified: 1 << 40)).contains("Unix seconds"))
        #expect(await refusal([], .init(name: "a")) == "an empty value cannot have metadata")
        #expect(try await volume.value(at: 1) == nil)
    }

    @Test func `values are decompressed on request`() async throws {
        let gzip = LibraryTests.gzip
        let flagged = Volume.Metadata(isCompressed: true)
        try await volume.put(gzip, at: 1, metadata: flagged)
        try await volume.put(gzip, at: 2)
        try await volume.put([1, 2, 3], at: 3, metadata: flagged)
        try await volume.put(gzip.dropLast(6), at: 4, metadata: flagged)
        #expect(try await volume.value(at: 1) == gzip)
        let entries = try await all(volume.entries(in: 1...3, decompressing: true))
        #expect(entries.map(\.value) == [Array("hello".utf8), gzip, [1, 2, 3]])
        #expect(!entries.contains { $0.metadata.isCompressed })
        let text = "key 4: gzip data is truncated at byte 19; read it without decompressing"
        await #expect(throws: NeedleError.invalid(text)) {
            try await self.volume.value(at: 4, decompressing: true)
        }
    }
}
