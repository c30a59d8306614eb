package import Model
package import Needles
package import ReplicaControl

/// A write or delete of one file by a client, which this server coordinates.
///
/// Its methods may be called on any thread and more than once, since a change is repeated until every member
/// has it. Each completion is called exactly once, on any thread.
package protocol Change: Sendable {
    associatedtype Receipt: Sendable

    var key: NeedleKey { get }
    /// Whether it has a condition; other members then hear of it only after it succeeded here.
    var isConditional: Bool { get }
    /// Whether its client may have given up: with a new stamp it could replace that client's next change.
    var isAbandoned: Bool { get }

    /// Makes the change in the local replica. Deleting what is not there is a success.
    ///
    /// `isRepeated`: an earlier try may have taken effect here, and must not make the condition fail.
    func apply(
        isRepeated: Bool, _ completion: @escaping @Sendable (Result<Receipt, NeedleError>) -> Void)
    /// Has the member at `peer` (`host:port`) make it, within a time limit.
    func send(
        to peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    )
    /// Asks the member at `peer` whether it would take a change with this stamp, and changes nothing.
    func probe(
        _ peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void)
}

/// What orders a change between members.
package struct ChangeStamp: Sendable, Hashable {
    /// The epoch, combined with the masters' authority.
    package var epoch: UInt64
    /// Of two changes of one key, the one with the higher version stays.
    package var version: UInt64

    package init(epoch: UInt64, version: UInt64) {
        self.epoch = epoch
        self.version = version
    }
}

/// Permission to change a replica.
///
/// A fence waits for them, so end each exactly once.
package struct Admission: Sendable {
    let replica: Replica
    /// For a change that passes fences, how many drains had begun; those do not wait for it.
    var drains: UInt64?

    /// The change is over, and a hint is recorded if it needs one.
    package func end() { replica.leave(after: drains) }
}

/// Who answers a read of a volume that is open here.
package enum ReadRule: Sendable, Hashable {
    /// This replica.
    case local
    /// This replica, which may be stale: a file that it lacks is 503, not 404.
    case unconfirmed
    /// One of these witnesses. If none answers, a member falls back to ``unconfirmed``, and any other replica
    /// answers 503.
    case witnesses([String], isMember: Bool)
    /// One of the members that the replica file names. If none has the answer, ``unconfirmed``, unless one of them
    /// has stored a newer epoch.
    case remembered([String])
    /// Not known yet; see ``ReplicaHost/awaitReadRule(of:_:)``.
    case pending
}

extension NeedleError {
    /// Whether the change that failed so has certainly left the replica as it was.
    package var isRefusal: Bool {
        switch self {
        case .readOnly, .cookieMismatch, .conditionFailed, .notFound, .volumeFull, .overloaded,
            .moving, .invalid:
            true
        default: false
        }
    }
}

extension StepError {
    /// What an engine call threw, for the leader.
    package init(_ error: any Error) {
        switch error {
        case let error as StepError: self = error
        case NeedleError.noVolume, NeedleError.closed: self.init(.notFound, "\(error)")
        default: self.init(.failed, "\(error)")
        }
    }
}
