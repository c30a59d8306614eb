import BucketMessages
import Testing

@testable import Master

@Suite struct GatewayReachTests {
    private static let servers = ["a:8080", "b:8080", "c:8080", "c:8081", "c:8082"]

    @Test(arguments: [
        (failing: ["a:8080", "b:8080"], othersFailing: [], isIsolated: true),
        (failing: ["a:8080", "b:8080"], othersFailing: ["c:8080"], isIsolated: false),
        (failing: ["c:8080", "c:8081", "c:8082"], othersFailing: [String](), isIsolated: false),
    ])
    func onlyTheGatewayThatFailsWithMostMachinesIsIsolated(
        failing: [String], othersFailing: [String], isIsolated: Bool
    ) async throws {
        let core = try await makeCore()
        for server in Self.servers.map({ FakeServer($0) }) {
            try await core.report(server.report, from: server)
        }
        func report(_ failing: [String]) -> GatewayReport {
            var report = GatewayReport()
            for server in failing { report.failures[server] = "timed out" }
            return report
        }
        let found = GatewayReach.isIsolated(
            report(failing), beside: [report(othersFailing)], in: core.topology)
        #expect(found == isIsolated)
    }
}
