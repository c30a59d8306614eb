public import Model

/// The calls that a volume server makes to the masters.
public protocol MasterPeer: Sendable {
    /// Sends this server's complete state to the leader; each report replaces the previous one.
    func report(_ report: ServerReport) async throws(PeerError) -> ReportReply
    /// Notifies the leader that this server is leaving, so that its volumes get no more assigns.
    func disconnected(_ serverID: String) async
    /// Returns the servers that have a replica of the volume; empty if the volume is unknown.
    func places(of volume: VolumeID) async throws(PeerError) -> [VolumePlace]
    /// Calls `body` with the version strings of the cluster's filers, gateways and volume servers
    /// until it returns a value.
    ///
    /// Returns that value, or `nil` if `body` has returned none within a short timeout.
    func firstVersion<Found: Sendable>(
        _ body: @Sendable (String) -> Found?
    ) async -> Found?
    /// Asks the leader to add or remove a replica on the calling server, and waits for the result.
    func requestReplicaChange(_ change: ReplicaChange) async throws(PeerError)
    /// Registers `observer` to receive the id of the leader's catalog, called its *authority*.
    ///
    /// It is called for each heartbeat response in order, with 0 if the leader has no catalog.
    func observeCatalogAuthority(_ observer: @escaping @Sendable (UInt64) -> Void)
}

extension MasterPeer {
    /// Returns the `host:port` of each server that has a replica of the volume.
    public func locations(of volume: VolumeID) async throws(PeerError) -> [String] {
        try await places(of: volume).map(\.url)
    }
}

/// The addresses of a server that has a replica.
public struct VolumePlace: Sendable, Hashable {
    /// The `host:port` that other servers connect to.
    public var url: String
    /// The address that clients connect to.
    public var publicURL: String
    /// The gRPC port; 0 for the default, which follows from the HTTP port.
    public var grpcPort: Int

    /// Creates a location.
    public init(url: String, publicURL: String, grpcPort: Int = 0) {
        self.grpcPort = grpcPort
        self.url = url
        self.publicURL = publicURL
    }
}
