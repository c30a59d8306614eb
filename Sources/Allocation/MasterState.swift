package import Model

/// What masters must never get wrong: whose volume servers belong to them, which volume ids and needle keys are
/// taken, and which copies of a volume count.
///
/// `apply` is a pure function of the state and the command: no clock, no I/O, no randomness, no
/// iteration in hash order. Every master that applies the same commands has the same state.
package struct MasterState: Sendable, Hashable {
    /// A volume id allocation that may be asked for again.
    package struct Allocation: Sendable, Hashable {
        package var request: RequestID
        package var first: VolumeID
        package var count: UInt32
        package var ids: Range<VolumeID> { first..<first + count }
    }

    /// Bytes of a topology id.
    package static let topologyIDBytes = 64
    /// Allocations remembered so that a repeated proposal is harmless.
    package static let rememberedAllocations = 256
    /// Volume ids given out at once.
    package static let volumeIDBatch: UInt32 = 1 << 20
    /// How far a reported volume id may be above the largest known one; a larger step is a damaged
    /// volume or a mistake, and would eat the 32 bits.
    package static let volumeIDJump: UInt32 = 1 << 20
    /// Needle keys given out at once.
    package static let keyBatch: UInt64 = 1 << 32
    /// Reported keys from here on do not count: clients may choose keys, and one such key must not
    /// use up the key space.
    ///
    /// What is above is reached by counting only, which takes for ever.
    package static let reportedKeyLimit: NeedleKey = 1 << 63

    /// Another cluster, whose volume servers belong to this one since its masters are lost.
    package private(set) var predecessor: String?
    /// The largest volume id given out or reported; 0 when there is none.
    package private(set) var maxVolumeID: VolumeID = 0
    /// The first needle key in no window.
    ///
    /// Key 0 is never given out.
    package private(set) var keyCeiling: NeedleKey = 1
    /// The last allocations, oldest first.
    package private(set) var allocations: [Allocation] = []
    /// Whose copies count.
    package private(set) var holders = VolumeHolders()
    /// Every volume with its replicas; empty until it is turned on.
    package private(set) var catalog = Catalog()

    package init() {}

    /// The state from its parts; `nil` when they contradict each other.
    package init?(
        predecessor: String?, maxVolumeID: VolumeID, keyCeiling: NeedleKey,
        allocations: [Allocation], holders: VolumeHolders = VolumeHolders(),
        catalog: Catalog = Catalog()
    ) {
        guard maxVolumeID < .max, keyCeiling > 0,
            allocations.count <= MasterState.rememberedAllocations,
            predecessor.map({ (1...MasterState.topologyIDBytes).contains($0.utf8.count) }) ?? true
        else { return nil }
        for allocation in allocations {
            let (end, overflow) = allocation.first.addingReportingOverflow(allocation.count)
            guard !overflow, end <= maxVolumeID + 1 else { return nil }
        }
        self.predecessor = predecessor
        self.maxVolumeID = maxVolumeID
        self.keyCeiling = keyCeiling
        self.allocations = allocations
        self.holders = holders
        self.catalog = catalog
    }

    /// Takes one step.
    ///
    /// A refusal leaves the state as it was.
    package mutating func apply(_ command: MasterCommand) -> MasterResult {
        switch command {
        case .succeed(let id): succeed(id)
        case .allocateVolumeIDs(let count, let request): allocate(count, request)
        case .raiseMaxVolumeID(let id): raiseMaxVolumeID(id)
        case .reserveKeys(let count): reserveKeys(count)
        case .raiseKeyCeiling(let key): raiseKeyCeiling(key)
        case .setHolders(let id, let marks): setHolders(id, marks)
        case .forgetHolders: forgetHolders()
        case .expectCopy(let id, let marks): expectCopy(id, marks)
        case .enableCatalog(let authority): enableCatalog(authority)
        case .changeCatalog(let changes): changeCatalog(changes)
        }
    }

    private mutating func enableCatalog(_ authority: UInt64) -> MasterResult {
        guard authority != 0 else { return .refused(.catalogOff) }
        catalog.enable(authority: authority)
        return .catalogEnabled
    }

    private mutating func changeCatalog(_ changes: [CatalogChange]) -> MasterResult {
        guard catalog.isEnabled else { return .refused(.catalogOff) }
        return .catalogChanged(changes.map { catalog.apply($0) })
    }

    private mutating func succeed(_ id: String) -> MasterResult {
        if let predecessor { return .predecessor(predecessor) }
        guard (1...MasterState.topologyIDBytes).contains(id.utf8.count) else {
            return .refused(.predecessor(String(id.prefix(MasterState.topologyIDBytes))))
        }
        predecessor = id
        return .predecessor(id)
    }

    private mutating func allocate(_ count: UInt32, _ request: RequestID) -> MasterResult {
        if let known = allocations.first(where: { $0.request == request }) {
            return .volumeIDs(known.ids)
        }
        let (last, overflow) = maxVolumeID.addingReportingOverflow(count)
        guard !overflow, last < .max, count <= MasterState.volumeIDBatch else {
            return .refused(.volumeIDsExhausted(max: maxVolumeID, count: count))
        }
        let allocation = Allocation(request: request, first: maxVolumeID + 1, count: count)
        maxVolumeID = last
        if allocations.count == MasterState.rememberedAllocations { allocations.removeFirst() }
        allocations.append(allocation)
        return .volumeIDs(allocation.ids)
    }

    private mutating func raiseMaxVolumeID(_ id: VolumeID) -> MasterResult {
        if id > maxVolumeID {
            guard id - maxVolumeID <= MasterState.volumeIDJump, id < .max else {
                return .refused(.volumeIDJump(reported: id, max: maxVolumeID))
            }
            maxVolumeID = id
        }
        return .maxVolumeID(maxVolumeID)
    }

    private mutating func reserveKeys(_ count: UInt64) -> MasterResult {
        let (end, overflow) = keyCeiling.addingReportingOverflow(count)
        guard !overflow, count <= MasterState.keyBatch else {
            return .refused(.keysExhausted(ceiling: keyCeiling, count: count))
        }
        let keys = keyCeiling..<end
        keyCeiling = end
        return .keys(keys)
    }

    private mutating func raiseKeyCeiling(_ key: NeedleKey) -> MasterResult {
        guard key < MasterState.reportedKeyLimit else { return .refused(.keyJump(reported: key)) }
        keyCeiling = max(keyCeiling, key + 1)
        return .keyCeiling(keyCeiling)
    }

    private mutating func setHolders(_ id: VolumeID, _ marks: [PlaceID]) -> MasterResult {
        holders.set(marks, of: id)
        return .holdersSet
    }

    private mutating func expectCopy(_ id: VolumeID, _ marks: [PlaceID]) -> MasterResult {
        holders.expect(marks, of: id)
        return .holdersSet
    }

    private mutating func forgetHolders() -> MasterResult {
        holders = VolumeHolders()
        return .holdersSet
    }
}
