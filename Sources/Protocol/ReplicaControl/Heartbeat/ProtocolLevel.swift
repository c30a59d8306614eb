/// What the leader can ask of a volume server; each level includes the lower ones.
package enum ProtocolLevel: UInt8, Sendable, Comparable {
    /// SeaweedFS's own calls, which are all that it and release 0.1 understand.
    case basic
    /// Release 0.2: the server executes directives, and reports a ``ReplicaStatus`` for each volume.
    case directives
    /// Release 0.3: the server holds shards and thin replicas, and keeps `.replica` files.
    case shards
    /// Release 0.4: the server reports room by directory, moves replicas between its directories,
    /// and stores each ``ProtectionGoal``.
    case directories
    /// Release 0.5: the server obeys a ``SiteState``, and takes part in a mirror.
    case sites
    /// Release 0.6: the server describes an upload to the tier before it begins, and can resume it.
    case resumedUploads
    /// Release 0.6: the server serves S3 gateways, and protects the files of buckets.
    case buckets

    /// The level of this release.
    package static let current = ProtocolLevel.buckets

    package static func < (one: ProtocolLevel, other: ProtocolLevel) -> Bool {
        one.rawValue < other.rawValue
    }
}

/// A server, a replica or a group of replicas, as far as its ``ProtocolLevel`` is concerned.
package protocol ProtocolPeer {
    var level: ProtocolLevel { get }
}

extension ProtocolPeer {
    package func supports(_ wanted: ProtocolLevel) -> Bool { level >= wanted }
}
