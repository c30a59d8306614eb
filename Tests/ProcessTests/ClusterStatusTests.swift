import AdminDocuments
import Foundation
import Testing

@testable import ClusterCommands
@testable import Program

extension BlackBox {
    @Suite("Command line: cluster status") struct ClusterStatusTests {
        @Test("all right, then a copy is missing, then nobody answers")
        func status() throws {
            let cluster = try AdminCluster(servers: 2)
            _ = try cluster.upload("two copies", "-replication=001")
            let good = try cluster.run("cluster status")
            #expect(good.code == 0, "\(good)")
            #expect(good.output.hasPrefix("Cluster is healthy: "))
            for number in 0..<2 { #expect(good.output.contains(try cluster.server(number))) }

            let gone = try cluster.server(1)
            cluster.servers[1].signal(SIGTERM)
            #expect(cluster.servers[1].wait() == 0)
            try cluster.waitUntil("missing", "cluster status") { $0.code == 1 }
            let bad = try cluster.run("cluster status")
            #expect(bad.code == 1)
            #expect(bad.output.hasPrefix("Gets work. Puts fail.\n"), "\(bad)")
            #expect(bad.output.contains("Volume server \(gone) is disconnected: "))
            #expect(bad.output.contains("under-replicated"))
            #expect(bad.output.contains("Restart \(gone)."))
            #expect(bad.errors == "weed: 1 problem found\n")
            let json = try cluster.run("cluster status -o json")
            #expect(json.code == 1)
            let report = try JSONDecoder().decode(ClusterReport.self, from: Data(json.output.utf8))
            #expect(report.troubles.count == 1)
            #expect(report.troubles.first?.seconds != nil)
            #expect(report.servers?.map(\.address) == [try cluster.server(0)])
            var pair = report
            pair.masters += report.masters
            #expect(pair.text.contains("2 of 2 up (two voting masters tolerate no failure)"))
            pair.masters[1].role = "learner"
            #expect(pair.text.contains("2 of 2 up\n"))

            cluster.master.signal(SIGTERM)
            _ = cluster.master.wait()
            let silent = try cluster.run("cluster status")
            #expect(silent.code == 1)
            #expect(silent.errors.hasPrefix("weed: cannot reach any master (127.0.0.1:"))
            #expect(try cluster.run("cluster status -o yaml").code == 2)
        }
    }
}
