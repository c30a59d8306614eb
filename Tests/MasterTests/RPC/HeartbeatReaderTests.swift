import Model
import Testing
import ReplicaControl
import WireMessages

@testable import Master

@Suite struct HeartbeatReaderTests {
    /// A message as it comes every few seconds.
    private static let wholeReport = MasterPb_Heartbeat.with {
        $0.ip = "10.0.0.1"
        $0.port = 8080
        $0.grpcPort = 18081
        $0.publicURL = "pub:80"
        $0.dataCenter = "dc1"
        $0.maxVolumeCounts = ["": 7, "ssd": 2]
        $0.diskTags = [
            .with { $0.maxVolumeCount = 7 },
            .with {
                $0.diskID = 1
                $0.type = "ssd"
                $0.maxVolumeCount = 2
            },
        ]
        $0.diskTotalBytes = ["": 1000, "ssd": 10]
        $0.diskFreeBytes = ["": 400, "ssd": 11]
        $0.maxFileKey = 99
        $0.locationUuids = ["u1", "u2"]
        $0.volumes = [
            .with {
                $0.id = 5
                $0.replicaPlacement = 10
                $0.ttl = 3 << 8 | 1
                $0.size = 77
                $0.readOnly = true
            }
        ]
        $0.topologyID = "x"
    }

    @Test func theFirstAddressFixesWhoSpeaks() throws {
        var reader = HeartbeatReader()
        func read(_ message: MasterPb_Heartbeat) -> Heartbeat? { reader.read(message) }
        #expect(read(.with { $0.hasNoEcShards_p = true }) == nil)
        #expect(
            read(
                .with {
                    $0.ip = "10.0.0.1"
                    $0.port = 0
                }) == nil)
        let full = try #require(read(Self.wholeReport))
        #expect(
            full.server
                == ServerIdentity(
                    id: "10.0.0.1:8080", url: "10.0.0.1:8080", publicURL: "pub:80",
                    grpcPort: 18081, dataCenter: "dc1", directories: ["u1", "u2"],
                    disks: ["u1", "u2"]))
        #expect(full.maxVolumes == ["": 7, "ssd": 2])
        #expect(
            full.directorySlots == [
                0: DirectorySlots(diskType: "", maxVolumes: 7),
                1: DirectorySlots(diskType: "ssd", maxVolumes: 2),
            ])
        #expect(full.diskSpace[""] == DiskSpace(total: 1000, free: 400))
        #expect(full.diskSpace["ssd"] == DiskSpace(total: 10, free: 10))
        #expect(full.largestKey == 99 && full.topologyID == "x")
        let volume = try #require(full.volumes?.first)
        #expect(volume.replication.description == "010" && volume.ttl.description == "3m")
        #expect(volume.size == 77 && volume.isReadOnly)
        // A delta has neither public address nor directories; they stay.
        let delta = try #require(
            read(
                .with {
                    $0.ip = "10.0.0.1"
                    $0.port = 8080
                    $0.newVolumes = [.with { $0.id = 6 }]
                    $0.deletedVolumes = [.with { $0.id = 6 }, .with { $0.id = 5 }]
                }))
        #expect(delta.server == full.server)
        #expect(delta.volumes == nil && delta.added.map(\.id) == [6] && delta.removed == [5])
        #expect(read(.with { $0.hasNoVolumes_p = true })?.volumes == [])
        // Neither has one that tells of maintenance only.
        let state = read(
            .with {
                $0.ip = "10.0.0.1"
                $0.port = 8080
                $0.state = .with { $0.maintenance = true }
            })
        #expect(state?.server == full.server && state?.condition?.isInMaintenance == true)
    }
}
