import Glibc
import Model
import Platform
import Testing

@testable import Needles

/// Directories that cannot be used when a server starts.
@Suite struct DirectoryTests {
    /// What can be the matter with a directory when a server starts.
    enum HealthIssue: CaseIterable {
        case isFile, hasNoReadableID, cannotBeListed
    }

    private func configuration(
        _ paths: [String], _ disk: any Disk = PosixDisk()
    ) -> StoreConfiguration {
        var configuration = StoreConfiguration(
            directories: paths.map { .init(path: $0, maxVolumes: 10) })
        configuration.disk = disk
        configuration.commitThreads = 2
        configuration.openWaitSeconds = 60
        return configuration
    }

    @Test(arguments: HealthIssue.allCases)
    func oneBadDirectoryDoesNotStopTheOthers(issue: HealthIssue) throws {
        let scratch = Scratch()
        let good = Scratch()
        let disk = FaultyDisk()
        let bad = scratch.file("bad")
        let reason: String
        switch issue {
        case .isFile:
            try scratch.write("bad", [1])
            reason = "\(bad)/volume.lock: Not a directory"
        case .hasNoReadableID:
            try VolumeStore.makeDirectories(bad + "/vol_dir.uuid")
            reason = "Is a directory"
        case .cannotBeListed:
            disk.fail(.list, "/bad", code: EIO, forever: true)
            reason = "list \(bad): Input/output error"
        }
        let store = try VolumeStore(configuration([bad, good.path], disk), logger: quiet)
        _ = try store.create(
            1, collection: "", replication: .single, ttl: .none, diskType: "")
        #expect(good.names.contains("1.dat"))
        #expect(store.usableDirectories == [good.path] && store.maxVolumesByDirectory == [0, 10])
        #expect(store.directoryIDs == ["", store.serverID])
        let id = String(decoding: try good.bytes("vol_dir.uuid"), as: UTF8.self)
        #expect(store.serverID == id)
        let statuses = store.directoryStatuses
        #expect(statuses.map(\.path) == [bad, good.path])
        #expect(statuses[0].problem?.contains(reason) == true, "\(statuses[0])")
        #expect(statuses[1].problem == nil)
        #expect(store.startReport.contains { $0.hasPrefix("\(bad): not used") })
        store.close()

        let error = #expect(throws: NeedleError.self) {
            try VolumeStore(configuration([bad], disk), logger: quiet)
        }
        #expect(error?.description.contains(reason) == true)
    }

    @Test func aDirectoryOfAnotherProcessIsNotPassedOver() throws {
        let scratches = [Scratch(), Scratch()]
        let store = try VolumeStore(configuration([scratches[1].path]), logger: quiet)
        #expect(throws: NeedleError.inUse(directory: scratches[1].path, pid: Int(getpid()))) {
            try VolumeStore(configuration(scratches.map(\.path)), logger: quiet)
        }
        store.close()
    }
}
