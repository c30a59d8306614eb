import Model
import Needles
import Locks
import Testing
import ReplicaControl

@testable import Volume

/// What a server tells its master of its disks.
@Suite struct MissingVolumeTests {
    private final class Master: FakeMaster {
        let places = Mutex<[String]>([])

        func addresses(of volume: VolumeID) async throws(PeerError) -> [String] {
            places.withLock { $0 }
        }
    }

    @Test func aMissingVolumeIsReportedUntilItHasAllItsReplicas() async throws {
        let master = Master()
        try await ServiceFixture.run({ $0.store.keepsInventory = true }, master: master) {
            server async throws in
            let service = server.service
            let lost = DirectoryRecord.Volume(id: 9, collection: "", replicas: 2)
            await service.recall([
                DirectoryRecord(id: "earlier", time: 1, path: server.directory, volumes: [lost])
            ])
            #expect(try await server.send("GET", "/9,01637037d6").status >= 500)
            master.places.withLock { $0 = ["other:1", service.url] }
            await service.checkMissingVolumes()
            let problem = service.makeReport().condition.problems.texts[server.directory]
            #expect(problem?.hasPrefix("volumes 9 were in this directory") == true)
            master.places.withLock { $0 = ["other:1", "other:2"] }
            await service.checkMissingVolumes()
            #expect(service.makeReport().condition.problems.texts.isEmpty)
        }
    }

    @Test func twoDirectoriesOnOneDiskReportItsBytesOnce() async throws {
        try await ServiceFixture.run(
            { configuration in
                let path = configuration.store.directories[0].path + "/second"
                configuration.store.directories.append(.init(path: path, maxVolumes: 0))
            },
            { server async throws in
                let total = server.service.store.directoryStatuses[0].all
                #expect(server.service.makeReport().diskSpace[""]?.total == total)
            })
    }
}
