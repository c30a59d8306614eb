import Synchronization

/// Decides who may keep a new file descriptor, so that clients cannot use up the process's limit.
///
/// The system always returns the lowest free number, so a descriptor's number shows how few are
/// left. The highest numbers form a reserve, and each ``Use`` may reach a certain depth into it.
/// Volumes, Raft's and the heartbeats' own dials, and the runtime do not ask, and so get the rest.
package enum DescriptorBudget {
    /// What a descriptor is for; the raw value is the number of eighths of the reserve that must
    /// stay free.
    package enum Use: Int, Sendable {
        /// A connection from a client.
        case client = 8
        /// A gRPC connection, which may come from a client or a server, and may last.
        case rpc = 4
        /// An HTTP connection that is kept only if it comes from a server or a health check.
        case peer = 3
        /// A temporary file or an outgoing connection that serves a request.
        case request = 2
    }

    private static let connections = Atomic(0)

    /// Returns whether the new `descriptor` may stay open.
    ///
    /// A caller that already holds `held` connections must leave as many further descriptors, up to a
    /// second reserve. The largest holder therefore stops while all others still get in.
    package static func allows(_ descriptor: CInt, for use: Use, held: Int = 0) -> Bool {
        allows(
            descriptor, for: use, limit: Shortage.descriptorLimit,
            connections: connections.load(ordering: .relaxed), held: held)
    }

    static func allows(
        _ descriptor: CInt, for use: Use, limit: Int, connections: Int, held: Int = 0
    ) -> Bool {
        // If volumes have taken most descriptors, connections still get half of the rest.
        let reserve = min(max(limit / 8, 16), 2048, connections)
        return limit - Int(descriptor) - 1 >= reserve * use.rawValue / 8 + min(held, reserve)
    }

    /// Counts accepted connections: 1 when one opens, and -1 when it closes.
    package static func countConnections(_ change: Int) {
        connections.add(change, ordering: .relaxed)
    }
}
