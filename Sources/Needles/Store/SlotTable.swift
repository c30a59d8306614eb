internal import Model

/// The slots of a store by volume id; every assignment is announced as a change.
struct SlotTable: Sendable {
    let changes: VolumeChanges
    private(set) var all: [VolumeID: VolumeStore.Slot] = [:]
    /// The slots of the volumes that are not open, which are normally few.
    private(set) var notOpen: [VolumeID: VolumeStore.Slot] = [:]
    /// The volumes whose slot is `failed` because a deletion could not remove their files.
    private(set) var undeleted: Set<VolumeID> = []
    private var openIDs = SortedList<VolumeID>()
    /// An upper bound of the ids for which an earlier volume may have left index files behind.
    var largestFormerID: VolumeID = 0

    init(changes: VolumeChanges) { self.changes = changes }

    var count: Int { all.count }
    var openCount: Int { openIDs.elements.count }

    subscript(id: VolumeID) -> VolumeStore.Slot? {
        get { all[id] }
        set {
            undeleted.remove(id)
            if let old = exchange(&all[id], with: newValue) {
                if notOpen.removeValue(forKey: id) == nil { openIDs.remove(id) }
                changes.announce(id, in: old.directory)
            }
            guard let newValue else {
                largestFormerID = max(largestFormerID, id)
                return
            }
            if case .open = newValue { openIDs.insert(id) } else { notOpen[id] = newValue }
            changes.announce(id, in: newValue.directory)
        }
    }

    /// Records that the deletion of the volume in `slot` has left its files behind.
    mutating func failDeletion(of slot: VolumeStore.Slot, _ reason: String) {
        self[slot.name.id] = .failed(directory: slot.directory, slot.name, reason)
        undeleted.insert(slot.name.id)
    }

    /// Returns up to `limit` open volumes in the order of their ids, starting after `last`.
    func volumes(after last: VolumeID?, limit: Int) -> [Volume] {
        let start = last.map { openIDs.count(through: $0) } ?? 0
        return openIDs.elements[start...].prefix(limit).compactMap { all[$0]?.volume }
    }
}
