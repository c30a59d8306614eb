package import Model

/// What the leader tells one replica to do.
///
/// Directives may be lost, late or repeated. A replica refuses one that names another open id or, where the
/// action says so, another epoch.
package struct Directive: Sendable, Hashable {
    package enum Action: Sendable, Hashable {
        /// Refuse older epochs, finish what is queued, sync, and reply with the digest.
        ///
        /// `resetsChanges` clears ``ReplicaStatus/hasUnreplicatedChanges``: the leader is about to take the
        /// replica's content as it is.
        case fence(resetsChanges: Bool)
        /// Store durably that it has the content of this epoch. Needs the fence of the same epoch.
        case storeEpoch
        /// Take changes. Needs the fence of the same epoch, except in compatibility mode.
        case activate(Activation)
        /// Take no changes, and answer reads as the notice says.
        case standBy(Standby)
        /// Take over the content of other replicas. Needs the fence of the same epoch.
        case reconcile(Reconciliation)
        /// Compute the fingerprints. In any epoch.
        case prepare
        /// Replace files that are known to be damaged with intact records of these replicas; with `readsAll`,
        /// read every record from disk first. In any epoch.
        case heal(from: [ReplicaPeer], readsAll: Bool)
        /// Count the files and deletes that none of these replicas has. In any epoch.
        ///
        /// `onlyUnhealed` counts only files whose record on every one of them is too damaged to tell its version.
        case compare(with: [ReplicaPeer], onlyUnhealed: Bool = false)
        /// Reply with the digest, and count files that these other members lack or have in another version,
        /// although nothing explains it. With peers, all must be active, or fenced witnesses, in the same epoch.
        case audit(with: [ReplicaPeer])
        /// Delete the replica. Needs the fence of the same epoch.
        case remove

        /// Whether it may take as long as reading the volume, and so travels in no batch.
        package var isLong: Bool {
            switch self {
            case .reconcile, .prepare, .heal, .compare, .remove: true
            case .audit(let peers): !peers.isEmpty
            case .fence, .storeEpoch, .activate, .standBy: false
            }
        }
    }

    package var volume: VolumeID
    /// The receiver's open id as the leader knew it before it committed the epoch.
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

/// How the replicas of a volume take changes.
package enum VolumeMode: UInt8, Sendable, CaseIterable {
    /// One replica, which needs no master.
    case single = 0
    /// Several replicas under the epoch protocol.
    case epochs = 1
    /// SeaweedFS's fan-out with hints: a replica cannot take directives, or replicas were never found equal.
    case compatibility = 2
}

/// What a member needs to take changes.
package struct Activation: Sendable, Hashable {
    package var mode: VolumeMode
    /// The replica stores this setting if it has another; `nil` leaves its setting alone.
    package var replication: ReplicaPlacement?
    /// `host:port` of the other members.
    package var peers: [String]

    package init(mode: VolumeMode, replication: ReplicaPlacement?, peers: [String]) {
        self.mode = mode
        self.replication = replication
        self.peers = peers
    }
}

/// Why a replica is not active, and who can answer in its place.
package struct Standby: Sendable, Hashable {
    /// Whether it is a member; one that is not passes changes on to the members.
    package var isMember: Bool
    /// `host:port` of replicas that are known to be current.
    package var witnesses: [String]
    /// Why the volume takes no changes; empty if it soon will, so that changes wait.
    package var reason: String

    package init(isMember: Bool, witnesses: [String], reason: String = "") {
        self.isMember = isMember
        self.witnesses = witnesses
        self.reason = reason
    }

    /// A checksum of the notice, never 0, by which the leader sees that a replica has it.
    package var id: UInt64 {
        let text = ([isMember ? "member" : "", reason] + witnesses).joined(separator: "\n")
        return text.stableHash | 1
    }
}

/// A replica that another one reads from.
package struct ReplicaPeer: Sendable, Hashable {
    package var address: PeerAddress
    /// It refuses reads that name another open id.
    package var openID: OpenID
    /// It refuses reads unless it is fenced in this epoch; `nil` reads it while it takes changes.
    package var fence: Epoch?

    package init(address: PeerAddress, openID: OpenID, fence: Epoch? = nil) {
        self.address = address
        self.openID = openID
        self.fence = fence
    }
}

/// Which content a fenced replica is to have.
package struct Reconciliation: Sendable, Hashable {
    package enum Rule: UInt8, Sendable, CaseIterable {
        /// Exactly that of the first source. The others only supply records that are damaged there.
        case mirror = 0
        /// Per key the latest version or tombstone among its own and the sources'.
        case merge = 1
    }

    package var rule: Rule
    package var sources: [ReplicaPeer]
    /// Whether live records that are replaced or deleted are saved aside first.
    package var savesDisplaced: Bool

    package init(_ rule: Rule, sources: [ReplicaPeer], savesDisplaced: Bool = false) {
        self.rule = rule
        self.sources = sources
        self.savesDisplaced = savesDisplaced
    }
}

/// What a replica answers to a directive that it carried out.
package struct DirectiveReply: Sendable, Hashable {
    package var status: ReplicaStatus
    /// After a fence or an audit, if it has fingerprints.
    package var digest: ReplicaDigest?
    /// Files that were reconciled or healed, or that a comparison found nowhere else.
    package var files: UInt64 = 0
    /// Live records that were saved aside.
    package var displaced: UInt64 = 0
    /// Files that are still damaged, and for which not every replica could be asked.
    package var unresolved: UInt64 = 0

    package init(status: ReplicaStatus) { self.status = status }
}

/// Why a directive, or another step of a job, was not carried out.
package struct StepError: Error, Sendable, Hashable, CustomStringConvertible {
    package enum Kind: UInt8, Sendable, CaseIterable {
        /// Another try may succeed.
        case failed = 0
        /// No answer came; it may still take effect.
        case unreachable = 1
        /// The replica was reopened or has seen a newer epoch, or the catalog has changed.
        case stale = 2
        /// There is no such volume or replica.
        case notFound = 3
        /// Trying again does not help until something else changes.
        case refused = 4
        /// The job was stopped, or this master leads no more.
        case cancelled = 5
    }

    package var kind: Kind
    package var description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }
}
