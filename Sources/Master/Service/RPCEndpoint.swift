import Model

/// A master's gRPC server and outgoing connections, as seen by ``MasterService``.
protocol RPCEndpoint: Sendable {
    /// The bound gRPC port.
    var port: Int { get }
    /// The client that streams volume locations from other masters.
    var locations: any LocationSource { get }
    /// Stops accepting calls, and gives in-flight calls up to `grace` to finish.
    func shutdown(grace: Duration) async
    /// Closes the outgoing connections.
    func close() async
}

/// A source of the volume locations that other masters know.
protocol LocationSource: Sendable {
    /// Streams location changes from `master` to `receive`, and returns when the stream ends.
    ///
    /// Before the first change, `receive` is called with `nil` to signal the start of a new stream.
    /// `own` is this master's address. If `own` is `nil` and `master` is a follower, the follower
    /// sends its cached locations instead of redirecting to the leader.
    func watch(
        _ master: PeerAddress, as own: String?,
        _ receive: @escaping @Sendable (LocationChange?) -> Void
    ) async throws
}
