import Access
import Allocation
import Model
import Pages
import RPC
import Sockets

/// Keeps new volume servers that are not admitted out of a cluster.
///
/// A server that joins receives files and objects, which no key protects from it. Servers that joined
/// earlier stay, because the cluster needs their replicas, and status names them instead.
struct JoinGuard {
    private let core: MasterCore

    init(_ core: MasterCore) { self.core = core }

    private var isOn: Bool { core.enforcement?.guardsJoining == true }

    /// Returns whether this guard reports a call that is served, instead of ``UnlistedCallers``.
    func reports(_ permission: Permission, of caller: Caller) -> Bool {
        isOn && (permission == .join || (permission == .lookUp && isKnownHost(of: caller)))
    }

    /// Returns whether a caller is on the machine of a volume server that the cluster knows.
    func isKnownHost(of caller: Caller) -> Bool {
        let isConnected = core.shared.withLock { shared in
            shared.topology.servers.values.contains { $0.link.host == caller.address }
        }
        guard !isConnected else { return true }
        let hosts = core.newestCatalog.directories.values.compactMap { PeerAddress($0.url)?.host }
        return HostTable().isKnown(caller.address, in: Set(hosts))
    }

    /// Throws unless a server may send heartbeats from this caller's address.
    func admit(_ server: ServerIdentity, from caller: Caller, on connection: ConnectionID)
        async throws(RPCError)
    {
        guard !isAdmitted(caller) else { return }
        let isConnected = core.shared.withLock {
            $0.topology.server(id: server.id)?.link.connection == connection
        }
        guard !isConnected, isOn, await !knows(server, at: caller) else { return }
        core.noteRefusal(of: caller)
        throw RPCError(
            code: .permissionDenied, message: core.policy.refusal(of: caller, on: "master"))
    }

    private func isAdmitted(_ caller: Caller) -> Bool {
        core.policy.grants(.join, to: caller) { core.masters.isMemberHost(caller.address) }
    }

    /// Returns whether the catalog has the server at the same address, and the caller can be that server.
    ///
    /// Status pages show ids, so an id proves little. It counts only together with the address, to which
    /// all data is sent, and only for a server that was not admitted there: such a server may call from
    /// another address, as behind NAT.
    private func knows(_ server: ServerIdentity, at caller: Caller) async -> Bool {
        let rows = core.newestCatalog.directories.values.filter { $0.url == server.url }
        guard !rows.isEmpty, let host = PeerAddress(server.url)?.host else { return false }
        if await HostTable().contains(caller.address, in: [host]) { return true }
        return rows.contains { $0.serverID == server.id }
            && !Resolver.shared.known(host).contains { isAdmitted(Caller($0)) }
    }

    /// The connected servers that only stay because they are known, with where each calls from.
    private func toleratedServers(in topology: Topology) -> [(url: String, state: String)] {
        topology.sortedServers.filter {
            !$0.link.host.isEmpty
                && !isAdmitted(Caller($0.link.host, hasCertificate: $0.link.hasCertificate))
        }.map { ($0.url, "calls from \($0.link.host)") }
    }

    /// The disconnected servers that could return only because they are known.
    ///
    /// Nothing says whether such a server has a certificate, so it is assumed to have one wherever the
    /// master asks for that. A host name counts once it has been resolved.
    private func toleratedAbsentees(in topology: Topology) -> [(url: String, state: String)] {
        let hasCertificate = TLSEndpoint.masterGRPC.policy.context != nil
        return Set(topology.catalog.directories.values.map(\.url))
            .subtracting(topology.servers.values.map(\.url)).sorted().filter { url in
                let addresses = PeerAddress(url).map { Resolver.shared.known($0.host) } ?? []
                return !addresses.isEmpty
                    && !addresses.contains {
                        isAdmitted(Caller($0, hasCertificate: hasCertificate))
                    }
            }.map { ($0, "is disconnected, and may return") }
    }

    var issues: [HealthIssue] {
        guard isOn else { return [] }
        let topology = core.topology
        let connected = toleratedServers(in: topology)
        let servers = connected + toleratedAbsentees(in: topology)
        guard let first = servers.first else { return [] }
        let command = PrintedCommand.weed(
            "\(connected.isEmpty ? "cluster forget" : "drain") \(first.url.shellWord)",
            master: core.advertised)
        return [
            HealthIssue(
                .attention,
                "\(Quantity.count(servers.count, "volume server")) \(servers.count == 1 ? "is" : "are") "
                    + "not admitted, but can receive \(core.servesS3 ? "S3 objects" : "files")",
                reasons: servers.map { "\($0.url) \($0.state)" }.limited,
                remedy:
                    "If a server is yours, \(core.policy.remedy(on: "master")). Otherwise treat the data "
                    + "on it as disclosed, and see \"Remove an unauthorized server\" in the manual, "
                    + "where your next step is: \(command)"
            )
        ]
    }
}
