import Allocation
import Cluster
import Model
import Synchronization
import Testing
import ReplicaControl

@testable import Master

@Suite struct HeartbeatTests {
    private func identity(
        _ url: String, id: String? = nil, directories: Set<String> = []
    ) -> ServerIdentity {
        ServerIdentity(
            id: id ?? url, url: url, directories: directories, disks: directories.sorted())
    }

    private func heartbeat(
        _ server: ServerIdentity, volumes: [VolumeInfo]? = nil, slots: [String: Int] = ["": 8]
    ) -> Heartbeat {
        var heartbeat = Heartbeat(server: server)
        heartbeat.maxVolumes = slots
        heartbeat.volumes = volumes
        return heartbeat
    }

    private func link(_ connection: ConnectionID) -> ServerLink {
        ServerLink(connection: connection, peer: FakeServer("any"))
    }

    private func refusal(
        _ core: MasterCore, _ heartbeat: Heartbeat, _ connection: ConnectionID
    ) async -> String? {
        do {
            try await core.take(heartbeat, from: link(connection))
            return nil
        } catch {
            return "\(error)"
        }
    }

    // MARK: Lists

    @Test func listsAndDeltasAreKeptApart() async throws {
        let core = try await makeCore()
        let server = identity("a:1")
        try await core.take(
            heartbeat(server, volumes: [VolumeInfo(id: 1, size: 500, fileCount: 3)]), from: link(1))
        var delta = Heartbeat(server: server)
        delta.added = [VolumeInfo(id: 2), VolumeInfo(id: 1, readOnlyReason: "marked")]
        try await core.take(delta, from: link(1))
        #expect(core.topology.volumes.keys.sorted() == [1, 2])
        // A delta knows no sizes: they stay.
        let held = core.topology.servers.values.first?.volumes[1]?.info
        #expect(held?.size == 500 && held?.fileCount == 3 && held?.isReadOnly == true)
        // A message without a list says nothing of the whole, nor of the slots.
        try await core.take(Heartbeat(server: server), from: link(1))
        #expect(core.topology.volumes.count == 2)
        #expect(core.topology.slots.max == 8)
        var gone = Heartbeat(server: server)
        gone.removed = [2]
        try await core.take(gone, from: link(1))
        #expect(core.topology.volumes.keys.sorted() == [1])
        try await core.take(heartbeat(server, volumes: []), from: link(1))
        #expect(core.topology.volumes.isEmpty)
        core.topology.checkInvariants()
    }

    @Test func aSlotCountOfZeroChangesNothing() async throws {
        let core = try await makeCore()
        let server = identity("a:1")
        try await core.take(heartbeat(server, slots: ["": 8, "ssd": 2]), from: link(1))
        try await core.take(heartbeat(server, slots: ["": 0, "ssd": 3]), from: link(1))
        #expect(core.topology.slots.max == 11)
        try await core.take(heartbeat(server, slots: ["hdd": .max]), from: link(1))
        #expect(core.topology.slots.max == ServerStorage.slotLimit)
    }

    // MARK: Who may join

    @Test func theEndOfAnEarlierStreamDoesNoHarm() async throws {
        let core = try await makeCore()
        let server = identity("a:1", directories: ["d1"])
        try await core.take(heartbeat(server, volumes: [VolumeInfo(id: 1)]), from: link(1))
        try await core.take(heartbeat(server, volumes: [VolumeInfo(id: 1)]), from: link(2))
        #expect(
            await refusal(core, heartbeat(server), 1)
                == "a:1 opened a newer heartbeat stream, which replaces this one")
        core.disconnected(connection: 1)
        #expect(core.assignNow(try assignRequest())?.fid.volume == 1)
        core.disconnected(connection: 2)
        #expect(core.assignNow(try assignRequest()) == nil)
        #expect(core.topology.servers.isEmpty)
        #expect(core.topology.directoryOwners.isEmpty)
        core.topology.checkInvariants()
    }

    @Test func directoriesServedTwiceAreRefusedWithBothPlaces() async throws {
        let core = try await makeCore()
        let first = identity("a:1", directories: ["d1", "d2"])
        try await core.take(heartbeat(first, volumes: [VolumeInfo(id: 1)]), from: link(1))
        let copy = identity("b:1", directories: ["d2", "d3"])
        #expect(
            await refusal(core, heartbeat(copy, volumes: [VolumeInfo(id: 1)]), 2)
                == "b:1 and a:1 serve the same directories (d2): stop one of them; a copied "
                + "directory needs its own id")
        #expect(core.topology.servers.count == 1)
        #expect(core.assignNow(try assignRequest())?.target.url == "a:1")
        // Once the first is gone the other may have them.
        core.disconnected(connection: 1)
        // Not volume 1, which the catalog may have recorded in d1 by now.
        try await core.take(heartbeat(copy, volumes: [VolumeInfo(id: 2)]), from: link(3))
        #expect(core.assignNow(try assignRequest())?.target.url == "b:1")
    }

    @Test func aServerIDInUseIsRefusedButAMovedServerIsNot() async throws {
        let core = try await makeCore()
        let first = identity("a:1", id: "n1", directories: ["d1"])
        try await core.take(heartbeat(first, volumes: [VolumeInfo(id: 1)]), from: link(1))
        let other = identity("b:1", id: "n1", directories: ["d9"])
        #expect(
            await refusal(core, heartbeat(other), 2)
                == "volume server id n1 of b:1 (directory d9) is already in use by a:1 (directory "
                + "d1): give one of them a different -id")
        // A copied directory has the id of its original, and is not it.
        let moved = identity("c:1", id: "n1", directories: ["d1"])
        #expect(
            await refusal(core, heartbeat(moved, volumes: [VolumeInfo(id: 1)]), 2)
                == "c:1 and a:1 serve the same directories (d1): stop one of them; a copied "
                + "directory needs its own id")
        #expect(core.assignNow(try assignRequest())?.target.url == "a:1")
        core.disconnected(connection: 1)
        try await core.take(heartbeat(moved, volumes: [VolumeInfo(id: 1)]), from: link(3))
        #expect(core.assignNow(try assignRequest())?.target.url == "c:1")
        #expect(core.topology.servers.count == 1)
    }

    @Test func aForeignClusterIsRefused() async throws {
        let core = try await makeCore()
        var foreign = heartbeat(identity("a:1"), volumes: [VolumeInfo(id: 1)])
        foreign.topologyID = "another"
        #expect(
            await refusal(core, foreign, 1)
                == "a:1 belongs to cluster another, but this master to another cluster, "
                + "a-topology. If this master's directory was lost, copy cluster.json here from a "
                + "-dir of that server, stop this master, then run: weed raft adopt "
                + "-mdir=/nowhere/adopted -from=cluster.json -address=127.0.0.1:9333, and start "
                + "it with -mdir=/nowhere/adopted. Otherwise check -mserver on that server"
        )
        // clients hear of it while there is nobody else
        await #expect {
            try await core.assign(try assignRequest())
        } throws: { error in
            "\(error)".contains("no volume server is connected; a:1 belongs to cluster another")
        }
        #expect(core.topology.servers.isEmpty)
        foreign.topologyID = "a-topology"
        #expect(await refusal(core, foreign, 1) == nil)
    }

    @Test func aVolumeTwiceOnOneServerTakesNoFiles() async throws {
        let core = try await makeCore()
        let server = identity("a:1")
        let twice = [VolumeInfo(id: 1), VolumeInfo(id: 1, diskID: 2)]
        try await core.take(heartbeat(server, volumes: twice), from: link(1))
        #expect(
            core.topology.volumes[1]?.reason?.description
                == "a:1 has it in directories 0 and 2: move one out of its directory but keep it, "
                + "as it may have files that the other lacks")
        try await core.take(heartbeat(server, volumes: twice), from: link(1))
        #expect(core.topology.volumes[1]?.reason != nil)
        try await core.take(heartbeat(server, volumes: [VolumeInfo(id: 1)]), from: link(1))
        #expect(core.topology.volumes[1]?.reason == nil)
    }

    // MARK: Absurd reports

    @Test func absurdReportsAreRefusedAndChangeNothing() async throws {
        let memory = MemoryCluster()
        let core = try await makeCore(state: memory)
        let good = identity("good:1")
        try await core.take(heartbeat(good, volumes: [VolumeInfo(id: 1)]), from: link(1))
        let before = memory.state
        let many = [VolumeInfo](
            repeating: VolumeInfo(id: 7), count: Topology.serverVolumeLimit + 1)
        #expect(
            await refusal(core, heartbeat(identity("bad:1"), volumes: many), 2)
                == "bad:1 reports 131073 volumes, the limit is 131072")
        let long = String(repeating: "x", count: 300)
        for absurd in [
            ServerIdentity(id: long, url: "bad:1"),
            ServerIdentity(id: "b", url: "bad:1", rack: long),
            ServerIdentity(id: "", url: "bad:1"), ServerIdentity(id: "b", url: ""),
        ] {
            #expect(await refusal(core, heartbeat(absurd), 2) != nil)
        }
        let named = [VolumeInfo(id: 3, collection: long)]
        #expect(
            await refusal(core, heartbeat(identity("bad:1"), volumes: named), 2)
                == "bad:1: its collection or disk type of volume 3 has 300 bytes, the limit is 255")
        let types = Dictionary(uniqueKeysWithValues: (0..<300).map { ("t\($0)", 1) })
        #expect(await refusal(core, heartbeat(identity("bad:1"), slots: types), 2) != nil)
        #expect(core.topology.servers.count == 1)
        #expect(memory.state.maxVolumeID == before.maxVolumeID)
        #expect(core.assignNow(try assignRequest())?.target.url == "good:1")
    }

    @Test func keysNoMasterGaveOutAreNotBelieved() async throws {
        let memory = MemoryCluster()
        let core = try await makeCore(state: memory)
        var absurd = heartbeat(identity("a:1"), volumes: [VolumeInfo(id: 1)])
        absurd.largestKey = .max
        try await core.take(absurd, from: link(1))
        #expect(core.assignNow(try assignRequest())?.fid.key == 1)
        absurd.largestKey = 50_000
        try await core.take(absurd, from: link(1))
        let key = try await core.assign(assignRequest()).fid.key
        // others gave it out, and perhaps more than is reported yet
        #expect(key > 50_000 + MasterCore.unknownKeys && key < 100_000 + MasterCore.unknownKeys)
        #expect(memory.state.keyCeiling > 50_000)
    }

    @Test func newClustersBeginAtDifferentKeys() async throws {
        var firstKeys: Set<NeedleKey> = []
        for _ in 0..<3 {
            let memory = MemoryCluster()
            let core = try await makeCore(state: memory) { $0.firstKeys = RescueMargins.firstKeys }
            try await core.take(
                heartbeat(identity("a:1"), volumes: [VolumeInfo(id: 1)]), from: link(1))
            let key = try await core.assign(assignRequest()).fid.key
            #expect(key > 1 << 36 && key < 1 << 40 && memory.state.keyCeiling > key)
            firstKeys.insert(key)
        }
        #expect(firstKeys.count == 3)
    }

    @Test func idsFarApartDoNotUseUpTheIDs() async throws {
        let core = try await makeCore()
        let step = VolumeID(1) << 20
        let sparse = (1..<200).map { VolumeInfo(id: $0 * step) }
        try await core.take(heartbeat(identity("a:1"), volumes: sparse), from: link(1))
        #expect(core.topology.acceptedVolumeID <= 17 * step)
        #expect(core.topology.volumes[199 * step]?.reason == .idNotAccepted)
    }
}
