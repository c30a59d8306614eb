import Model
import Pages
import Testing

@testable import Master
@testable import MasterAPI

@Suite(.timeLimit(.minutes(2))) struct UnplacedDefaultsTests {
    @Test func aDefaultThatLacksServersIsReportedBeforeAnyUpload() async throws {
        let core = try await makeCore { $0.defaultReplication = ReplicaPlacement(stored: 10) }
        func issues(after server: FakeServer) async throws -> [HealthIssue] {
            try await core.report(server.report, from: server)
            return HealthIssues(core: core).all(ClusterView.of(core))
        }
        let oneRack = try await issues(after: FakeServer("a:1", rack: "a"))
        #expect(oneRack.map(\.effect) == [.unwritable])
        #expect(oneRack.first?.reasons.first?.hasPrefix("replication 010 needs 2 racks") == true)
        let otherDisk = try await issues(after: FakeServer("b:1", rack: "b", slots: ["ssd": 8]))
        #expect(otherDisk.map(\.effect) == [.note])
        #expect(try await issues(after: FakeServer("c:1", rack: "b")).isEmpty)
    }

    @Test func aForcedRuleIsNoted() async throws {
        try await withMaster { master in
            let core = master.core
            let server = FakeServer("a:1")
            try await core.report(server.report, from: server)
            try await core.awaitCatalog()
            _ = try await http(master.port, "POST", "/col/rule?collection=c&disk=ssd&force=true")
            #expect(
                HealthIssues(core: core).all(ClusterView.of(core)).flatMap(\.reasons) == [
                    "the rule for c: no volume server with a disk of type ssd is connected"
                ])
        }
    }
}
