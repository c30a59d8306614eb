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

    /// Returns the response to an applied heartbeat, or `nil` if the server needs none.
    ///
    /// The leader responds if its volume list differs from the server's (`isInSync` is `false`), or
    /// if the directories that the server has closed are not those in `drained`.
    mutating func response(to heartbeat: Heartbeat, isInSync: Bool, drained: Set<String>)
        -> Response?
    {
        // The leader asks only once. It then waits until a heartbeat carries the full list
        // (`volumes`) and leaves both sides in sync.
        let asksForList = !isInSync && !awaitsList
        awaitsList = !isInSync || (awaitsList && heartbeat.volumes == nil)
        // A heartbeat without a condition names no closed directories, so it counts as agreeing.
        let closed = heartbeat.condition?.closedDirectories ?? drained
        return asksForList || closed != drained ? Response(asksForList: asksForList) : nil
    }
}
