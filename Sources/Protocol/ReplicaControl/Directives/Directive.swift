package import Model

/// A command from the leader to one replica.
///
/// Directives may be lost, delayed or duplicated. A replica therefore rejects a directive that has
/// the wrong epoch for its action, or the wrong ``OpenID``, which changes when the replica reopens.
package struct Directive: Sendable, Hashable {
    package enum Action: Sendable, Hashable {
        /// Rejects older epochs, finishes queued writes, syncs, and replies with a content digest.
        ///
        /// `resetsChanges` clears ``ReplicaStatus/hasUnreplicatedChanges``, because the leader is
        /// about to accept the replica's current content.
        case fence(resetsChanges: Bool)
        /// Stores the epoch on disk, to show that the replica is in sync as of that epoch; requires
        /// a fence in the same epoch.
        case storeEpoch
        /// Starts accepting writes; requires a fence in the same epoch, except in compatibility
        /// mode.
        case activate(Activation)
        /// Stops accepting writes, and handles requests as the ``Standby`` specifies.
        case standBy(Standby)
        /// Copies differing files from other replicas; requires a fence in the same epoch.
        case reconcile(Reconciliation)
        /// Computes the per-file hashes (fingerprints) that make up the digest; valid in any epoch.
        case prepare
        /// Replaces damaged files with intact records from the peers; valid in any epoch.
        ///
        /// With `readsAll`, every record is first read from disk to find damage.
        case heal(from: [ReplicaPeer], readsAll: Bool)
        /// Counts the replica's files and deletes that none of the peers has; valid in any epoch.
        ///
        /// With `onlyUnhealed`, a file is counted only if every peer has it, but so badly damaged
        /// that its fingerprint is unknown.
        case compare(with: [ReplicaPeer], onlyUnhealed: Bool = false)
        /// Replies with the digest, and counts files that are unexpectedly missing or different on
        /// the peers.
        ///
        /// If peers are given, all replicas must be in the same epoch. Each must be either active,
        /// or fenced and a witness (``ReplicaStatus/isWitness``).
        case audit(with: [ReplicaPeer])
        /// Deletes the replica; requires a fence in the same epoch.
        case remove
        /// Compacts the replica onto another base; it must be serving, and know no newer epoch.
        case rebase(Rebase)
        /// Moves the replica to another directory of its server, under the conditions of a rebase.
        ///
        /// The reply has the status after the move, with a new ``OpenID``.
        case moveToDirectory(DirectoryID)

        /// Whether the action may take as long as reading the whole volume, and so is never
        /// batched.
        package var isLong: Bool {
            switch self {
            case .reconcile, .prepare, .heal, .compare, .remove, .rebase, .moveToDirectory: true
            case .audit(let peers): !peers.isEmpty
            case .fence, .storeEpoch, .activate, .standBy: false
            }
        }
    }

    package var volume: VolumeID
    /// The ``OpenID`` that the target replica reported before the leader committed `epoch`.
    package var openID: OpenID
    package var epoch: Epoch
    package var action: Action

    package init(volume: VolumeID, openID: OpenID, epoch: Epoch, action: Action) {
        self.volume = volume
        self.openID = openID
        self.epoch = epoch
        self.action = action
    }
}

/// The replication protocol of a volume.
package enum VolumeMode: UInt8, Sendable, CaseIterable {
    /// One replica, which needs no master.
    case single = 0
    /// Several replicas under the epoch protocol.
    case epochs = 1
    /// SeaweedFS's replication, used if a server does not support directives or the replicas may
    /// differ.
    case compatibility = 2
}

/// The configuration with which a member starts accepting writes.
package struct Activation: Sendable, Hashable {
    package var mode: VolumeMode
    /// The replication setting to store; `nil` keeps the current one.
    package var replication: ReplicaPlacement?
    /// `host:port` of the other members.
    package var peers: [String]
    /// The goal to store, if the volume is encoded or degraded.
    package var goal: ProtectionGoal?
    /// The ``DirectiveReply/currentFor`` of the witness whose content the members have.
    package var currentFor: Duration
    /// Whether changes without effect need a record, for ``Reconciliation/keepsOwnFrom``.
    package var recordsEveryChange: Bool

    package init(
        mode: VolumeMode, replication: ReplicaPlacement?, peers: [String],
        goal: ProtectionGoal? = nil, currentFor: Duration = .zero, recordsEveryChange: Bool = false
    ) {
        self.recordsEveryChange = recordsEveryChange
        self.currentFor = currentFor
        self.goal = goal
        self.mode = mode
        self.replication = replication
        self.peers = peers
    }
}

/// Tells a replica why it is not active, and which replicas can serve requests instead.
package struct Standby: Sendable, Hashable {
    /// Whether the replica is a member; a non-member forwards writes to the members.
    package var isMember: Bool
    /// `host:port` of replicas that are known to be current.
    package var witnesses: [String]
    /// Why writes are rejected; empty if the pause is brief and writes should wait.
    package var reason: String
    /// Whether a member that is no witness answers reads until its next fence, because it is the last one.
    package var servesReads: Bool

    package init(
        isMember: Bool, witnesses: [String], reason: String = "", servesReads: Bool = false
    ) {
        self.servesReads = servesReads
        self.isMember = isMember
        self.witnesses = witnesses
        self.reason = reason
    }

    /// Whether writes are rejected although another member is current, so that only the link to it is missing.
    package var awaitsLink: Bool { isMember && !reason.isEmpty && !witnesses.isEmpty }

    /// Whether writes are rejected until another member returns.
    package var awaitsMember: Bool { !reason.isEmpty && witnesses.isEmpty }

    /// A nonzero checksum of the fields, which the replica reports to confirm that it has them.
    package var id: UInt64 {
        let role = servesReads ? "last member" : isMember ? "member" : ""
        let text = ([role, reason] + witnesses).joined(separator: "\n")
        return text.stableHash | 1
    }
}

/// A replica that another one reads from.
package struct ReplicaPeer: Sendable, Hashable {
    package var address: PeerAddress
    /// The peer's expected open id; reads fail if it has changed.
    package var openID: OpenID
    /// The epoch in which the peer must be fenced; `nil` allows reads while it accepts writes.
    package var fence: Epoch?

    package init(address: PeerAddress, openID: OpenID, fence: Epoch? = nil) {
        self.address = address
        self.openID = openID
        self.fence = fence
    }
}

/// Specifies how a fenced replica is brought in sync with its sources.
package struct Reconciliation: Sendable, Hashable {
    package enum Rule: UInt8, Sendable, CaseIterable {
        /// Makes the replica equal to the first source; the other sources are read only for records
        /// that are damaged on the first.
        case mirror = 0
        /// Keeps the newest version or tombstone of each key across the replica and all sources.
        case merge = 1
        /// Merges from incomplete sources only what is later than everything that the replica has.
        ///
        /// The replica lacks such a change if its disk was restored. Any other difference may come
        /// from the sources' gaps.
        case mergeLater = 2
    }

    package var rule: Rule
    package var sources: [ReplicaPeer]
    /// Whether to back up the live records that reconciliation replaces or deletes.
    package var savesDisplaced: Bool
    /// In a merge, the offset in the replica's data file from which its records win whatever their times.
    package var keepsOwnFrom: UInt64?

    package init(
        _ rule: Rule, sources: [ReplicaPeer], savesDisplaced: Bool = false,
        keepsOwnFrom: UInt64? = nil
    ) {
        self.keepsOwnFrom = keepsOwnFrom
        self.rule = rule
        self.sources = sources
        self.savesDisplaced = savesDisplaced
    }
}

/// A replica's response to a successful directive.
package struct DirectiveReply: Sendable, Hashable {
    package var status: ReplicaStatus
    /// The digest after a fence or an audit, if the replica has fingerprints.
    package var digest: ReplicaDigest?
    /// The number of files that `reconcile` or `heal` changed, that `compare` or `audit`
    /// counted, or that `rebase` gave up.
    package var files: UInt64 = 0
    /// The number of live records that were saved before being replaced or deleted.
    package var displaced: UInt64 = 0
    /// The number of files that `heal` left damaged, but that may be intact on a peer that did not
    /// respond.
    package var unresolved: UInt64 = 0
    /// After a fence, how long the replica's content has certainly not been rolled back.
    package var currentFor = Duration.zero

    package init(status: ReplicaStatus) { self.status = status }
}

/// Why a directive, or another step of a job, was not carried out.
package struct StepError: Error, Sendable, Hashable, CustomStringConvertible {
    package enum Kind: UInt8, Sendable, CaseIterable {
        /// The step failed, but a retry may succeed.
        case failed = 0
        /// No response arrived, so the step may still take effect.
        case unreachable = 1
        /// The replica was reopened or has seen a newer epoch, or the catalog has changed.
        case stale = 2
        /// There is no such volume or replica.
        case notFound = 3
        /// Trying again does not help until something else changes.
        case refused = 4
        /// The job was stopped, or this master lost leadership.
        case cancelled = 5
    }

    package var kind: Kind
    package var description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }
}
