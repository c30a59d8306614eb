/// What a caller needs for an HTTP route, a gRPC method or a Raft connection.
///
/// "Admitted" means what ``AccessPolicy/admits(_:)`` says.
public enum Permission: Sendable, Hashable {
    /// Nothing: health checks and status pages.
    case anyone
    /// A read token, if there is a read key.
    case read
    /// Being admitted, and a write token if there is a write key; without a white list the token suffices.
    case write
    /// Being admitted.
    case admin
    /// Being admitted, or being a master.
    case peer
    /// Being admitted, here or by the master that forwarded the call: file ids and the admin lock.
    case assign
    /// Being admitted, a master, or this machine: joining the cluster and reading its topology.
    case join

    /// Whether earlier releases required nothing, so that it applies only where it is enforced.
    public var needsEnforcement: Bool { self == .assign || self == .join }
}

/// What is known about the other end of a request.
public struct Caller: Sendable, Hashable {
    /// The numeric address of the TCP peer, without the port.
    public var address: String
    /// Whether it presented a certificate of a configured authority.
    public var hasCertificate: Bool
    /// Whether it claims to forward a client's request; this proves nothing.
    public var isForwarded = false

    /// A caller at an address.
    public init(_ address: String, hasCertificate: Bool = false) {
        self.address = address
        self.hasCertificate = hasCertificate
    }
}
