import Model
import Testing
import Wire

@testable import Master

@Suite struct UnavailableVolumeTests {
    @Test func volumeOfDisconnectedServerIsUnavailableNotMissing() async throws {
        try await withMaster { master in
            let server = FakeServer("127.0.0.1:8080")
            server.add(VolumeInfo(id: 4))
            _ = try await master.peer.report(server.report, from: server)
            await master.peer.disconnected(server.id)
            for path in ["/dir/lookup?volumeId=4", "/4,01637037d6"] {
                let answer = try await http(master.port, "GET", path)
                #expect(answer.status == 503)
                #expect(answer.body.contains("volume id 4 is temporarily unavailable"))
            }
            await #expect(throws: PeerError.self) { try await master.peer.locations(of: 4) }
            #expect(try await http(master.port, "GET", "/dir/lookup?volumeId=5").status == 404)
            // deleted is not absent
            _ = try await master.peer.report(server.report, from: server)
            try await server.deleteVolume(4)
            server.add(VolumeInfo(id: 6))
            _ = try await master.peer.report(server.report, from: server)
            #expect(try await http(master.port, "GET", "/dir/lookup?volumeId=4").status == 404)
        }
    }
}
