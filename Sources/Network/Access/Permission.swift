/// The permission that an HTTP route, a gRPC method or a Raft connection requires.
///
/// A caller is "admitted" if its address or certificate is trusted; see
/// ``AccessPolicy/admits(_:)``.
public enum Permission: Sendable, Hashable {
    /// Open to all callers; used for health checks and status pages.
    case anyone
    /// Requires a read token (JWT) if a signing key for reads is configured.
    case read
    /// Requires an admitted caller, and a write token if a write key is configured.
    ///
    /// If tokens are required and there is no white list, the token alone suffices.
    case write
    /// Requires an admitted caller.
    case admin
    /// Requires an admitted caller or a master.
    case peer
    /// Requires an admitted caller or a forwarding master; guards assigning file ids and the admin
    /// lock.
    case assign
    /// Requires an admitted caller, a master or this machine; guards joining the cluster.
    case join
    /// Requires the same as `join`; guards reading the cluster's topology.
    case lookUp

    /// Whether a master may still serve a caller that lacks the permission.
    ///
    /// SeaweedFS checks none of these, and a cluster may have servers from before they were checked.
    public var needsEnforcement: Bool { self == .assign || self == .join || self == .lookUp }
}
