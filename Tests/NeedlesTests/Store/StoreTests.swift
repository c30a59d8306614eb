import Bytes
import Glibc
import Model
import Platform
import Synchronization
import TestSupport
import Testing

@testable import Needles

@Suite struct StoreTests {
    private func configuration(_ scratches: [Scratch], max: Int = 10) -> StoreConfiguration {
        var configuration = StoreConfiguration(
            directories: scratches.map { .init(path: $0.path, maxVolumes: max) })
        configuration.commitThreads = 2
        configuration.openWaitSeconds = 60
        return configuration
    }

    @Test func volumesComeBackWithTheirCollections() throws {
        let scratch = Scratch()
        let id: String
        do {
            let store = try VolumeStore(configuration([scratch]), logger: quiet)
            id = store.serverID
            #expect(id.count == 36)
            let plain = try store.create(
                1, collection: "", replication: .single, ttl: .none, diskType: "")
            let named = try store.create(
                2, collection: "my_pics", replication: try ReplicaPlacement(parsing: "001"),
                ttl: TimeToLive(minutes: 60), diskType: "")
            try plain.put(1, [1])
            try named.put(2, [2])
            #expect(throws: NeedleError.exists(1)) {
                try store.create(1, collection: "x", replication: .single, ttl: .none, diskType: "")
            }
            store.close()
        }
        let store = try VolumeStore(configuration([scratch]), logger: quiet)
        #expect(store.serverID == id)
        #expect(store.volumes.map(\.id) == [1, 2])
        let named = try #require(store.volume(2))
        #expect(named.info.collection == "my_pics" && named.info.ttl.description == "1h")
        #expect(named.info.replication.description == "001")
        #expect(try named.get(2) == [2])
        #expect(try store.deleteCollection("my_pics") == [2])
        guard case .absent = store.lookup(2) else {
            Issue.record("volume 2 was deleted")
            return
        }
        #expect(scratch.names.filter { $0.hasPrefix("my_pics_2") } == [])
        store.close()
    }

    @Test func aDirectoryInUseIsRefused() throws {
        let scratch = Scratch()
        let store = try VolumeStore(configuration([scratch]), logger: quiet)
        let error = NeedleError.inUse(directory: scratch.path, pid: Int(getpid()))
        #expect(throws: error) { try VolumeStore(configuration([scratch]), logger: quiet) }
        #expect(
            error.description
                == "\(scratch.path) is in use by this process; share the open store, or close it first"
        )
        store.close()
    }

    @Test func oneBadVolumeDoesNotStopTheOthers() throws {
        let scratch = Scratch()
        do {
            let store = try VolumeStore(configuration([scratch]), logger: quiet)
            for id in VolumeID(1)...4 {
                let volume = try store.create(
                    id, collection: "", replication: .single, ttl: .none, diskType: "")
                try volume.put(1, [UInt8(id)])
            }
            store.close()
        }
        try scratch.edit("2.dat") { $0[0] = 9 }
        try PosixDisk().remove(scratch.file("2.1.lmdb"))
        try scratch.write("3.dat", [3, 0, 0])
        let store = try VolumeStore(configuration([scratch]), logger: quiet)
        #expect(store.volumes.map(\.id) == [1, 4])
        #expect(
            store.failedVolumes == [
                2: "volume 2: at offset 0 expected format version 1, 2 or 3, found 9",
                3: "volume 3: at offset 0 expected a superblock of 8 bytes, found 3 bytes",
            ])
        #expect(try store.volume(4)?.get(1) == [4])
        store.close()
    }

    @Test func aVolumeThatCannotBeDeletedStaysUntilItIs() throws {
        let scratch = Scratch()
        let disk = FaultyDisk()
        var configuration = self.configuration([scratch])
        configuration.disk = disk
        let store = try VolumeStore(configuration, logger: quiet)
        func make(_ id: VolumeID, _ collection: String) throws {
            try store.create(
                id, collection: collection, replication: .single, ttl: .none, diskType: ""
            ).put(1, [UInt8(id)])
        }
        for id in VolumeID(1)...3 { try make(id, "pics") }
        try make(4, "")
        disk.fail(.remove, "/pics_2.dat", code: EIO, forever: true)
        let error = #expect(throws: NeedleError.self) { try store.deleteCollection("pics") }
        #expect(error?.description.hasPrefix("1 of 3 volumes of collection \"pics\"") == true)
        #expect(error?.description.contains("volume 2: remove") == true)
        #expect(store.volumes.map(\.id) == [4])
        #expect(scratch.names.filter { $0.hasSuffix(".dat") } == ["4.dat", "pics_2.dat"])
        #expect(store.failedVolumes.keys.sorted() == [2])
        #expect(throws: NeedleError.exists(2)) { try make(2, "") }
        #expect(throws: NeedleError.self) { try store.delete(2) }
        disk.heal()
        #expect(try store.deleteCollection("pics") == [2])
        #expect(scratch.names.filter { $0.hasPrefix("pics") } == [])
        #expect(throws: NeedleError.noVolume(2)) { try store.delete(2) }
        try make(2, "")
        store.close()
    }

    @Test(arguments: [".dat", ".vif"])
    func anInterruptedDeleteIsNoLostDataFile(suffix: String) throws {
        let scratch = Scratch()
        let disk = FaultyDisk()
        var configuration = self.configuration([scratch])
        configuration.disk = disk
        let store = try VolumeStore(configuration, logger: quiet)
        try store.create(1, collection: "", replication: .single, ttl: .none, diskType: "")
            .put(1, [1])
        let paths = configuration.paths(0, VolumeName(collection: "", id: 1))
        disk.fail(.remove, "/1" + suffix, code: EIO, forever: true)
        #expect(throws: NeedleError.self) { try store.delete(1) }
        store.close()
        disk.heal()
        #expect(disk.exists(paths.info) && !paths.hasLostDataFile(disk))
        let reopened = try VolumeStore(configuration, logger: quiet)
        #expect(try reopened.volume(1)?.get(1) == (suffix == ".dat" ? [1] : nil))
        reopened.close()
    }

    @Test func aFullStoreSaysWhy() throws {
        let scratches = [Scratch(), Scratch()]
        let store = try VolumeStore(configuration(scratches, max: 1), logger: quiet)
        for id in VolumeID(1)...2 {
            _ = try store.create(id, collection: "", replication: .single, ttl: .none, diskType: "")
        }
        let text =
            "no room for another volume: \(scratches[0].path): holds 1 volumes, its maxVolumes; "
            + "\(scratches[1].path): holds 1 volumes, its maxVolumes"
        #expect(throws: NeedleError.diskFull(text)) {
            try store.create(3, collection: "", replication: .single, ttl: .none, diskType: "")
        }
        #expect(store.maxVolumesByDirectory == [1, 1])
        store.close()
    }

    @Test func writersFromManyThreadsAreAllAnswered() throws {
        let scratch = Scratch()
        let store = try VolumeStore(configuration([scratch]), logger: quiet)
        let volume = try store.create(
            1, collection: "", replication: .single, ttl: .none, diskType: "")
        let threads = (0..<4).map { lane in
            BackgroundThread {
                for index in 0..<200 {
                    let key = NeedleKey(lane * 1000 + index + 1)
                    _ = try? volume.put(key, pattern(key, 64))
                }
            }
        }
        for thread in threads { thread.join() }
        for lane in 0..<4 {
            for index in 0..<200 {
                let key = NeedleKey(lane * 1000 + index + 1)
                #expect(try volume.get(key) == pattern(key, 64))
            }
        }
        #expect(volume.info.fileCount == 800)
        store.close()
        let again = try VolumeStore(configuration([scratch]), logger: quiet)
        #expect(try again.volume(1)?.get(3200) == pattern(3200, 64))
        again.close()
    }

    @Test func tooManyWaitingWritesAreRefused() throws {
        let bench = Bench()
        let volume = try bench.create()
        let gate = Completion<Bool>()
        let responded = Counter()
        let refused = Counter()
        let isBusy = Completion<Bool>()
        volume.enqueue(
            .exclusive {
                isBusy.complete(true)
                _ = gate.wait()
            })
        _ = isBusy.wait()
        let total = OperationQueue.maximumCount + 100
        let all = Completion<Bool>()
        for index in 0..<total {
            volume.write(
                NeedleKey(index + 1), cookie: 1,
                NeedleContent(body: .bytes(ByteBuffer(integer: UInt8(1))))
            ) { result in
                if case .failure(.overloaded) = result { _ = refused.next() }
                if responded.next() == total { all.complete(true) }
            }
        }
        gate.complete(true)
        _ = all.wait()
        #expect(refused.count == 100)
        volume.close()
    }
}
