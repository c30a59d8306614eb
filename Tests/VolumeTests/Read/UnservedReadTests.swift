import Foundation
import HTTPServer
import Model
import Needles
import Testing
import ReplicaControl

@testable import Volume

@Suite("Volumes that only SeaweedFS serves")
struct UnservedReadTests {
    private func run(
        master: (any MasterPeer)? = nil, _ body: (ServiceFixture) async throws -> Void
    ) async throws {
        try await ServiceFixture.run(
            { configuration in
                let directory = configuration.store.directories[0].path
                try? Data(#"{"files":[{}]}"#.utf8).write(
                    to: URL(filePath: "\(directory)/cold_40.vif"))
                configuration.readMode = .proxy
            }, master: master, body)
    }

    @Test("Their files are not missing, and every answer says how to bring them back")
    func named() async throws {
        try await run { server in
            let read = try await server.send("GET", "/40,01637037d6")
            #expect(read.status == 501)
            #expect(read.text.hasPrefix("volume 40 is not served here: its data is in a remote"))
            #expect(read.text.contains("tier.download -volumeId=40 -collection=cold"))
            let written = try await server.post("/40,01637037d6", [1])
            #expect(written.status == 500 && written.text.contains("tier.download"))
            let deleted = try await server.send("DELETE", "/40,01637037d6")
            #expect(deleted.status == 500 && deleted.text.contains("tier.download"))
            let status = try await server.send("GET", "/status")
            #expect(status.text.contains(#""UnservedVolumes":[{"Id":40,"Collection":"cold","#))
            let problems = server.service.makeReport().condition.problems.texts
            #expect(
                problems[server.directory]?.hasSuffix("tier: volumes 40") == true, "\(problems)")
            let page = try await server.send("GET", "/ui/index.html")
            #expect(page.text.contains("<li>volume 40: its data is in a remote"))
            #expect(try await server.send("GET", "/41,01637037d6").status == 404)
        }
    }

    @Test("Servers of SeaweedFS that have the volume are asked")
    func elsewhere() async throws {
        let respond: @Sendable (HTTPRequest, Exchange) -> Void = { request, exchange in
            exchange.respond(request.path.hasPrefix("/40,01") ? 200 : 404, body: .empty)
        }
        try await FakeReplica.run(respond) { address, _ in
            let master = ScriptedMaster()
            master.set(40, [address])
            try await run(master: master) { (server) async throws in
                #expect(try await server.send("GET", "/40,01637037d6").status == 200)
                #expect(try await server.send("GET", "/40,02637037d6").status == 404)
            }
        }
    }
}
