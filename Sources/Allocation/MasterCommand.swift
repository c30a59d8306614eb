package import Model

/// Names one attempt to allocate volume ids, so that a repeated proposal gets the ids of the first.
package struct RequestID: Sendable, Hashable {
    package var high: UInt64
    package var low: UInt64

    /// A name of these bits.
    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}

/// One step of what the masters agree on.
///
/// Everything random or timed is decided before it is proposed.
package enum MasterCommand: Sendable, Hashable {
    /// Volume servers of another cluster belong to this one, as their masters are lost; the first one counts.
    case succeed(String)
    /// Takes the next `count` volume ids.
    ///
    /// The ids are computed when the command is applied.
    case allocateVolumeIDs(count: UInt32, request: RequestID)
    /// A volume server has a volume with this id.
    case raiseMaxVolumeID(VolumeID)
    /// Takes the next `count` needle keys.
    case reserveKeys(count: UInt64)
    /// A volume server has a needle with this key.
    case raiseKeyCeiling(NeedleKey)
    /// Copies of a volume count on these holders only, or on all if there is none.
    case setHolders(VolumeID, [PlaceID])
    /// The copies of every volume count on all holders.
    case forgetHolders
    /// A copy of a volume is being made on this holder, and does not count yet.
    case expectCopy(VolumeID, [PlaceID])
    /// Turns the catalog on, or takes it over after a recovery; see ``Catalog/enable(authority:)``.
    ///
    /// A master of the first release stops at this command.
    case enableCatalog(authority: UInt64)
    /// Writes to the catalog, each change on its own; ``CatalogChange/batches(_:)`` bounds their size.
    ///
    /// A master of the first release stops at this command too, so it is proposed only while the catalog is on.
    case changeCatalog([CatalogChange])
}

/// What applying a command gave.
package enum MasterResult: Sendable, Hashable {
    /// The cluster whose volume servers belong to this one.
    case predecessor(String)
    /// Ids that are the proposer's alone.
    case volumeIDs(Range<VolumeID>)
    /// The largest volume id in use.
    case maxVolumeID(VolumeID)
    /// Keys that are the proposer's alone.
    case keys(Range<NeedleKey>)
    /// The first key in no window yet.
    case keyCeiling(NeedleKey)
    /// Every master knows the holders.
    case holdersSet
    /// The catalog is on, with the proposed authority.
    case catalogEnabled
    /// What came of each change, in their order.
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
        case .catalogOff: "the catalog is off until every master supports it"
        }
    }
}
