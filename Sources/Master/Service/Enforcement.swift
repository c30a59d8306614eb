import Access

/// How a master treats the gRPC calls of machines that are not admitted.
///
/// It concerns only the permissions that ``Permission/needsEnforcement``.
enum Enforcement: Equatable {
    /// Every call is served.
    case off
    /// Every call is served, but no new volume server joins.
    case newServers
    /// Only the volume servers that the cluster knows are served, because it needs their replicas.
    case strangers
    /// Every call is refused.
    case all

    /// Where a cluster has come from.
    enum Origin {
        /// Its masters began with empty directories.
        case founded
        /// Its masters replaced SeaweedFS's within ``migrationSeconds``, so its servers may still arrive.
        case migrating
        /// It has run under masters that serve everyone, so it may depend on filers that are not admitted.
        case inherited
    }

    /// How long the volume servers of a SeaweedFS cluster have to reach its new masters.
    static let migrationSeconds: UInt64 = 7 * 86_400

    /// Decides the enforcement, or returns `nil` if that depends on an origin that is not known yet.
    init?(
        _ policy: AccessPolicy, origin: @autoclosure () -> Origin?,
        servesS3: @autoclosure () -> Bool
    ) {
        if let enforces = policy.enforces {
            self = enforces ? .all : .off
            return
        }
        switch origin() {
        case nil: return nil
        case .founded: self = (policy.hasWhiteList || policy.hasKeys) ? .all : .strangers
        // The listings of volumes have the names of buckets.
        case .migrating: self = servesS3() ? .strangers : .off
        case .inherited: self = servesS3() ? .strangers : .newServers
        }
    }

    /// Whether ``JoinGuard`` judges each server, once its heartbeat has shown which one it is.
    var guardsJoining: Bool { self == .newServers || self == .strangers }

    /// Returns whether a call is refused; `isKnownServer` is called only if the result depends on it.
    func refuses(_ permission: Permission, isKnownServer: () -> Bool) -> Bool {
        switch self {
        case .off, .newServers: false
        case .strangers: permission == .assign || (permission == .lookUp && !isKnownServer())
        case .all: true
        }
    }
}
