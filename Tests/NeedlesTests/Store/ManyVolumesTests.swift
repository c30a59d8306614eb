import Model
import Platform
import Locks
import TestSupport
import Testing

@testable import Needles

/// The state that a store keeps up to date from announced changes, and its limit of volumes.
@Suite(.timeLimit(.minutes(2))) struct ManyVolumesTests {
    private let scratch = Scratch()
    private var paths: [String] { ["one", "two"].map(scratch.file) }

    private func open(_ change: (inout StoreConfiguration) -> Void = { _ in }) throws -> VolumeStore
    {
        var configuration = StoreConfiguration.server(paths, max: 100)
        configuration.sync = .none
        change(&configuration)
        return try VolumeStore(configuration, logger: quiet)
    }

    @Test func theTotalsAndTheInventoryEqualAFullWalk() throws {
        var random = Seed("directory totals")
        let store = try open()
        defer { store.close() }
        var full: UInt64 = 2000
        for step in NeedleKey(1)...150 {
            let id = VolumeID(1) << (random.next() % 5 * 7)
            let volume = store.volume(id)
            switch store.presence(of: id) == nil ? 0 : random.next() % 12 {
            case 0: _ = try? store.createPlain(id, in: step % 2 == 0 ? "" : "a b")
            case 1: try store.delete(id, evenUnmounted: true)
            case 2: try store.unmount(id)
            case 3, 4: try store.mount(id)
            case 5: volume?.setReadOnly(step % 2 == 0 ? nil : "marked")
            case 6: try? volume?.compact()
            case 7: _ = try? volume?.commitCompaction()
            case 8: try volume?.configure(ReplicaPlacement(stored: UInt8(step % 3)))
            case 9: full = 1 + random.next() % 3000
            default: _ = try? volume?.put(step % 3 + 1, pattern(step, 700))
            }
            let walked = DirectoryUsage(store.table, store.configuration).totals(fullSize: full)
            try #require(store.space.usage.totals(fullSize: full) == walked, "step \(step)")
            store.inventory?.update(store.table, ids: store.directoryIDs, now: store.clock.time)
            let text = try PosixDisk().readFile("\(paths[0])/\(Inventory.name)", limit: 1 << 20)
            let records = DirectoryRecord.parse(text)
            let slots = store.table.state.withLock { $0.slots.all }
            for number in 0..<2 {
                let ids = slots.filter { $0.value.directory == number }.keys.sorted()
                try #require(records[number].volumes.map(\.id) == ids, "step \(step)")
            }
            for open in store.volumes {
                #expect(records[open.directory].volumes.contains(DirectoryRecord.Volume(open.info)))
            }
        }
    }

    @Test func aFeedHasOnlyChangedAndSweptVolumes() throws {
        let store = try open()
        defer { store.close() }
        let volumes = try (VolumeID(1)...5).map { try store.createPlain($0) }
        let feed = store.makeChangeFeed()
        #expect(feed.take().count == 5)
        #expect(feed.take().isEmpty)
        try volumes[3].put(1, [1])
        #expect(feed.take() == [4])
        for expected: Set<VolumeID> in [[1, 2], [3, 4], [5, 1], [2, 3]] {
            store.sweep(2)
            #expect(feed.take() == expected)
        }
    }

    @Test(arguments: [0, 3600])
    func writesAreSyncedAndCheckpointedWithoutASweep(checkpointSeconds: Int) async throws {
        let store = try open {
            $0.sync = .interval(milliseconds: 2)
            $0.checkpointSeconds = checkpointSeconds
        }
        defer { store.close() }
        let volume = try store.createPlain(1)
        for key in NeedleKey(1)...5 {
            try volume.put(key, [1])
            // The time limit of the suite fails a volume that never settles.
            while volume.state.withLock({ checkpointSeconds == 0 ? $0.needsCheckpoint : $0.isDirty }
            ) {
                try await Task.sleep(for: .milliseconds(2))
            }
        }
        #expect(volume.state.withLock { $0.needsCheckpoint } == (checkpointSeconds > 0))
    }

    @Test func aNewVolumeRemovesTheIndexesThatAnEarlierOneLeft() throws {
        try scratch.write("7.3.lmdb", [1])
        let store = try VolumeStore(.server([scratch.file(".")]), logger: quiet)
        defer { store.close() }
        for id in VolumeID(7)...8 { _ = try store.createPlain(id) }
        try store.delete(8)
        try scratch.write("8.2.lmdb", [1])
        _ = try store.createPlain(8)
        #expect(
            scratch.names.filter { $0.hasSuffix(".lmdb") }.sorted() == ["7.1.lmdb", "8.1.lmdb"])
    }

    @Test func volumesBeyondTheLimitAreRefused() throws {
        var store = try open { $0.volumeLimits = [.descriptors(20), .mappings(65_530)] }
        for id in VolumeID(1)...5 { _ = try store.createPlain(id) }
        let error = #expect(throws: NeedleError.self) { try store.createPlain(6) }
        #expect(error?.description.contains("5 volumes, and its 20 file descriptors") == true)
        #expect(store.maxVolumesByDirectory.reduce(0, +) == 5)
        try store.delete(1)
        _ = try store.createPlain(6)
        store.close()

        store = try open {
            $0.volumeLimits = [.mappings(2)]
            $0.openWaitSeconds = 100
        }
        #expect(store.volumes.count >= 2)
        #expect(store.failedVolumes[6]?.contains("raise the sysctl vm.max_map_count") == true)
        store.close()
    }
}
