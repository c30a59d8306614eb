package import Allocation

/// What an issue does to files, least first.
package enum Severity: Sendable, Comparable {
    /// Nothing: it is intended, or passes by itself.
    case note
    /// Nothing is known to be lost, but something is wrong or unknown.
    case attention
    /// Some files have fewer good replicas than they should.
    case atRisk
    /// Some files cannot be read.
    case unreadable

    /// Whether the cluster is unhealthy with it.
    package var isFault: Bool { self != .note }
}

/// One way in which a volume differs from what the catalog says, or from the ordinary.
package struct VolumeIssue: Sendable, Hashable {
    /// Worst first.
    package enum Kind: String, Sendable, CaseIterable {
        /// No replica is open on a connected server.
        case lost
        /// Replicas are open, and none of them is a member.
        case onlyStale
        case underReplicated
        /// A member has files that are known to be damaged.
        case damaged
        /// A member's index was rebuilt over damage of unknown content.
        case incomplete
        /// The members were compared, and differ.
        case diverged
        /// A member has hints that wait for replay.
        case hints
        /// A member took changes outside its epoch.
        case unreplicatedChanges
        /// The last reconfiguration could not reconcile a member.
        case failing
        /// A member's server sends no heartbeats.
        case silent
        /// A member's server cannot send changes to another member.
        case peerFailure
        /// A member takes no changes.
        case inactive
        /// The members are about to be compared.
        case unverified
        case misplaced
        case overReplicated
        /// A member's collection, TTL or replication is not the catalog's.
        case settingsDiffer
        /// Its id is too far above the others for it to be adopted.
        case notAdopted
        /// A member is read-only, and nobody asked for that.
        case readOnly
        /// A replica that is no member has files or deletes that the members lack.
        case uniqueFiles
        /// A replica that is no member may have such files.
        case uncompared
        /// The volume was deleted, and a replica that the catalog does not know has files.
        case orphan

        /// A replica that is no member has nothing that the members need.
        case stale
        /// An operator marked a member read-only.
        case marked
        /// A member was not scrubbed within its server's period.
        case scrubOverdue
        case compatibility
        /// Its TTL has run out.
        case expired

        package var severity: Severity {
            switch self {
            case .lost, .onlyStale: .unreadable
            case .underReplicated, .damaged, .incomplete, .diverged, .hints, .unreplicatedChanges,
                .failing:
                .atRisk
            case .silent, .peerFailure, .inactive, .unverified, .misplaced, .overReplicated,
                .settingsDiffer,
                .notAdopted, .readOnly, .uniqueFiles, .uncompared, .orphan:
                .attention
            case .stale, .marked, .scrubOverdue, .compatibility, .expired: .note
            }
        }
    }

    package var kind: Kind
    /// The replica that it is about; `nil` for the whole volume.
    package var directory: PlaceID?
    /// Damaged or unique files, or hints.
    package var count: UInt64 = 0
}

/// Why a volume is in compatibility mode.
package enum CompatibilityCause: String, Sendable, CaseIterable {
    /// A master does not support the catalog, or runs with `-holdUpgrade`.
    case catalogOff
    /// A member runs SeaweedFS or an earlier release.
    case legacyServer
    case diverged
    case missingMember
    case fingerprints
    case hints
    /// Nothing but the comparison is left to do.
    case comparison
}
