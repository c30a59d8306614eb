import ReplicaControl

/// What a replica knows about whether it is current, which decides who may serve its reads.
package enum ReadRule: Sendable, Hashable {
    /// The replica is current, or the volume does not use epochs.
    case local
    /// The replica may be stale, and knows of no better one.
    case unconfirmed
    /// The leader has named these witnesses (members known to be current).
    ///
    /// `isMember` says whether the local replica is a member that may serve if none of them answers.
    case witnesses([String], isMember: Bool)
    /// The replica is out of touch with the leader, and may have been excluded.
    ///
    /// It remembers these other members from the stored epoch `epoch`.
    case remembered([String], epoch: UInt64)
    /// Like ``remembered(_:epoch:)``, but the replica itself must not serve; see ``ReadProof``.
    case unproven([String], epoch: UInt64)
    /// Not known yet; see ``ReadRouter/awaitRule(of:_:)``.
    case pending
}

/// What a server does next for a read of a volume of which it has a replica.
///
/// The functions that return a step are pure, and are the only code that interprets a
/// ``ReadRule``. Reads of files, reads of chunks and the simulator just carry the steps out.
///
/// `mayForward` is `false` for a read that another server has forwarded, which prevents loops.
package enum ReadStep: Sendable, Hashable {
    /// Read the local replica, which is known to be current if `isConfirmed`.
    case readLocally(isConfirmed: Bool)
    /// Try other replicas in turn, and go on with ``after(_:from:)`` if none delivers the file.
    case ask(ReadDetour)
    /// Respond with 404.
    case notFound
    /// Respond with the error of the local read if there was one, and otherwise with 500.
    case failed
    /// Respond with 503, and tell the server that has asked about `storedEpoch`.
    case unavailable(storedEpoch: UInt64? = nil)

    /// Returns the first step of a read.
    package static func first(under rule: ReadRule, mayForward: @autoclosure () -> Bool) -> ReadStep
    {
        switch rule {
        case .local: return .readLocally(isConfirmed: true)
        case .unconfirmed, .pending: return .readLocally(isConfirmed: false)
        case .witnesses(let witnesses, let isMember):
            guard mayForward() else { return .unavailable() }
            return .ask(ReadDetour(.known(witnesses), isMember ? .restarted : .notMember))
        case .remembered(let members, let epoch):
            guard mayForward() else { return .unavailable(storedEpoch: epoch) }
            return .ask(ReadDetour(.known(members), .outOfTouch(epoch: epoch)))
        case .unproven(let members, let epoch):
            guard mayForward() else { return .unavailable(storedEpoch: epoch) }
            return .ask(ReadDetour(.known(members), .unproven))
        }
    }

    /// Returns the step after the local replica was found to lack the file.
    ///
    /// `mayHaveMissedWrite` says that no epoch keeps the replicas equal, and that this one has no
    /// record of the file, not even of its deletion.
    static func afterLocalMiss(isConfirmed: Bool, mayHaveMissedWrite: Bool, mayForward: Bool)
        -> ReadStep
    {
        guard isConfirmed else { return .unavailable() }
        return mayHaveMissedWrite && mayForward ? .ask(ReadDetour(.lookedUp, .missing)) : .notFound
    }

    /// Returns the step after the local replica failed to read the file.
    static func afterLocalError(others: ReadDetour.Peers?, mayForward: Bool) -> ReadStep {
        guard mayForward, let others else { return .failed }
        return .ask(ReadDetour(others, .unreadable))
    }

    /// Returns the step after no peer of `detour` has delivered the file.
    package static func after(_ misses: ReadMisses, from detour: ReadDetour) -> ReadStep {
        switch detour.reason {
        case .missing: .notFound
        case .unreadable: .failed
        // Damage on a peer must not cause an old local version to be served.
        case _ where misses.hasFailed: .failed
        case _ where misses.hasNotFound: .notFound
        case .notMember, .unproven: .unavailable()
        case .outOfTouch(let epoch) where misses.hasEpoch(newerThan: epoch): .unavailable()
        case .outOfTouch, .restarted: .readLocally(isConfirmed: false)
        }
    }
}

/// The other replicas that a read goes to, and why.
package struct ReadDetour: Sendable, Hashable {
    /// The servers to try.
    package enum Peers: Sendable, Hashable {
        /// These servers, as `host:port`.
        case known([String])
        /// The other servers that the master names for the volume.
        case lookedUp
    }

    /// Why the local replica does not serve the read.
    enum Reason: Sendable, Hashable {
        case notMember
        /// It is a member that has not been activated since it opened.
        case restarted
        /// It may have been excluded since the stored epoch `epoch`.
        case outOfTouch(epoch: UInt64)
        /// It needs proof that it is current, and has none.
        case unproven
        /// It lacks the file.
        case missing
        /// It cannot read the file.
        case unreadable
    }

    package let peers: Peers
    let reason: Reason

    init(_ peers: Peers, _ reason: Reason) {
        self.peers = peers
        self.reason = reason
    }

    /// Whether to give up on a slow peer early, because no leader has said that it is alive.
    package var skipsSlowPeers: Bool {
        if case .outOfTouch = reason { true } else { reason == .unproven }
    }
}

/// A summary of the responses from servers that did not deliver a file.
package struct ReadMisses: Sendable {
    /// A server did not say whether the file exists.
    package private(set) var isUncertain = false
    /// A server asked for the read to be repeated later.
    package var isTemporary = false
    /// A server said that there is no such file.
    private(set) var hasNotFound = false
    /// A server has the volume and failed to read the file.
    private(set) var hasFailed = false
    private var storedEpochs: [UInt64] = []

    package init() {}

    /// Adds a response; `status` is its HTTP status, or `nil` if the server did not respond.
    package mutating func add(status: Int?, storedEpoch: UInt64? = nil) {
        if status == 404 { hasNotFound = true } else { isUncertain = true }
        if status == 500 { hasFailed = true }
        if let storedEpoch, storedEpoch != 0 { storedEpochs.append(storedEpoch) }
    }

    fileprivate func hasEpoch(newerThan own: UInt64) -> Bool {
        // A stored epoch is the epoch number plus the catalog's 64-bit id. Within one catalog the
        // id cancels out, so a small positive difference means that the peer has a newer epoch. An
        // epoch of another catalog gives a huge difference.
        storedEpochs.contains { (1..<epochLimit).contains($0 &- own) }
    }
}
