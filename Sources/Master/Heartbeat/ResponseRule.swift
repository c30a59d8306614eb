import ReplicaControl

/// Decides which heartbeats of one stream need a response, apart from the first.
struct ResponseRule {
    /// What a response has to tell the server.
    struct Response {
        /// Whether the server must send its full volume list.
        let asksForList: Bool
    }

    /// Whether the server has been asked for its full list, and has not sent it yet.
    private var awaitsList = false

    /// Returns the response to a heartbeat that has been applied, if it needs one.
    ///
    /// It does if the two sides disagree about the volume list, or about the drained directories.
    mutating func response(to heartbeat: Heartbeat, isInSync: Bool, drained: Set<String>)
        -> Response?
    {
        let asksForList = !isInSync && !awaitsList
        awaitsList = !isInSync || (awaitsList && heartbeat.volumes == nil)
        let closed = heartbeat.condition?.closedDirectories ?? drained
        return asksForList || closed != drained ? Response(asksForList: asksForList) : nil
    }
}
