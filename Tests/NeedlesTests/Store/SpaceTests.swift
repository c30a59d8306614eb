import Glibc
import Model
import Locks
import Testing

@testable import Needles

/// Directories whose disk is nearly full.
@Suite(.timeLimit(.minutes(5))) struct SpaceTests {
    private static func configuration(_ scratch: Scratch, _ disk: FaultyDisk) -> StoreConfiguration
    {
        var configuration = StoreConfiguration(
            directories: [.init(path: scratch.path, maxVolumes: 10)])
        configuration.disk = disk
        configuration.freeSpaceFloor = .bytes(100 << 20)
        configuration.openWaitSeconds = 60
        return configuration
    }

    private static func setFree(_ mebibytes: UInt64, _ disk: FaultyDisk) {
        disk.pretendedSpace.withLock { $0 = (1 << 40, mebibytes << 20) }
    }

    @Test("Below the floor nothing is written, above it and a margin all is as before")
    func hysteresis() throws {
        let scratch = Scratch()
        let disk = FaultyDisk()
        SpaceTests.setFree(200, disk)
        let store = try VolumeStore(SpaceTests.configuration(scratch, disk), logger: quiet)
        let volume = try store.create(
            1, collection: "", replication: .single, ttl: .none, diskType: "")
        try volume.put(1, [1])
        try volume.put(2, [2])
        let changes = Counter()
        store.onChange { _ = changes.next() }

        SpaceTests.setFree(99, disk)
        let problem = try #require(store.directoryStatuses[0].problem)
        #expect(
            problem.hasPrefix(
                "disk of \(scratch.path) has 99 MiB free, below freeSpaceFloor=100MiB: "))
        #expect(changes.count == 1)
        #expect(store.maxVolumesByDirectory == [1], "no room is offered for another volume")
        #expect(volume.info.readOnlyReason == problem && volume.info.readOnlyCanDelete)
        #expect(throws: NeedleError.readOnly(1, reason: problem)) { try volume.put(3, [3]) }
        #expect(try volume.get(1) == [1])
        try volume.drop(1)
        #expect(try volume.get(1) == nil)
        #expect(throws: NeedleError.self) {
            try store.create(2, collection: "", replication: .single, ttl: .none, diskType: "")
        }

        SpaceTests.setFree(109, disk)
        _ = store.directoryStatuses
        #expect(volume.isReadOnly, "the margin is 10 MiB")
        SpaceTests.setFree(110, disk)
        #expect(store.directoryStatuses[0].problem == nil)
        #expect(changes.count == 2 && store.maxVolumesByDirectory == [10])
        try volume.put(3, [3])
        SpaceTests.setFree(101, disk)
        _ = store.directoryStatuses
        try volume.put(4, [4])
        store.close()
    }

    @Test("The store notices by itself, and again at its next start")
    func watch() throws {
        let scratch = Scratch()
        let disk = FaultyDisk()
        SpaceTests.setFree(200, disk)
        let store = try VolumeStore(SpaceTests.configuration(scratch, disk), logger: quiet)
        let volume = try store.create(
            1, collection: "", replication: .single, ttl: .none, diskType: "")
        for (free, isReadOnly) in [(UInt64(50), true), (200, false), (50, true)] {
            SpaceTests.setFree(free, disk)
            // the store looks every second; the suite has a time limit
            while volume.isReadOnly != isReadOnly { usleep(10_000) }
        }
        store.close()
        let again = try VolumeStore(SpaceTests.configuration(scratch, disk), logger: quiet)
        #expect(try #require(again.volume(1)).info.readOnlyReason?.contains("50 MiB free") == true)
        again.close()
        SpaceTests.setFree(200, disk)
        let last = try VolumeStore(SpaceTests.configuration(scratch, disk), logger: quiet)
        try #require(last.volume(1)).put(1, [1])
        last.close()
    }

    @Test("An operator's mark outlives a lack of space")
    func marks() throws {
        let bench = Bench()
        let volume = try bench.create()
        volume.setReadOnly("marked", canDelete: false)
        #expect(volume.isReadOnly && !volume.info.readOnlyCanDelete && !volume.isFrozen)
        let gate = volume.environment.space
        #expect(gate.update(at: "/d", total: 100, free: 0, floor: .percent(1)))
        #expect(volume.info.readOnlyReason == "marked")
        volume.setReadOnly(nil)
        #expect(volume.info.readOnlyReason?.hasPrefix("disk of /d has 0 bytes") == true)
        #expect(gate.update(at: "/d", total: 100, free: 50, floor: .percent(1)))
        #expect(!volume.isReadOnly)
        volume.close()
    }

    @Test("A write that completes a change passes a closed gate, up to a limit")
    func overdraft() throws {
        let bench = Bench()
        let volume = try bench.create()
        defer { volume.close() }
        let gate = volume.environment.space
        func measure(free: UInt64) {
            _ = gate.update(at: "/d", total: 1 << 30, free: free, floor: .bytes(100 << 20))
        }
        func passes(_ key: NeedleKey) -> Bool {
            (try? volume.put(key, pattern(key, 900 << 10)) { $0.mayOverdraw = true }) != nil
        }
        measure(free: 99 << 20)
        #expect(throws: NeedleError.self) { try volume.put(1, [1]) }
        #expect(passes(2) && passes(3))
        measure(free: 97 << 20)
        #expect(!passes(4))
        measure(free: 200 << 20)
        measure(free: 99 << 20)
        volume.setReadOnly("marked")
        #expect(!passes(5))
        volume.setReadOnly(nil)
        #expect(passes(6))
        measure(free: 1 << 20)
        #expect(!passes(7))
    }

    @Test("Floors that no disk satisfies are no trap")
    func extremes() {
        let gate = SpaceGate()
        #expect(gate.update(at: "/d", total: 100, free: 100, floor: .bytes(.max)))
        #expect(!gate.update(at: "/d", total: .max, free: .max - 1, floor: .percent(100)))
        #expect(gate.update(at: "/d", total: .max, free: .max, floor: .percent(0.5)))
        #expect("\(FreeSpaceFloor.percent(1))" == "1%")
        #expect("\(FreeSpaceFloor.percent(0.5))" == "0.5%")
    }
}
