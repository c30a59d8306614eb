import Bytes
import Glibc
import Model
import Platform
import Locks
import Testing

@testable import Needles

/// How volumes and bytes are spread over directories and file systems.
@Suite(.timeLimit(.minutes(5))) struct CapacityTests {
    private func counts(_ store: VolumeStore) -> [Int] {
        store.directoryIDs.indices.map { number in store.volumes.count { $0.diskID == number } }
    }

    @Test(arguments: [0, StoreConfiguration.Directory.asNeeded, 20])
    func everyDirectoryGetsVolumes(max: Int) throws {
        let scratch = Scratch()
        let disk = SmallDisk([(scratch.path, 1 << 30)])
        let paths = ["a", "b", "c"].map(scratch.file)
        let store = try VolumeStore(.server(paths, max: max, disk: disk), logger: quiet)
        defer { store.close() }
        for id in VolumeID(1)...6 { try store.createPlain(id) }
        #expect(counts(store) == [2, 2, 2])
    }

    @Test func aLargerDiskGetsMoreVolumes() throws {
        let small = Scratch()
        let large = Scratch()
        let disk = SmallDisk([(small.path, 10 << 30), (large.path, 30 << 30)])
        let store = try VolumeStore(.server([small.path, large.path], disk: disk), logger: quiet)
        defer { store.close() }
        for id in VolumeID(1)...8 { try store.createPlain(id) }
        #expect(counts(store) == [2, 6])
    }

    @Test func aDiskSmallerThanOneVolumeTakesManyCollections() throws {
        let scratch = Scratch()
        let disk = SmallDisk([(scratch.path, 2 << 30)])
        let store = try VolumeStore(.server([scratch.path], disk: disk), logger: quiet)
        defer { store.close() }
        for id in VolumeID(1)...18 {
            try store.createPlain(id, in: "c\(id)")
            #expect(store.maxVolumesByDirectory[0] >= Int(id) + 8)
        }
        disk.foreign.withLock { $0 = 2 << 30 }
        #expect(store.maxVolumesByDirectory == [18])
        let error = #expect(throws: NeedleError.self) { try store.createPlain(19) }
        #expect(error?.description.contains("below freeSpaceFloor (default: 1% plus") == true)
    }

    @Test func aFileSystemCountsOnce() throws {
        let scratch = Scratch()
        let disk = SmallDisk([(scratch.path, 1000 << 20)])
        var configuration = StoreConfiguration.server(["a", "b"].map(scratch.file), disk: disk)
        configuration.volumeSizeLimit = 10 << 20
        let store = try VolumeStore(configuration, logger: quiet)
        defer { store.close() }
        // the floor takes 10 MiB, the two reserve files nearly 8
        #expect(store.maxVolumesByDirectory == [49, 49])
        #expect(store.fileSystems == [[0, 1]])
        try store.createPlain(1)
        #expect(store.maxVolumesByDirectory.reduce(0, +) == 98)
    }

    @Test func eachDirectoryHasItsOwnFloor() throws {
        let scratch = Scratch()
        var configuration = StoreConfiguration.server(["a", "b"].map(scratch.file))
        configuration.directories[0].freeSpaceFloor = .percent(100)
        configuration.directories[1].freeSpaceFloor = .bytes(1)
        let store = try VolumeStore(configuration, logger: quiet)
        defer { store.close() }
        for id in VolumeID(1)...2 { try store.createPlain(id) }
        #expect(counts(store) == [0, 2])
    }

    @Test func oneVolumeThatFillsTheDiskCanBeVacuumed() throws {
        let scratch = Scratch()
        let disk = SmallDisk([(scratch.path, 8 << 20)])
        let store = try VolumeStore(.server([scratch.path], disk: disk), logger: quiet)
        defer { store.close() }
        let volume = try store.createPlain(1)
        let content = pattern(1, 100_000)
        var stored: NeedleKey = 0
        while stored < 100, (try? volume.put(stored + 1, content)) != nil { stored += 1 }
        #expect((30...42).contains(stored), "writes stop near half of the disk")
        for key in 1...stored / 3 { try volume.drop(key) }
        try volume.compact()
        try volume.commitCompaction()
        #expect(store.directoryStatuses[0].problem == nil)
        #expect(try volume.get(stored) == content)
        try volume.put(1000, content)
    }

    @Test func deletingTinyFilesLeavesRoomToVacuum() throws {
        let scratch = Scratch()
        let disk = SmallDisk([(scratch.path, 2 << 20)])
        var configuration = StoreConfiguration.server([scratch.path], disk: disk)
        configuration.sync = .none
        let store = try VolumeStore(configuration, logger: quiet)
        defer { store.close() }
        let volumes = try (1...8).map { try store.createPlain($0) }
        let content = NeedleContent(body: .bytes(ByteBuffer(bytes: [1])))
        var stored: NeedleKey = 0
        while store.directoryStatuses[0].problem == nil {
            let writes = (stored + 1...stored + 50).map {
                ReconciledChange.write($0, cookie: 1, content: content, appendTime: 0)
            }
            for volume in volumes { try volume.reconcile(writes) }
            stored += 50
        }
        for volume in volumes {
            try volume.checkpoint()
            try volume.reconcile(stride(from: 1, to: stored, by: 2).map(ReconciledChange.delete))
            try volume.checkpoint()
        }
        for volume in volumes {
            try volume.compact()
            try volume.commitCompaction()
        }
        #expect(store.directoryStatuses[0].problem == nil)
    }

    @Test(arguments: [true, false])
    func aDiskWithoutAFreeByteIsFreed(deletesComeFirst: Bool) throws {
        let scratch = Scratch()
        let disk = SmallDisk([(scratch.path, 32 << 20)])
        let store = try VolumeStore(.server([scratch.path], disk: disk), logger: quiet)
        defer { store.close() }
        let volume = try store.createPlain(1)
        let content = pattern(1, 500_000)
        for key in NeedleKey(1)...8 { try volume.put(key, content) }
        if deletesComeFirst { for key in NeedleKey(1)...8 { try volume.drop(key) } }
        let free = try disk.space(at: scratch.path).available
        disk.foreign.withLock { $0 = free }
        if !deletesComeFirst {
            for key in NeedleKey(1)...8 { try volume.drop(key) }
            #expect(throws: NeedleError.self) { try volume.put(9, [1]) }
        }
        try volume.compact()
        try volume.commitCompaction()
        #expect(try disk.space(at: scratch.path).available > 3 << 20)
        #expect(store.directoryStatuses[0].problem == nil)
        try volume.put(9, [1])
        // the store allocates it within a second; the suite has a time limit
        while !scratch.names.contains(ReserveFile.name) { usleep(10_000) }
    }

    @Test func aCompactionBelowTheFloorKeepsWhatIsNotIndexedYet() throws {
        let bench = Bench()
        let volume = try bench.create()
        for key in NeedleKey(1)...4 { try volume.put(key, pattern(key, 100)) }
        try volume.checkpoint()
        try volume.put(1, [1])
        try volume.drop(2)
        try volume.put(5, [5])
        try volume.put(6, [6])
        try volume.drop(6)
        #expect(volume.environment.space.update(at: "/d", total: 100, free: 0, floor: .percent(1)))
        let watermark = volume.state.withLock { $0.watermark }
        try volume.compact()
        #expect(volume.state.withLock { $0.watermark } == watermark, "the old index is not written")
        try volume.drop(4)
        try volume.commitCompaction()
        let expected: [NeedleKey: [UInt8]] = [1: [1], 3: pattern(3, 100), 5: [5]]
        #expect(try volume.liveSet() == expected)
        volume.close()
        bench.removeIndexes()
        let rebuilt = try bench.open().volume
        #expect(try rebuilt.liveSet() == expected)
        rebuilt.close()
    }

    @Test func noFileIsCreatedUnderTheMountPointOfADiskThatHasGone() throws {
        let scratch = Scratch()
        let disk = SmallDisk([(scratch.path, 1 << 30)])
        var configuration = StoreConfiguration.server([scratch.path], disk: disk)
        configuration.stallTimeout = .seconds(60)
        let store = try VolumeStore(configuration, logger: quiet)
        defer { store.close() }
        disk.isUnmounted.withLock { $0 = true }
        // Shards are written through this disk.
        let refusal = #expect(throws: DiskError.self) {
            try store.monitoredDisk(ofDirectory: 0).open(scratch.file("1.s00"), .create)
        }
        #expect(refusal?.description.contains("its disk was unmounted") == true)
        #expect(throws: NeedleError.self) { try store.createPlain(1) }
        #expect(!scratch.names.contains { $0.hasPrefix("1.") })
    }

    @Test(arguments: [true, false])
    func aReadOnlyFileSystemIsServedAndLeftAlone(hasIndex: Bool) throws {
        let scratch = Scratch()
        let disk = SmallDisk([])
        let first = try VolumeStore(.server([scratch.path], disk: disk), logger: quiet)
        let volume = try first.createPlain(1)
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, 100)) }
        try volume.drop(2)
        first.close()
        for name in scratch.names where !hasIndex && name != "1.dat" {
            try PosixDisk().remove(scratch.file(name))
        }
        try scratch.write("1.cpd", [1])
        let before = try scratch.names.map { ($0, try scratch.bytes($0)) }
        disk.readOnly.withLock { $0 = [scratch.path] }

        let store = try VolumeStore(.server([scratch.path], disk: disk), logger: quiet)
        let served = try #require(store.volume(1))
        #expect(try served.get(1) == pattern(1, 100))
        #expect(try served.get(2) == nil)
        #expect(throws: NeedleError.self) { try served.put(4, [4]) }
        #expect(throws: NeedleError.self) { try served.drop(1) }
        #expect(throws: NeedleError.self) { try store.createPlain(2) }
        #expect(store.directoryStatuses[0].problem?.contains("read-only file system") == true)
        #expect(throws: NeedleError.self) {
            try VolumeStore(.server([scratch.path], disk: disk), logger: quiet)
        }
        try served.resume()
        let temporary = store.writableDirectories[0]
        store.close()
        #expect(!PosixDisk().exists(temporary))
        #expect(scratch.names == before.map(\.0))
        for (name, bytes) in before { #expect(try scratch.bytes(name) == bytes, "\(name)") }
    }
}
