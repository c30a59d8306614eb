import AdminDocuments
import ClusterClient
import CommandSupport
import Model
import ReplicaControl
import Sockets

/// A server's response to `/stats/tls`.
struct TLSReport: Decodable, Sendable {
    private struct Endpoint: Decodable {
        struct Peer: Decodable {
            var address: String

            enum CodingKeys: String, CodingKey { case address = "Address" }
        }

        var expires: Int64?
        var plaintextPeers: [Peer]?

        enum CodingKeys: String, CodingKey {
            case expires = "Expires"
            case plaintextPeers = "PlaintextPeers"
        }
    }

    private enum Key: String, CodingKey {
        case tls = "TLS"
        case mode = "Mode"
        case endpoints = "Endpoints"
    }

    private let mode: String
    private let endpoints: [Endpoint]

    /// The maximum number of servers queried concurrently.
    private static let concurrency = 32

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: Key.self).nestedContainer(
            keyedBy: Key.self, forKey: .tls)
        mode = try fields.decode(String.self, forKey: .mode)
        endpoints = try fields.decode([Endpoint].self, forKey: .endpoints)
    }

    private static func ask(_ address: String, _ client: ClusterClient) async -> TLSReport? {
        var request = ClusterRequest(address, "/stats/tls")
        request.timeout = .seconds(3)
        return try? await client.ask("TLS status", request).decoded(TLSReport.self)
    }

    /// Queries all servers, and returns the TLS table of `weed cluster status`.
    ///
    /// If the leader does not use TLS, returns `nil` without querying the other servers.
    static func table(for cluster: ClusterReport, _ client: ClusterClient) async -> String? {
        let leader = cluster.masters.first { $0.role == "leader" }.flatMap {
            PeerAddress($0.address)
        }
        guard let leader, let mode = await ask(leader.http, client)?.mode, mode != "off" else {
            return nil
        }
        let addresses = (cluster.masters.map(\.address) + (cluster.servers ?? []).map(\.address))
            .compactMap { PeerAddress($0)?.http }
        // Waiting for a hung master would only repeat what the report says.
        let silent = cluster.masters.filter { $0.state?.name == .unresponsive }
        let asked = addresses.filter { address in !silent.contains { $0.address == address } }
        var reports: [String: TLSReport] = [:]
        await Window.run(asked, width: concurrency) { address in
            let report = await ask(address, client)
            return (address, report)
        } deliver: { address, report in
            reports[address] = report
        }
        var table = TextTable("SERVER", "TLS", "CERTIFICATE", "PLAINTEXT PEERS")
        for address in addresses {
            let endpoints = reports[address]?.endpoints ?? []
            let peers = Set(endpoints.flatMap { $0.plaintextPeers ?? [] }.map(\.address)).sorted()
            table.add(
                address, reports[address]?.mode ?? "unknown",
                endpoints.compactMap(\.expires).min().map(Quantity.expiry) ?? "",
                peers.prefix(8).joined(separator: ", ")
                    + (peers.count > 8 ? " and \(peers.count - 8) more" : ""))
        }
        return table.text
    }
}
