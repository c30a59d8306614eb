package import Model
package import Needles
package import ReplicaControl

/// A client's write or delete of one file, which this server applies on all members.
///
/// Its methods may be called on any thread and more than once, since a change is retried until
/// every member has it. Each completion is called exactly once, on any thread.
package protocol Change: Sendable {
    var key: NeedleKey { get }
    /// Whether the change must succeed locally before it is sent to other members.
    var isConditional: Bool { get }
    /// Whether the client may have given up, so that a retry could overwrite a later write.
    var isAbandoned: Bool { get }
    /// The ``FileCopy/generation`` of a change from the other site; `nil` for a client's.
    var generation: UInt64? { get }

    /// Applies the change to the local replica; deleting a missing file succeeds.
    ///
    /// If `isRepeated` is set, an earlier attempt may have taken effect. A conditional change must
    /// not fail because of its own earlier attempt.
    func apply(
        isRepeated: Bool,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void)
    /// Sends the change to the member at `peer` (`host:port`), with a timeout.
    func send(
        to peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    )
    /// Asks the member at `peer` whether it would accept a change with this stamp.
    func probe(
        _ peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void)
}

extension Change {
    package var generation: UInt64? { nil }
}

/// The result of a change that a replica has applied.
package struct ChangeReceipt: Sendable {
    /// CRC-32C of the data that a put stored.
    package var checksum: UInt32
    /// The size that a delete removed; `nil` if the file was not there.
    package var deletedSize: UInt64?
    /// The manifest that a client's put has overwritten on this server.
    package var replaced: ReplacedManifest?

    package init(
        checksum: UInt32 = 0, deletedSize: UInt64? = nil, replaced: ReplacedManifest? = nil
    ) {
        self.replaced = replaced
        self.checksum = checksum
        self.deletedSize = deletedSize
    }
}

/// The epoch and version that order a change on all members.
package struct ChangeStamp: Sendable, Hashable {
    /// The volume's epoch plus the catalog's authority (its id), so that epochs of different
    /// catalogs do not match.
    package var epoch: UInt64
    /// The order among changes of one key; the higher version wins.
    package var version: UInt64
    /// See ``Change/generation``.
    package var generation: UInt64?

    package init(epoch: UInt64, version: UInt64, generation: UInt64? = nil) {
        self.generation = generation
        self.epoch = epoch
        self.version = version
    }
}

/// Permission to apply one change to a replica.
///
/// The holder must call ``end()`` exactly once, because a fence waits for admitted changes to end.
package struct Admission: Sendable {
    let replica: Replica
    /// The number of times that ``Replica/drain()`` had been called when this change was admitted.
    ///
    /// It is set only for changes without an epoch, which can be admitted while a fence waits in
    /// `drain()`. The number tells the replica that those earlier calls are not waiting for this
    /// change.
    var drains: UInt64?

    /// Ends the admission; call it after the change has finished and any hint is recorded.
    package func end() { replica.leave(after: drains) }
}

extension NeedleError {
    /// Whether this error guarantees that the replica is unchanged.
    package var isRefusal: Bool {
        switch self {
        case .readOnly, .cookieMismatch, .conditionFailed, .notFound, .volumeFull, .overloaded,
            .moving, .invalid:
            true
        default: isBaseUnreachable
        }
    }
}

extension StepError {
    /// Converts a storage engine error into an error for the leader.
    package init(_ error: any Error) {
        switch error {
        case let error as StepError: self = error
        case NeedleError.noVolume, NeedleError.closed: self.init(.notFound, "\(error)")
        default: self.init(.failed, "\(error)")
        }
    }
}
