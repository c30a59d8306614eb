import Log
import Model
import Platform
import Testing

@testable import Needles

@Suite struct MountingTests {
    private func store(_ scratch: Scratch) throws -> VolumeStore {
        var configuration = StoreConfiguration(directories: [
            .init(path: scratch.file("a"), maxVolumes: 4),
            .init(path: scratch.file("b"), maxVolumes: 4),
        ])
        configuration.sync = .none
        return try VolumeStore(configuration, logger: quiet)
    }

    private func make(_ id: VolumeID, in store: VolumeStore, _ collection: String = "") throws {
        let volume = try store.create(
            id, collection: collection, replication: .single, ttl: .none, diskType: "")
        try volume.put(1, pattern(UInt64(id), 50))
    }

    private func isAbsent(_ id: VolumeID, in store: VolumeStore) -> Bool {
        if case .absent = store.lookup(id) { true } else { false }
    }

    @Test func anUnmountedVolumeKeepsItsFilesAndComesBack() throws {
        let scratch = Scratch()
        let first = try store(scratch)
        try make(7, in: first)
        let slots = first.maxVolumesByDirectory
        try first.unmount(7)
        #expect(first.volumes.isEmpty && isAbsent(7, in: first))
        #expect(first.maxVolumesByDirectory.reduce(0, +) == slots.reduce(0, +) - 1)
        // its number is taken, and it is not deleted by mistake
        #expect(throws: NeedleError.exists(7)) { try make(7, in: first) }
        #expect(throws: NeedleError.noVolume(7)) { try first.delete(7) }
        try first.unmount(7)
        try first.mount(7)
        try first.mount(7)
        #expect(try first.volume(7)?.get(1) == pattern(7, 50))
        try first.volume(7)?.put(2, [2])
        try first.unmount(7)
        first.close()
        // as in SeaweedFS, the next start serves it
        let second = try store(scratch)
        #expect(try second.volume(7)?.get(2) == [2])
        second.close()
    }

    @Test func aVolumeThatWasPutThereIsMounted() throws {
        let scratch = Scratch()
        let other = Scratch()
        let source = try store(other)
        try make(9, in: source, "pics")
        source.close()
        let target = try store(scratch)
        #expect(throws: NeedleError.noVolume(9)) { try target.mount(9) }
        let place = other.names.first { name in
            PosixDisk().exists(other.file("\(name)/pics_9.dat"))
        }
        try PosixDisk().rename(
            other.file("\(try #require(place))/pics_9.dat"), to: scratch.file("b/pics_9.dat"))
        try target.mount(9)
        #expect(target.volume(9)?.collection == "pics")
        #expect(try target.volume(9)?.get(1) == pattern(9, 50))
        // what was unmounted goes with its collection
        try target.unmount(9)
        #expect(try target.deleteCollection("pics") == [9])
        #expect(!PosixDisk().exists(scratch.file("b/pics_9.dat")))
        target.close()
    }

    @Test func aVolumeThatCouldNotBeUsedIsMountedOnceMended() throws {
        let scratch = Scratch()
        let first = try store(scratch)
        try make(7, in: first)
        first.close()
        let place = PosixDisk().exists(scratch.file("a/7.dat")) ? "a/7" : "b/7"
        let note = try PosixDisk().open(scratch.file("\(place).note"), .createOrTruncate)
        try unsafe note.write([1].span.bytes, at: 0)
        let second = try store(scratch)
        #expect(second.failedVolumes.keys.contains(7))
        let error = #expect(throws: NeedleError.self) { try second.mount(7) }
        #expect(error?.description.contains("volume 7 is not served") == true)
        #expect(try second.mountNew().first?.contains("volume 7 is not served") == true)
        try PosixDisk().remove(scratch.file("\(place).note"))
        #expect(try second.mountNew().first?.contains("has recovered and is served") == true)
        #expect(try second.mountNew() == [])
        #expect(try second.volume(7)?.get(1) == pattern(7, 50))
        second.close()
    }

    @Test func whereCopiesGoIsRememberedInTheInfoFile() throws {
        let bench = Bench()
        let volume = try bench.create()
        try volume.configure(try ReplicaPlacement(parsing: "010"))
        #expect("\(volume.replication)" == "010")
        volume.close()
        let (again, _) = try bench.open()
        #expect("\(again.replication)" == "010")
        try again.configure(nil)
        #expect("\(again.replication)" == "000")
        again.close()
        #expect("\(try bench.open().volume.replication)" == "000")
    }
}
