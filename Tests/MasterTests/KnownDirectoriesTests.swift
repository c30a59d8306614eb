import FoundationEssentials
import Model
import Platform
import Testing
import Wire

@testable import Master

/// What a master remembers of the disks of volume servers.
@Suite struct KnownDirectoriesTests {
    private func beat(_ url: String, directory: String, _ volumes: [VolumeID]?) -> Heartbeat {
        var beat = Heartbeat(server: ServerIdentity(id: directory, url: url, disks: [directory]))
        guard let volumes else { return beat }
        beat.volumes = volumes.map { VolumeInfo(id: $0) }
        beat.paths = ["/data"]
        beat.maxVolumes = ["": 8]
        return beat
    }

    private func held(_ known: KnownDirectories, _ url: String) -> [String: [VolumeID]] {
        Dictionary(
            uniqueKeysWithValues: known.records(of: url).map { ($0.id, $0.volumes.map(\.id)) })
    }

    @Test func directoriesAreRememberedAcrossStopsAndRestarts() throws {
        let path = FileManager.default.temporaryDirectory.appending(path: "known-\(UUID())").path()
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        let lane = WorkerPool(name: "files", count: 1)
        let known = KnownDirectories(directory: path, lane: lane)
        known.note(beat("a:1", directory: "first", [1, 2]))
        var delta = beat("a:1", directory: "first", nil)
        (delta.added, delta.removed) = ([VolumeInfo(id: 3)], [1])
        known.note(delta)
        var leaving = beat("a:1", directory: "first", [])
        leaving.maxVolumes = [:]
        known.note(leaving)
        known.note(beat("a:1", directory: "second", []))
        known.note(beat("a:1", directory: "third", [4]))
        lane.shutdown()

        let restarted = KnownDirectories(directory: path, lane: lane)
        #expect(held(restarted, "a:1") == ["first": [2, 3], "third": [4]])
        restarted.note(beat("b:1", directory: "first", [2, 3]))
        #expect(held(restarted, "a:1") == ["third": [4]])
    }

    @Test func anAcceptedLossIsForgotten() throws {
        var topology = Topology(volumeSizeLimit: 30 << 30, acceptedVolumeID: 10)
        let link = ServerLink(connection: 1, peer: FakeServer("a:1"))
        try topology.take(beat("a:1", directory: "first", [1]), from: link, now: .now)
        topology.disconnect("first")
        var empty = beat("a:1", directory: "second", [])
        topology.departed.noteLosses(empty)
        #expect(topology.departed.had(1), "the server may not know of the loss")
        empty.problems = ["/data": "remove /data/missing-volumes"]
        topology.departed.noteLosses(empty)
        #expect(topology.departed.had(1))
        empty.problems = [:]
        topology.departed.noteLosses(empty)
        #expect(!topology.departed.had(1))
    }

    @Test func volumesOfAnUnusableDirectoryAreUnavailableAfterARestart() throws {
        let record = DirectoryRecord.parse(Array("directory second 1 /other a:1\n".utf8))
        try #require(record.map(\.server) == ["a:1"])
        let problems = [
            ["/other": DirectoryRecord.unusablePrefix]: true,
            ["/other": "remove /other/missing-volumes"]: true,
            [ProblemPlace.volumes(in: "/other"): "volume 2: bad superblock"]: true,
            ["/other": "full"]: false, [:]: false,
        ]
        for (problem, isUnavailable) in problems {
            var topology = Topology(volumeSizeLimit: 30 << 30, acceptedVolumeID: 10)
            var beat = self.beat("a:1", directory: "first", [1])
            beat.problems = problem
            let link = ServerLink(connection: 1, peer: FakeServer("a:1"))
            try topology.take(beat, from: link, now: .now)
            #expect(
                (topology.unavailability(of: 2) { record } != nil) == isUnavailable, "\(problem)")
        }
    }

    @Test func volumesThatReturnedAreNotAwayWithARemovedDirectory() throws {
        var topology = Topology(volumeSizeLimit: 30 << 30, acceptedVolumeID: 10)
        let link = ServerLink(connection: 1, peer: FakeServer("a:1"))
        var both = beat("a:1", directory: "first", [1, 2])
        both.server = ServerIdentity(id: "first", url: "a:1", disks: ["first", "second"])
        both.server.directories = ["first", "second"]
        try topology.take(both, from: link, now: .now)
        topology.disconnect("first")
        var one = beat("a:1", directory: "first", [1])
        one.server.directories = ["first"]
        try topology.take(one, from: link, now: .now)
        topology.departed.noteLosses(one)
        #expect(!topology.departed.had(1) && topology.departed.had(2))
    }

    @Test func aSmallDiskGetsSeveralSmallerVolumes() throws {
        var topology = Topology(volumeSizeLimit: 30 << 30, acceptedVolumeID: 10)
        var beat = self.beat("a:1", directory: "first", [1])
        beat.diskSpace = ["": DiskSpace(total: 2 << 30, free: 1 << 30)]
        let link = ServerLink(connection: 1, peer: FakeServer("a:1"))
        for (size, wantsRoom) in [(UInt64(100 << 20), false), (300 << 20, true)] {
            beat.volumes?[0].size = size
            try topology.take(beat, from: link, now: .now)
            #expect(topology.layouts[0].writables == [1])
            #expect(topology.layouts[0].wantsRoom == wantsRoom)
        }
    }
}
