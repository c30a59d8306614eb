package import Model

/// The number of a period in which a volume's members do not change; 0 before the first.
package typealias Epoch = UInt64

/// An upper bound on epochs, used to recognize an epoch that was stored under another catalog.
///
/// ``ReplicaStatus/storedEpoch`` is an epoch plus the catalog's id. Subtracting the id of a
/// different catalog gives a number that is almost certainly above this limit.
package let epochLimit: Epoch = 1 << 40

/// A random, nonzero id that changes whenever a replica is opened or the masters' catalog is
/// replaced.
///
/// Directives carry this id, so a directive for an earlier incarnation of the replica has no
/// effect.
package typealias OpenID = UInt64

/// A replica's state in the replication protocol.
package enum ReplicaPhase: UInt8, Sendable, CaseIterable {
    /// Waiting for the leader to activate the replica.
    case inactive = 0
    /// Not accepting writes during a reconfiguration.
    case fenced = 1
    /// Serving as the only replica, which needs no master.
    case single = 2
    /// Accepting writes in the current epoch, together with the other members.
    case active = 3
    /// Replicating as SeaweedFS does, with hints.
    case compatibility = 4
    /// Waiting for a new epoch after a write failed to replicate.
    case suspended = 5

    /// Whether the replica accepts writes.
    package var isServing: Bool { self == .single || self == .active || self == .compatibility }
}

/// The state that a replica reports in heartbeats and in responses to directives.
package struct ReplicaStatus: Sendable, Hashable {
    package var openID: OpenID
    /// The newest epoch seen since the replica was opened.
    package var epoch: Epoch = 0
    package var phase = ReplicaPhase.inactive
    /// Whether the replica is a witness: activated since it was opened, so its disk cannot have
    /// been swapped.
    package var isWitness = false
    /// Whether the replica accepted writes outside an epoch, which other replicas may lack.
    package var hasUnreplicatedChanges = false
    /// Whether the replica has computed its fingerprints, the per-file hashes used to compare
    /// replicas.
    package var hasFingerprints = false
    /// Whether the index was rebuilt from a damaged data file, so that records may be missing.
    package var isIncomplete = false
    /// The number of files known to be damaged.
    package var damagedFiles: UInt32 = 0
    /// The number of hints awaiting replay.
    package var hints: UInt32 = 0
    /// A replication setting from the `VolumeConfigure` RPC that the leader has not confirmed yet.
    package var configured: ReplicaPlacement?
    /// The ``Standby/id`` of the directive that told the replica to stop accepting writes; 0 if no
    /// standby directive is in effect.
    package var standby: UInt64 = 0
    /// The start of the last complete scrub in Unix seconds; 0 before the first.
    package var scrubbedAt: UInt64 = 0
    /// Whether any record has not been verified within the server's scrub period.
    package var isScrubOverdue = false
    /// The encoding whose shards hold the first part of the data file; `nil` for a full replica.
    package var base: Encoding?
    /// The size of a thin replica's own file, without the base; 0 for a full replica.
    package var localSize: UInt64 = 0
    /// What keeps a tiered replica from its objects.
    package var objectFault: TierFault?

    // The remaining fields describe the replica's persistent state, its `.replica` file. They are
    // left out of the heartbeat's checksum (`ReplicaList.digest`), which must stay the one that
    // release 0.7 computes.

    /// Whether the replica has ever been allowed to accept client writes.
    package var wasActive = false
    /// Whether the replica has shared an epoch with others, and has acknowledged no change in an
    /// epoch after ``storedEpoch``.
    package var hasUsedEpochs = false
    /// The other members of the stored epoch; an activation in compatibility mode leaves none.
    package var peers = PeerSummary()
    /// The goal of the last activation; `nil` for a plain volume that is not degraded.
    package var goal: ProtectionGoal?
    /// The last epoch in which the replica was a member, plus the catalog's id; 0 if none is
    /// stored.
    ///
    /// Adding the id keeps the epochs of different catalogs from matching.
    package var storedEpoch: UInt64 = 0
    /// The hashed id of the directory that the replica's files were moved from; 0 if not moved.
    package var movedFrom: UInt64 = 0
    /// The history is no part of the checksum either.
    package var history = ReplicaHistory()

    package init(openID: OpenID) { self.openID = openID }

    /// Whether the replica has taken every acknowledged change, as far as it knows.
    package var isCurrent: Bool { phase == .single || (isWitness && phase != .compatibility) }
}

/// The reason why a server is not serving a volume that it has or had.
package enum Absence: UInt8, Sendable, CaseIterable {
    /// The volume is being opened or copied.
    case opening = 0
    /// An operator unmounted the volume.
    case unmounted = 1
    /// The volume could not be opened.
    case failed = 2
    /// The volume's TTL has expired.
    case expired = 3
    /// A tool deleted or unmounted the volume on a server that does not support directives.
    case removed = 4
}

/// A hash of a replica's content, equal for replicas with the same live files.
package struct ReplicaDigest: Sendable, Hashable {
    /// The wrapping sum of the files' fingerprints.
    package var sum: UInt64
    package var files: UInt64

    package init(sum: UInt64 = 0, files: UInt64 = 0) {
        self.sum = sum
        self.files = files
    }

    package func adding(_ other: ReplicaDigest) -> ReplicaDigest {
        ReplicaDigest(sum: sum &+ other.sum, files: files &+ other.files)
    }
}
