// The enum values in the masters' JSON API, shared by masters and commands. Raw values are explicit
// so that renaming a case cannot change the API.

/// A volume's `stage` in its life cycle; `adopting` means that its replicas are being discovered.
package enum StageName: String, Sendable, CaseIterable {
    case creating = "creating"
    case adopting = "adopting"
    case established = "established"
    case deleted = "deleted"
    case converting = "converting"
}

/// An encoding's `state` in the catalog.
package enum EncodingStateName: String, Sendable, CaseIterable {
    case pending = "pending"
    case ready = "ready"
    case retired = "retired"
    case unlisted = "unlisted"
}

/// The `state` of one copy of a shard.
package enum ShardStateName: String, Sendable, CaseIterable {
    case intact = "intact"
    case damaged = "damaged"
}

/// A volume's `mode`: the replication protocol that it uses; see ``VolumeMode``.
package enum ModeName: String, Sendable, CaseIterable {
    case single = "single"
    case epochs = "epochs"
    case compatibility = "compatibility"

    package init(_ mode: VolumeMode) {
        switch mode {
        case .single: self = .single
        case .epochs: self = .epochs
        case .compatibility: self = .compatibility
        }
    }
}

/// A replica's `role` in the catalog: whether it is, will be or was a member.
package enum RoleName: String, Sendable, CaseIterable {
    case member = "member"
    case joining = "joining"
    case excluded = "excluded"
    case redundant = "redundant"
    case retired = "retired"
    case unlisted = "unlisted"
}

/// A replica's `state` field.
///
/// An open replica shows whether and how it accepts writes (``ReplicaPhase``). Any other replica
/// shows why it is not open (``Absence``).
package enum ReplicaStateName: String, Sendable, CaseIterable {
    case inactive = "inactive"
    case fenced = "fenced"
    case single = "single"
    case active = "active"
    case compatibility = "compatibility"
    case suspended = "suspended"
    /// The replica is open, but its server reports no replication state, as with SeaweedFS.
    case open = "open"
    case opening = "opening"
    case unmounted = "unmounted"
    case failed = "failed"
    case expired = "expired"
    case removed = "removed"
    /// The server and its data directory are online, but the replica's files are missing.
    case gone = "gone"
    case disconnected = "disconnected"

    package init(_ phase: ReplicaPhase) {
        switch phase {
        case .inactive: self = .inactive
        case .fenced: self = .fenced
        case .single: self = .single
        case .active: self = .active
        case .compatibility: self = .compatibility
        case .suspended: self = .suspended
        }
    }

    package init(_ absence: Absence) {
        switch absence {
        case .opening: self = .opening
        case .unmounted: self = .unmounted
        case .failed: self = .failed
        case .expired: self = .expired
        case .removed: self = .removed
        }
    }
}

/// The `cause` of a refused request or a failed job.
package enum CauseName: String, Sendable, CaseIterable {
    case busy = "busy"
    case refused = "refused"
    case notFound = "notFound"
    case invalid = "invalid"
    case overloaded = "overloaded"
    case failed = "failed"
    case unreachable = "unreachable"
    case stale = "stale"
    case cancelled = "cancelled"
    /// An assign was refused, because the collection has reached its quota.
    case quota = "quota"
    /// An assign was refused, because this site of a mirror is not the primary.
    case standby = "standby"

    package init(_ kind: StepError.Kind) {
        switch kind {
        case .failed: self = .failed
        case .unreachable: self = .unreachable
        case .stale: self = .stale
        case .notFound: self = .notFound
        case .refused: self = .refused
        case .cancelled: self = .cancelled
        }
    }
}

/// A job's `state`.
package enum JobState: String, Sendable, CaseIterable {
    case waiting = "waiting"
    case running = "running"
    case done = "done"
    case failed = "failed"
    case stopped = "stopped"

    package var isOver: Bool { self != .waiting && self != .running }
}

/// A drain's `state`.
package enum DrainState: String, Sendable, CaseIterable {
    case running = "running"
    case stuck = "stuck"
    case done = "done"
    case away = "away"
    case stopped = "stopped"
}
