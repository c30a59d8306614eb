import HTTPServer
import Model
import Testing
import ReplicaControl

@testable import Master

@Suite struct ClusterReportTests {
    @Test func invalidJobsAreRefused() async throws {
        try await withMaster { master in
            let requests = [
                ("GET", "/vol/job", 405), ("POST", "/vol/jobs", 405), ("POST", "/vol/job", 400),
                ("POST", "/vol/job?volumeId=1&kind=melt", 400), ("GET", "/vol/jobs?id=x", 400),
                ("POST", "/vol/job?volumeId=1&kind=replication&replication=9x", 400),
                ("POST", "/vol/job?volumeId=1&kind=remove&node=a:1", 400),
                ("POST", "/vol/job?volumeId=1&kind=repair", 406),
                ("POST", "/vol/job/stop?id=1", 406),
                ("POST", "/vol/server/forget?node=a:1", 406),
                ("GET", "/vol/replicas?issue=odd", 400),
                ("GET", "/vol/replicas?issue=lost", 200), ("GET", "/vol/jobs", 200),
            ]
            for (method, path, status) in requests {
                let response = try await http(master.port, method, path)
                #expect(response.status == status, "\(path)")
            }
        }
    }

    @Test func aFollowerGivesTheLeadersReportOrAnError() async throws {
        try await withMasters { masters in
            let relayed = try await http(masters.ports[1], "GET", "/cluster/report").body
            #expect(relayed.hasPrefix(#"{"isLeader":false"#) && relayed.contains(#""volumes":0"#))
            #expect(relayed.contains("start a volume server"))

            await masters.servers[0].shutdown(grace: .zero)
            let failed = try await http(masters.ports[1], "GET", "/cluster/report")
            #expect(failed.status == 503 && failed.body.contains("has not supplied the report"))

            masters.cluster.elect(nil)
            let alone = try await http(masters.ports[1], "GET", "/cluster/report")
            #expect(alone.status == 200 && alone.body.contains("No leader"))
        }
    }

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
                    #""troubles":[],"masters":[{"address":"127.0.0.1:\#(port)","role":"leader","state":"up""#
                ))
            #expect(
                full.contains(
                    #""volumes":1,"volumesLackingCopies":0,"servers":[{"address":"127.0.0.1:8080""#)
            )
            #expect(try await http(port, "DELETE", "/cluster/report").status == 405)
        }
    }
}
