public import Sockets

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

    /// Whether the permission is checked only when enforcement is on; see
    /// ``AccessPolicy/isEnforced(_:inNewCluster:servesS3:)``.
    ///
    /// Earlier releases did not check these permissions, so always checking them could lock out
    /// existing callers after an upgrade.
    public var needsEnforcement: Bool { self == .assign || self == .join || self == .lookUp }
}

/// The identity of a request's sender.
public struct Caller: Sendable, Hashable {
    /// The numeric address of the TCP peer, without the port.
    public let address: String
    /// The same address in binary form, or `nil` if it is unknown.
    let ip: IPAddress?
    /// Whether the caller presented a certificate issued by a configured CA.
    public var hasCertificate: Bool
    /// Whether the caller claims to forward a client's request; the claim is not verified.
    public var isForwarded = false

    /// Creates a caller with the given address.
    public init(_ address: String, hasCertificate: Bool = false) {
        self.init(address, ip: IPAddress(address), hasCertificate: hasCertificate)
    }

    /// Creates a caller from both forms of a connection's address, which avoids parsing the text.
    public init(_ address: String, ip: IPAddress?, hasCertificate: Bool) {
        self.address = address
        self.ip = ip
        self.hasCertificate = hasCertificate
    }
}
