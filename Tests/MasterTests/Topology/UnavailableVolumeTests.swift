import Allocation
import Cluster
import Model
import ReplicaControl
import Locks
import Testing

@testable import Master

@Suite struct UnavailableVolumeTests {
    @Test func aRestartedMasterRemembersTheVolumesOfAServerThatIsDown() async throws {
        try await withDirectory { directory in
            try await withMaster(in: directory) { master in
                let server = FakeServer("127.0.0.1:8080")
                for id: VolumeID in [2, 4, 7] { server.add(VolumeInfo(id: id)) }
                try await master.core.report(server.report, from: server)
                await settled { master.core.topology.catalog.volumeCount == 3 }
            }
            try await withMaster(in: directory, change: { $0.warmUpSeconds = 0 }) { master in
                for (id, status) in [1: 404, 2: 503, 3: 404, 4: 503, 7: 503, 8: 404] {
                    let response = try await http(master.port, "GET", "/dir/lookup?volumeId=\(id)")
                    #expect(response.status == status, "volume \(id)")
                }
            }
        }
    }

    @Test func volumeOfDisconnectedServerIsUnavailableNotMissing() async throws {
        try await withMaster { master in
            let server = FakeServer("127.0.0.1:8080")
            server.add(VolumeInfo(id: 4))
            try await master.core.report(server.report, from: server)
            await settled { master.core.topology.catalog[4] != nil }
            master.core.disconnected(server.id)
            for path in ["/dir/lookup?volumeId=4", "/4,01637037d6"] {
                let response = try await http(master.port, "GET", path)
                #expect(response.status == 503)
                #expect(response.body.contains("volume id 4 is temporarily unavailable"))
            }
            #expect(throws: PeerError.self) { try master.core.locations(of: 4) }
            #expect(try await http(master.port, "GET", "/dir/lookup?volumeId=5").status == 404)
            // deleted is not absent
            try await master.core.report(server.report, from: server)
            try await server.deleteVolume(4)
            server.add(VolumeInfo(id: 6))
            try await master.core.report(server.report, from: server)
            await settled { master.core.topology.catalog[4] == nil }
            #expect(try await http(master.port, "GET", "/dir/lookup?volumeId=4").status == 404)
        }
    }

    @Test(arguments: [Absence?.some(.unmounted), .failed, .opening, nil])
    func aVolumeThatItsServerDoesNotListIsUnavailable(_ absence: Absence?) async throws {
        let cluster = try await ManagedCluster("a")
        cluster.servers[0].update {
            $0.volumes[3] = nil
            $0.absences[3] = absence
        }
        await settled { cluster.core.shared.withLock { $0.leader?.scheduler.isBusy(3) == false } }
        if case .unavailable = cluster.core.lookUp(3) {} else { Issue.record("not unavailable") }
    }
}
