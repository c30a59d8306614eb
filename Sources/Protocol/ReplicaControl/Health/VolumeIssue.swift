package import Model

/// The impact of an issue on stored files, in ascending order.
package enum Severity: Sendable, Comparable {
    /// No impact: the state is intended or transient.
    case note
    /// Nothing is known to be lost, but something is wrong or unknown.
    case attention
    /// Some files have fewer good replicas than they should.
    case atRisk
    /// Some files cannot be read.
    case unreadable

    /// Whether an issue of this severity makes the cluster unhealthy.
    package var isFault: Bool { self != .note }
}

/// A health issue or notable state of a volume or one of its replicas.
package struct VolumeIssue: Sendable, Hashable {
    /// The kinds of issue, most severe first.
    package enum Kind: String, Sendable, CaseIterable {
        /// No replica is open on a connected server.
        case lost
        /// Replicas are open, and none of them is a member.
        case onlyStale
        /// Too few shards are connected to read a base.
        case shardsLost
        /// The object store lacks a part of a member's base, or has changed it.
        case objectsLost
        /// A member cannot reach its base in the object store.
        case storeUnreachable
        /// Some files are damaged or lost in every connected member.
        case filesLost
        case underReplicated
        case shardsMissing
        case shardDamaged
        /// A member has files that are known to be damaged.
        case damaged
        /// A member's index was rebuilt from a damaged data file, so records may be missing.
        case incomplete
        /// The members were compared, and differ.
        case diverged
        /// A member has hints that wait for replay.
        case hints
        /// A member accepted writes outside an epoch, so the other members may lack them.
        case unreplicatedChanges
        /// A member could not be brought in sync during the last epoch change.
        case failing
        /// A member's server sends no heartbeats.
        case silent
        /// A member's server cannot send changes to another member.
        case peerFailure
        /// A member is not accepting writes.
        case inactive
        /// The members are about to be compared.
        case unverified
        case misplaced
        /// One server, rack or data center has more shards than the volume can lose.
        case shardsMisplaced
        /// The thin replicas survive fewer losses than the shards.
        case underProtected
        /// The volume is encoded, but does not have the replication setting for that yet.
        case encoding
        /// SeaweedFS's shards are being converted, and take no deletes meanwhile.
        case converting
        case overReplicated
        /// A member's collection, TTL or replication setting differs from the catalog's.
        case settingsDiffer
        /// The leader has not added the volume to the catalog, because its id is implausibly far
        /// above the cluster's largest volume id.
        case notAdopted
        /// A member is read-only although no operator marked it.
        case readOnly
        /// A non-member replica has files or deletes that the members lack.
        case uniqueFiles
        /// A non-member replica has not been compared with the members yet.
        case uncompared
        /// The volume was deleted, but an unlisted replica of it still has files.
        case orphan
        /// There are shards that neither the catalog nor a replica names.
        case unlistedShards

        /// A non-member replica has nothing that the members need.
        case stale
        /// An operator marked a member read-only.
        case marked
        /// The checksums of a member or a shard were not verified within its server's scrub period.
        case scrubOverdue
        case compatibility
        /// The volume's TTL has run out.
        case expired

        package var severity: Severity {
            switch self {
            case .lost, .onlyStale, .shardsLost, .objectsLost, .storeUnreachable, .filesLost:
                .unreadable
            case .underReplicated, .damaged, .incomplete, .diverged, .hints, .unreplicatedChanges,
                .failing, .shardsMissing, .shardDamaged:
                .atRisk
            case .silent, .peerFailure, .inactive, .unverified, .misplaced, .overReplicated,
                .settingsDiffer,
                .notAdopted, .readOnly, .uniqueFiles, .uncompared, .orphan, .shardsMisplaced,
                .underProtected, .encoding, .converting, .unlistedShards:
                .attention
            case .stale, .marked, .scrubOverdue, .compatibility, .expired: .note
            }
        }
    }

    package var kind: Kind
    /// The directory of the affected replica, or `nil` if the issue concerns the whole volume.
    package var directory: DirectoryID?
    /// The number of damaged files, unique files, hints or shards, depending on the kind.
    package var count: UInt64

    package init(kind: Kind, directory: DirectoryID? = nil, count: UInt64 = 0) {
        self.kind = kind
        self.directory = directory
        self.count = count
    }
}

/// Why a volume is in compatibility mode.
package enum CompatibilityCause: String, Sendable, CaseIterable {
    /// A member runs SeaweedFS.
    case legacyServer
    case diverged
    case missingMember
    case fingerprints
    case hints
    /// The volume can leave compatibility mode once its members compare equal.
    case comparison
}
