import AdminDocuments
import ClusterClient
import Model

/// Asks servers for their versions when the leader runs release 0.2, whose report has none.
///
/// That is the case for most of a rolling upgrade, in which the leader restarts last.
struct VersionProbe: Decodable {
    /// The maximum number of servers queried concurrently.
    private static let concurrency = 32

    private let version: String

    private enum CodingKeys: String, CodingKey { case version = "Version" }

    /// Returns the report with the versions of the servers that respond.
    static func complete(_ report: ClusterReport, _ client: ClusterClient) async -> ClusterReport {
        guard report.masters.allSatisfy({ $0.state == nil }) else { return report }
        var report = report
        var servers = report.servers ?? []
        let addresses = report.masters.map(\.address) + servers.map(\.address)
        var versions: [String: String] = [:]
        await withTaskGroup(of: (String, String?).self) { group in
            for (index, address) in addresses.enumerated() {
                if index >= concurrency, let (done, version) = await group.next() {
                    versions[done] = version
                }
                group.addTask {
                    let version = await ask(address, client)
                    return (address, version)
                }
            }
            for await (done, version) in group { versions[done] = version }
        }
        for index in report.masters.indices {
            report.masters[index].version = versions[report.masters[index].address]
        }
        for index in servers.indices { servers[index].version = versions[servers[index].address] }
        report.servers = servers
        return report
    }

    private static func ask(_ address: String, _ client: ClusterClient) async -> String? {
        var request = ClusterRequest(PeerAddress(address)?.http ?? address, "/stats/counter")
        request.timeout = .seconds(3)
        return try? await client.ask("version", request).decoded(VersionProbe.self)?.version
    }
}
