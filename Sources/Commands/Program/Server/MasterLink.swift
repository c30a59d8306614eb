import Model
import MasterClient
import PeerCalls
import Locks
import ReplicaControl

/// A volume server's connection to the masters.
///
/// It suppresses heartbeats (``ServerReport``) until the server's gRPC port is known, and after the
/// server has left the cluster.
final class MasterLink: MasterPeer, ShardLocator, UnconvertedShardLocator, ToolAdvisor, LeaseGrantor
{
    let remote: RemoteMaster
    private let state = Mutex(State())

    private struct State {
        /// The gRPC port to announce in heartbeats; `nil` until the port is bound.
        var grpcPort: Int?
        var hasLeft = false
        var reply = ReportReply(volumeSizeLimit: 0, topologyID: "", masters: [])
    }

    init(_ remote: RemoteMaster) { self.remote = remote }

    /// Enables heartbeats, which announce `grpcPort`.
    func open(grpcPort: Int) { state.withLock { $0.grpcPort = grpcPort } }

    /// Waits up to `limit` for a leader to accept this server, and returns whether one has.
    func joined(within limit: Duration) async -> Bool {
        await remote.heartbeat.joined(within: limit) != nil
    }

    /// Leaves the cluster but keeps serving requests; returns whether the server had joined.
    func leave() async -> Bool {
        let wasMember = remote.heartbeat.membership != nil
        state.withLock { $0.hasLeft = true }
        await remote.disconnected("")
        return wasMember
    }

    func report(_ report: ServerReport) async throws(PeerError) -> ReportReply {
        let (grpcPort, last) = state.withLock { ($0.grpcPort, $0.reply) }
        guard let port = grpcPort, !state.withLock({ $0.hasLeft }) else { return last }
        var report = report
        report.grpcPort = port
        do throws(PeerError) {
            let reply = try await remote.report(report)
            state.withLock { $0.reply = reply }
            return reply
        } catch {
            // The failure is expected if the server left while it was looking for a master.
            if let last = state.withLock({ $0.hasLeft ? $0.reply : nil }) { return last }
            throw error
        }
    }

    func disconnected(_ serverID: String) async { _ = await leave() }

    func places(of volume: VolumeID) async throws(PeerError) -> [VolumePlace] {
        try await remote.places(of: volume)
    }

    func shardLocations(
        of volume: VolumeID, encoding: EncodingID
    ) async throws(PeerError) -> [ShardLocation] {
        try await remote.shardLocations(of: volume, encoding: encoding)
    }

    func unconvertedLocations(of volume: VolumeID) async throws(PeerError) -> [ShardLocation] {
        try await remote.unconvertedLocations(of: volume)
    }

    func requestReplicaChange(_ change: ReplicaChange) async throws(PeerError) {
        try await remote.requestReplicaChange(change)
    }

    func requestReplication(
        _ replication: ReplicaPlacement, of volume: VolumeID, from url: String
    ) async throws(PeerError) -> ReplicaPlacement? {
        try await remote.requestReplication(replication, of: volume, from: url)
    }

    var masterCount: Int { remote.masterCount }

    func requestLease(_ request: LeaseRequest) async -> LeaseGrant? {
        await remote.requestLease(request)
    }

    func shellVersions() async -> [String] { await remote.versions(ofClients: "adminShell") ?? [] }

    func observeCatalogAuthority(_ observer: @escaping @Sendable (UInt64) -> Void) {
        remote.observeCatalogAuthority(observer)
    }

    func firstVersion<Found: Sendable>(
        _ body: @Sendable (String) -> Found?
    ) async -> Found? { await remote.firstVersion(body) }
}
