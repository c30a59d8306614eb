package import Model

/// The idempotency key of a volume id allocation, so that a retried proposal gets the same ids.
package struct RequestID: Sendable, Hashable {
    package var high: UInt64
    package var low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}

/// A command of the masters' replicated state machine, stored as one Raft log entry.
///
/// Anything that depends on randomness or time is decided before the command is proposed.
package enum MasterCommand: Sendable, Hashable {
    /// Makes this cluster the successor of the cluster with the given id, whose masters are lost.
    ///
    /// This cluster then takes over that cluster's volume servers. Only the first `succeed` command
    /// has an effect.
    case succeed(String)
    /// Allocates the next `count` volume ids, which are computed when the command is applied.
    case allocateVolumeIDs(count: UInt32, request: RequestID)
    /// Records a volume id that a volume server reported, so that it is never allocated.
    case raiseMaxVolumeID(VolumeID)
    /// Reserves the next `count` needle keys.
    case reserveKeys(count: UInt64)
    /// Records a needle key that a volume server reported, so that it is never reserved.
    case raiseKeyCeiling(NeedleKey)
    /// Restricts a volume's valid replicas to these directories; an empty list lifts the
    /// restriction.
    case setLegacyMembers(VolumeID, [DirectoryID])
    /// Clears the drains, the notes and ``LegacyMembership``, which a recovered log may have in an
    /// outdated state.
    case clearUnverifiable
    /// Records that a replica is being copied to these directories and is not valid yet.
    case expectCopy(VolumeID, [DirectoryID])
    /// Enables the catalog, or gives it a new authority after the masters were recovered.
    ///
    /// See ``Catalog/enable(authority:)``.
    case enableCatalog(authority: UInt64)
    /// Applies changes to the catalog; each change succeeds or fails on its own.
    ///
    /// Use ``CatalogChange/batches(_:)`` to limit the command's size.
    case changeCatalog([CatalogChange])
    /// Replaces the marks of the servers and directories that are being drained.
    case setDrains([DirectoryID])
    /// Replaces a note, or removes it if the bytes are empty.
    case setNote(MasterNote, [UInt8])
    /// Has all later commands and snapshots written in this format, which every master must support.
    case raiseFormat(StateFormat)
}

/// The result of applying a ``MasterCommand``.
package enum MasterResult: Sendable, Hashable {
    /// The id of the cluster whose volume servers were taken over.
    case predecessor(String)
    /// The ids allocated exclusively to the proposer.
    case volumeIDs(Range<VolumeID>)
    /// The largest volume id in use.
    case maxVolumeID(VolumeID)
    /// The keys reserved exclusively for the proposer.
    case keys(Range<NeedleKey>)
    /// The lowest key that has not been reserved.
    case keyCeiling(NeedleKey)
    /// The command was applied, and has no result of its own.
    case applied
    /// The catalog is now replicated by Raft.
    case catalogEnabled
    /// The outcome of each change, in order.
    case catalogChanged([CatalogOutcome])
    /// The state did not change.
    case refused(MasterRefusal)
}

/// Why a command changed nothing.
package enum MasterRefusal: Error, Sendable, Hashable, CustomStringConvertible {
    case predecessor(String)
    case volumeIDsExhausted(max: VolumeID, count: UInt32)
    case volumeIDJump(reported: VolumeID, max: VolumeID)
    case keysExhausted(ceiling: NeedleKey, count: UInt64)
    case keyJump(reported: NeedleKey)
    case catalogOff

    package var description: String {
        switch self {
        case .predecessor(let text):
            "topology id \"\(text)\" refused: expected 1 to \(MasterState.topologyIDBytes) bytes"
        case .volumeIDsExhausted(let max, let count):
            "cannot allocate \(count) volume ids above \(max): at most "
                + "\(MasterState.volumeIDBatch) at once, none above \(VolumeID.max - 1)"
        case .volumeIDJump(let reported, let max):
            "volume id \(reported) is more than \(MasterState.volumeIDJump) above the largest known "
                + "id \(max): the volume is served, but is not assigned new files"
        case .keysExhausted(let ceiling, let count):
            "cannot reserve \(count) file keys above \(ceiling): at most "
                + "\(MasterState.keyBatch) at once, none above \(NeedleKey.max - 1)"
        case .keyJump(let reported):
            "file key \(reported) ignored: a master never assigns keys of "
                + "\(MasterState.reportedKeyLimit) or above"
        case .catalogOff: "the catalog is not enabled yet"
        }
    }
}
