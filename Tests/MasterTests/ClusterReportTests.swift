import Model
import Testing
import Wire

@testable import Master

@Suite struct ClusterReportTests {
    @Test func report() async throws {
        try await withMaster { master in
            let port = master.port
            let empty = try await http(port, "GET", "/cluster/report").body
            #expect(
                empty.hasPrefix(#"{"isLeader":true,"leader":"127.0.0.1:\#(port)","topologyId":"#))
            #expect(
                empty.contains(#""troubles":[{"effect":"attention","title":"Next step: start a"#))
            let server = FakeServer("127.0.0.1:8080")
            server.add(VolumeInfo(id: 7))
            try await master.core.report(server.report, from: server)
            let full = try await http(port, "GET", "/cluster/report").body
            #expect(
                full.contains(
                    #""troubles":[],"masters":[{"address":"127.0.0.1:\#(port)","role":"leader"}]"#))
            #expect(
                full.contains(
                    #""volumes":1,"volumesLackingCopies":0,"servers":[{"address":"127.0.0.1:8080""#)
            )
            #expect(try await http(port, "DELETE", "/cluster/report").status == 405)
        }
    }
}
