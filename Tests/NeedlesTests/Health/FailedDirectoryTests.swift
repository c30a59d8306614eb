import Glibc
import Model
import Platform
import Testing

@testable import Needles

/// A store with two directories, of which the first has the volumes 1 and 2.
@Suite struct FailedDirectoryTests {
    private let scratch = Scratch()
    private let disk = FaultyDisk()

    init() throws {
        let store = try VolumeStore(.server([scratch.file("one")]), logger: quiet)
        for id in VolumeID(1)...2 { try store.createPlain(id).put(1, pattern(1, 30_000)) }
        store.close()
    }

    private func open(probeSeconds: Int) throws -> VolumeStore {
        var settings = StoreConfiguration.server(["one", "two"].map(scratch.file))
        settings.disk = disk
        settings.stallTimeout = .seconds(60)
        settings.probeSeconds = probeSeconds
        return try VolumeStore(settings, logger: quiet)
    }

    private func failReads() { disk.fail { $0 == .read && $1.contains("/one/") ? EIO : nil } }

    private func wait(until isMet: () -> Bool) throws {
        for _ in 0..<6000 where !isMet() { usleep(10_000) }
        try #require(isMet())
    }

    @Test func anIdleDirectoryFailsKeepsItsFilesAndReturns() throws {
        let store = try open(probeSeconds: 1)
        defer { store.close() }
        let before = store.volume(1)
        failReads()
        try wait { !store.isInService(0) }
        #expect(store.volumes.isEmpty && store.problems.map(\.kind) == [.failed])
        #expect(throws: NeedleError.self) { try store.delete(1) }
        #expect(try store.createPlain(2).directory == 1)

        disk.heal()
        try wait { store.volume(1) != nil }
        #expect(store.volume(1) !== before && store.volume(2)?.directory == 1)
        #expect(try store.volume(1)?.get(1) == pattern(1, 30_000))
        #expect(store.problems.contains { $0.kind == .duplicates })
    }

    @Test func aFailedReadFindsADiskThatIsNotProbed() throws {
        let store = try open(probeSeconds: 0)
        defer { store.close() }
        failReads()
        #expect(throws: NeedleError.self) { try store.volume(1)?.read(1, cookie: 0) }
        try wait { !store.isInService(0) }
    }

    @Test func aRestartClosesAnUnreadableDirectory() throws {
        failReads()
        let store = try open(probeSeconds: 0)
        defer { store.close() }
        #expect(store.usableDirectories == [scratch.file("two")])
    }

    @Test(arguments: [("1.dat", EIO, false), (".dat", ENOMEM, false), (".dat", EIO, true)])
    func onlyDeviceErrorsInAllFilesFailADirectory(suffix: String, code: CInt, hasFailed: Bool) {
        disk.fail(.read, suffix, code: code, forever: true)
        let health = DirectoryHealth()
        let probe = ReadProbe(
            samples: ["1.dat", "2.dat", "vol_dir.uuid"].map {
                .path(scratch.file("one/" + $0), on: disk)
            })
        for _ in 0..<100 { _ = health.tick(period: 0) { [probe] } }
        #expect(disk.count(.read, "1.dat") == 0)
        for _ in 0..<2 { _ = health.tick(period: 1) { [probe] } }
        #expect(health.hasFailed == hasFailed)
    }
}
