/// What the leader can ask of a volume server; each level includes the lower ones.
///
/// A release that adds a call adds a level, and drops those below the previous release's. The raw
/// values are sent in heartbeats.
package enum ProtocolLevel: UInt8, Sendable, Comparable {
    /// The server understands only SeaweedFS's own calls.
    case basic = 0
    /// The server executes directives, reports a ``ReplicaStatus`` for each volume, and takes part
    /// in erasure coding, the tier, mirrors and buckets. Release 0.7 has this level.
    case buckets = 6

    /// The level of this release.
    package static let current = ProtocolLevel.buckets
    /// The lowest level at which the leader accepts a server that runs weed.
    package static let oldestAccepted = ProtocolLevel.buckets

    package static func < (one: ProtocolLevel, other: ProtocolLevel) -> Bool {
        one.rawValue < other.rawValue
    }
}

/// A server, a replica or a group of replicas, as far as its ``ProtocolLevel`` is concerned.
package protocol ProtocolPeer {
    var level: ProtocolLevel { get }
}

extension ProtocolPeer {
    /// Whether the leader can use weed's calls, and not only those of SeaweedFS.
    ///
    /// For a replica, this is `false` until its server has reported its status.
    package var isWeed: Bool { level > .basic }
}
