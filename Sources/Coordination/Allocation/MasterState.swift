package import Model
import ReplicaControl

/// The masters' replicated state machine: allocated volume ids and needle keys, and the catalog.
///
/// `apply` is a pure function of the state and the command: no clock, no I/O, no randomness, no
/// iteration in hash order. Every master that applies the same commands has the same state.
package struct MasterState: Sendable, Hashable {
    /// A past volume id allocation, kept to deduplicate retries.
    package struct Allocation: Sendable, Hashable {
        package var request: RequestID
        package var first: VolumeID
        package var count: UInt32
        package var ids: Range<VolumeID> { first..<first + count }
    }

    /// The maximum length of a topology id (SeaweedFS's name for the cluster id), in bytes.
    package static let topologyIDBytes = 64
    /// The number of recent allocations kept to deduplicate retried proposals.
    package static let rememberedAllocations = 256
    /// The maximum number of volume ids in one allocation.
    package static let volumeIDBatch: UInt32 = 1 << 20
    /// How far a reported volume id may exceed the largest known one.
    ///
    /// A larger jump indicates damage or a mistake, and could exhaust the 32-bit id space.
    package static let volumeIDJump: UInt32 = 1 << 20
    /// The maximum number of needle keys in one reservation.
    package static let keyBatch: UInt64 = 1 << 32
    /// The exclusive upper bound on keys that volume servers report; larger keys do not raise
    /// ``keyCeiling``.
    ///
    /// Clients may choose their own keys, and one huge key must not exhaust the key space. The keys
    /// above the limit therefore stay available to the masters, and are too many to use up.
    package static let reportedKeyLimit: NeedleKey = 1 << 63

    /// The id of a cluster that lost its masters, and whose volume servers this cluster took over.
    package private(set) var predecessor: String?
    /// The largest volume id given out or reported; 0 when there is none.
    package private(set) var maxVolumeID: VolumeID = 0 {
        didSet { assert(maxVolumeID >= oldValue, "no volume id is allocated twice") }
    }
    /// The lowest needle key that has not been reserved; key 0 is never assigned.
    package private(set) var keyCeiling: NeedleKey = 1 {
        didSet { assert(keyCeiling >= oldValue, "no key is reserved twice") }
    }
    /// The last allocations, oldest first.
    package private(set) var allocations: [Allocation] = []
    /// The marks of the servers and directories that are being drained, sorted.
    package private(set) var drains: [DirectoryID] = []
    private var notes: [MasterNote: [UInt8]] = [:]
    /// The members of volumes that have no row in the catalog yet.
    package private(set) var legacyMembership = LegacyMembership()
    /// Every volume with its replicas; empty until ``MasterCommand/enableCatalog(authority:)``.
    package private(set) var catalog = Catalog()
    /// The format in which commands and snapshots are written.
    package var format: StateFormat { catalog.format }

    package init() {}

    /// The bytes of a note, which are empty if there is none.
    package subscript(note: MasterNote) -> [UInt8] { notes[note] ?? [] }

    /// Creates a state from decoded fields, or returns `nil` if they are inconsistent.
    package init?(
        predecessor: String?, maxVolumeID: VolumeID, keyCeiling: NeedleKey,
        allocations: [Allocation], catalog: Catalog = Catalog()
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
        self.catalog = catalog
    }

    /// Applies a committed command; a refused command leaves the state unchanged.
    package mutating func apply(_ command: MasterCommand) -> MasterResult {
        switch command {
        case .succeed(let id): return succeed(id)
        case .allocateVolumeIDs(let count, let request): return allocate(count, request)
        case .raiseMaxVolumeID(let id): return raiseMaxVolumeID(id)
        case .reserveKeys(let count): return reserveKeys(count)
        case .raiseKeyCeiling(let key): return raiseKeyCeiling(key)
        case .enableCatalog(let authority): return enableCatalog(authority)
        case .changeCatalog(let changes): return changeCatalog(changes)
        case .setDrains(let marks): drains = Set(marks).sorted()
        case .setNote(let note, let bytes): notes[note] = bytes.isEmpty ? nil : bytes
        case .raiseFormat(let new): catalog.raiseFormat(to: new)
        case .setLegacyMembers(let id, let directories): legacyMembership.set(directories, of: id)
        case .expectCopy(let id, let directories): legacyMembership.expect(directories, of: id)
        case .clearUnverifiable:
            drains = []
            notes = [:]
            legacyMembership = LegacyMembership()
        }
        return .applied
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
        // The files of the other site can raise the ceiling into a band from which that site assigns.
        let site = catalog.site.state
        let first =
            site.pair != 0 && site.role.servesClients
            ? site.ownKey(from: keyCeiling, count: count) : keyCeiling
        let (end, overflow) = first.addingReportingOverflow(count)
        guard !overflow, count <= MasterState.keyBatch else {
            return .refused(.keysExhausted(ceiling: keyCeiling, count: count))
        }
        keyCeiling = end
        return .keys(first..<end)
    }

    private mutating func raiseKeyCeiling(_ key: NeedleKey) -> MasterResult {
        guard key < MasterState.reportedKeyLimit else { return .refused(.keyJump(reported: key)) }
        keyCeiling = max(keyCeiling, key + 1)
        return .keyCeiling(keyCeiling)
    }
}
