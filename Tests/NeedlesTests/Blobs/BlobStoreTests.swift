import Foundation
import Model
import Platform
import TestSupport
import Testing

@testable import Needles

extension BlobStore.Items {
    var all: [BlobStore.Item] {
        get async throws { try await reduce(into: []) { $0.append($1) } }
    }

    var keys: [String] {
        get async throws { try await all.map(\.key) }
    }
}

/// The calls of a store on a real directory.
@Suite struct BlobStoreTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory("blobs", inMemory: true) }

    private func open(_ name: String = "store") async throws -> BlobStore {
        try await BlobStore.open(directory: directory.file(name))
    }

    @Test(arguments: 1...2 as ClosedRange<UInt64>) func aStoreActsLikeADictionary(seed: UInt64)
        async throws
    {
        var random = SeededGenerator(seed: seed)
        func pick(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }
        func key() -> [UInt8] {
            [UInt8](repeating: [0, 255][pick(2)], count: [0, 0, 1, 478, 958, 1021][pick(6)])
                + (0...pick(3)).map { _ in [0, 1, 97, 255][pick(4)] }
        }
        var model: [[UInt8]: [UInt8]] = [:]
        var store = try await open()
        for step in 0..<120 {
            var batch = BlobStore.Batch()
            var next = model
            for _ in 0...pick(8) {
                let (name, value) = (
                    key(), [UInt8](repeating: UInt8(step), count: [0, 1, 900, 70_000][pick(4)])
                )
                next[name] = pick(3) == 0 ? nil : value
                if next[name] == nil { batch.remove(name) } else { batch.put(value, forKey: name) }
            }
            let (guarded, isMet) = (key(), pick(4) > 0)
            let held = model[guarded].map(BlobStore.Condition.equal) ?? .absent
            batch.require(guarded, isMet ? held : .equal(to: [1, 2]))
            if isMet {
                try await store.write(batch)
                model = next
            } else {
                await #expect(throws: BlobError.conditionFailed(key: guarded)) {
                    try await store.write(batch)
                }
            }
            switch pick(25) {
            case 0: try await store.compact()
            case 1, 2, 3: try store.blobs.keys.store()
            case 4:
                await store.close()
                store = try await open()
            default: break
            }
            let asked = key()
            #expect(try await store.value(forKey: asked) == model[asked])
            let bounds = (0..<3).map { _ in pick(2) == 0 ? nil : Array(key().dropLast(pick(2))) }
            let expected = model.keys.sorted { $0.lexicographicallyPrecedes($1) }.filter {
                $0.starts(with: bounds[0] ?? []) && !$0.lexicographicallyPrecedes(bounds[1] ?? [])
                    && bounds[2].map($0.lexicographicallyPrecedes) != false
            }.map { BlobStore.Item(keyBytes: $0, size: model[$0]?.count ?? -1) }
            let isReversed = pick(2) == 0
            let found = try await store.items(
                prefix: bounds[0], from: bounds[1], before: bounds[2], reversed: isReversed
            ).all
            try #require(found == (isReversed ? expected.reversed() : expected), "step \(step)")
        }
        #expect(try await store.count() == model.count)
        try await store.copy(to: directory.file("copy"))
        var copied: [[UInt8]: [UInt8]] = [:]
        for try await entry in try await open("copy").items().entries {
            copied[entry.item.keyBytes] = entry.value
        }
        #expect(copied == model)
    }

    @Test func keysWithTheSameChecksumAreBothStored() async throws {
        let first = Array("collision".utf8)
        // Adding the polynomial to a message leaves its CRC as it is.
        let second = zip(first, [0xf1, 0x76, 0xec, 0x05, 0x01, 0, 0, 0, 0]).map { $0 ^ $1 }
        try #require(BlobRecord.cookie(of: first) == BlobRecord.cookie(of: second))
        let store = try await open()
        try await store.put([1], forKey: first)
        try await store.put([2], forKey: second)
        #expect(try await store.value(forKey: first) == [1])
        #expect(try await store.remove(first))
        #expect(try await store.value(forKey: second) == [2])
    }

    @Test(arguments: [0, 5, 3 << 20]) func valuesHaveMetadataRangesAndStreams(size: Int)
        async throws
    {
        let store = try await open()
        let value = (0..<size).map { UInt8(truncatingIfNeeded: $0 / 7) }
        let metadata = BlobStore.Metadata(
            name: "n", contentType: "a/b", attributes: ["k": "v"], lastModified: 7,
            timeToLive: .init(minutes: 5))
        let (pieces, source) = AsyncStream<ArraySlice<UInt8>>.makeStream()
        for piece in value.batches(of: 700_000) { source.yield(piece) }
        source.finish()
        try await store.put(contentsOf: pieces, forKey: "streamed", metadata: metadata, if: .absent)
        try await store.put(value, forKey: "whole", metadata: metadata)
        for key in ["streamed", "whole"] {
            let entry = try await store.entry(forKey: key)
            #expect(entry?.value == value && entry?.metadata == metadata && entry?.key == key)
            #expect(
                try await store.value(forKey: key, range: 1..<3)
                    == Array(value.dropFirst().prefix(2)))
            #expect(try await store.item(forKey: key)?.size == size)
            #expect(try store.blockingValue(forKey: key) == value)
            let reader = try #require(await store.reader(forKey: key))
            try await store.remove(key)
            try await store.compact()
            #expect(try await reader.reduce([], +) == value)
        }
    }

    @Test func noReadSeesAPartOfABatch() async throws {
        let store = try await open()
        try await store.write { for key in ["a", "b"] { $0.put([0], forKey: key) } }
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<4 {
                // Each writer adds 50 to both counters, by compare and swap.
                group.addTask {
                    var done = 0
                    while done < 50, let old = try await store.value(forKey: "a") {
                        do {
                            try await store.write {
                                for key in ["a", "b"] { $0.put([old[0] + 1], forKey: key) }
                                $0.require("a", .equal(to: old))
                            }
                            done += 1
                        } catch BlobError.conditionFailed {}
                    }
                }
            }
            group.addTask { for _ in 0..<5 { try await store.compact() } }
            group.addTask {
                for round in 0..<2000 {
                    let keys = round.isMultiple(of: 2) ? ["a", "b"] : ["b", "a"]
                    let earlier = try #require(await store.value(forKey: keys[0]))
                    let later = try #require(await store.value(forKey: keys[1]))
                    try #require(earlier[0] <= later[0])
                    await Task.yield()
                }
            }
            try await group.waitForAll()
        }
        #expect(try await store.value(forKey: "b") == [200])
    }

    @Test func spaceIsReclaimedInTheBackground() async throws {
        let store = try await open()
        try await store.put([1], forKey: "kept")
        for _ in 0..<3 {
            try await store.put([UInt8](repeating: 1, count: 1 << 20), forKey: "large")
        }
        for _ in 0..<600 where store.reclaimableSize > 0 {
            try await Task.sleep(for: .milliseconds(100))
        }
        #expect(store.fileSize < 1_100_000)
        #expect(try await store.items().keys == ["kept", "large"])
        #expect(
            !Reclaimer.isDue(garbage: 20, size: 100, free: 500)
                && Reclaimer.isDue(garbage: 20, size: 100, free: 150))
    }

    @Test func badInputIsRefusedAndChangesNothing() async throws {
        let store = try await open()
        let bad: [(inout BlobStore.Batch) -> Void] = [
            { $0.put([1], forKey: "") }, { $0.remove(String(repeating: "k", count: 1025)) },
            { $0.require("", .absent) },
            { $0.put([1], forKey: "b", metadata: .init(name: String(repeating: "n", count: 256))) },
            {
                $0.put(
                    [1], forKey: "b",
                    metadata: .init(attributes: ["a": String(repeating: "v", count: 62_000)]))
            },
        ]
        for add in bad {
            let error = await #expect(throws: BlobError.self) {
                try await store.write {
                    $0.put([1], forKey: "a")
                    add(&$0)
                }
            }
            guard case .invalid(let text)? = error else { throw CancellationError() }
            #expect(error?.localizedDescription == text)
        }
        #expect(try await store.count() == 0)
        await #expect(throws: BlobError.self) { try await store.copy(to: directory.file("store")) }
    }

    @Test func aDirectoryHasOneOwnerAndOneKind() async throws {
        let store = try await open()
        let second = await #expect(throws: BlobError.self) { try await open() }
        #expect(second?.description.contains("in use") == true)
        await store.close()
        await #expect(throws: BlobError.closed) { try await store.value(forKey: "a") }
        await #expect(throws: BlobError.closed) { try await store.put([1], forKey: "a") }
        let refusal = #expect(throws: NeedleError.self) {
            try VolumeStore(directory: directory.file("store"))
        }
        #expect(refusal?.localizedDescription.contains("is a BlobStore") == true)
        try await VolumeStore.withStore(directory: directory.file("volumes")) {
            _ = try await $0.openVolume(1)
        }
        await #expect(throws: BlobError.self) { try await open("volumes") }
        try PosixDisk().remove(directory.file("store/blobstore.dat"))
        await #expect(throws: BlobError.self) { try await open() }
    }

    @Test func aCancelledScanThrows() async throws {
        let store = try await open()
        let task = Task {
            unsafe withUnsafeCurrentTask { unsafe $0?.cancel() }
            return try await store.items().keys
        }
        await #expect(throws: BlobError.cancelled) { try await task.value }
    }

    @Test func theFirstFormatOpensWhole() async throws {
        try PosixDisk().makeDirectories(directory.file("store"))
        try Files.copy(
            Repository.fixtures + "/blobs/blobstore.dat", to: directory.file("store/blobstore.dat"))
        let store = try await open()
        #expect(
            try await store.items().all.map(\.keyBytes) == [
                [0, 1, 255], Array("empty".utf8), Array("text".utf8),
            ])
        #expect(try await store.value(forKey: "empty") == [])
        let entry = try await store.entry(forKey: "text")
        #expect(entry?.value == Array("second".utf8) && entry?.metadata.attributes == ["a": "b"])
    }
}
