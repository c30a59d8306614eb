import Model

/// The side of a master that other servers call, beside HTTP.
protocol RemoteSide: Sendable {
    /// The port bound.
    var port: Int { get }
    /// The way to other masters.
    var locations: any LocationSource { get }
    /// Takes no more calls, lets those under way finish for at most `grace`.
    func shutdown(grace: Duration) async
    /// Closes the way to others.
    func close() async
}

/// Where other masters say that volumes are.
protocol LocationSource: Sendable {
    /// Hears from a master where volumes come and go; returns when the stream ends.
    ///
    /// `nil` comes first: from there on it is this master that tells. A caller that gives no address of its own is
    /// not taken for a master, so it is not sent to the leader, and hears what that master remembers.
    func watch(
        _ master: PeerAddress, as own: String?,
        _ receive: @escaping @Sendable (LocationChange?) -> Void
    ) async throws
}
