import Allocation
import Model
import ReplicaControl
import Testing

@testable import Master

@Suite struct ReducedPlacementTests {
    @Test func everyWaitingAssignGoesOnBesideABrokenLink() async throws {
        try await withMaster { master in
            let servers = (1...3).map { FakeServer("127.0.0.\($0):8080") }
            for server in servers { try await master.core.report(server.report, from: server) }
            await settled { master.core.topology.catalog.isEnabled }
            let layout = LayoutKey(
                collection: "", replication: try ReplicaPlacement(parsing: "002"))
            #expect(
                ReducedPlacement(topology: master.core.topology, layout: layout).placement == nil)

            var report = servers[0].report
            report.condition.peerFailures = [servers[1].url: "it answers no ping"]
            try await master.core.report(report, from: servers[0])
            var topology = master.core.topology
            let goesOn = (0..<2).map { _ in topology.beginReduction(of: layout) }
            #expect(goesOn == [true, true])
            #expect(topology.placement(of: layout).copies == 2)
        }
    }
}
