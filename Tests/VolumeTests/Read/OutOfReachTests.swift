import Foundation
import HTTPServer
import Model
import Needles
import Testing
import ReplicaControl

@testable import Volume
@testable import VolumeAPI

@Suite("Volumes that may lie in a directory that cannot be used")
struct OutOfReachTests {
    /// Runs `body` with a server of two directories, of which one is a file.
    private func run(
        master: (any MasterPeer)? = nil, _ body: (ServiceFixture) async throws -> Void
    ) async throws {
        try await ServiceFixture.run(
            { configuration in
                let bad = configuration.store.directories[0].path + "/bad"
                try? Data().write(to: URL(filePath: bad))
                configuration.store.directories.append(.init(path: bad, maxVolumes: 8))
                configuration.readMode = .proxy
            }, master: master, body)
    }

    @Test("Nobody hears that their files do not exist")
    func unknown() async throws {
        try await run { server in
            let place = "volume 9 not found on \(server.service.url): it may be in "
            #expect(try await server.send("GET", "/9,01637037d6").status == 500)
            let deleted = try await server.send("DELETE", "/9,01637037d6")
            #expect(deleted.status == 500 && deleted.text.contains(place))
            #expect(deleted.text.contains("/bad, which is not used"))
            let written = try await server.post("/9,01637037d6", [1])
            #expect(written.status == 500 && written.text.contains(place))
            let batch = try await server.send("POST", "/delete?fid=9,01637037d6", body: [])
            #expect(batch.text.contains(place))
            let refused = await #expect(throws: PeerError.self) {
                try await VolumePeer(service: server.service).deleteVolume(9)
            }
            #expect(refused?.kind == .refused)
            // one that is here is known as before
            #expect(try await server.send("GET", "/3,01637037d6").status == 404)
        }
    }

    @Test("Other servers are asked first, and believed")
    func elsewhere() async throws {
        let respond: @Sendable (HTTPRequest, Exchange) -> Void = { request, exchange in
            exchange.respond(request.path.hasPrefix("/9,01") ? 200 : 404, body: .empty)
        }
        try await FakeReplica.run(respond) { address, _ in
            let master = ScriptedMaster()
            master.set(9, [address])
            try await run(master: master) { (server) async throws in
                #expect(try await server.send("GET", "/9,01637037d6").status == 200)
                #expect(try await server.send("GET", "/9,02637037d6").status == 404)
                #expect(try await server.send("GET", "/8,02637037d6").status == 500)
                #expect(try await server.send("DELETE", "/9,02637037d6").status == 404)
            }
        }
    }
}
