internal import Model

/// The slots of a store by volume id; every assignment is announced as a change.
struct SlotTable: Sendable {
    let changes: VolumeChanges
    private(set) var all: [VolumeID: VolumeStore.Slot] = [:]
    /// The slots of the volumes that are not open, which are normally few.
    private(set) var notOpen: [VolumeID: VolumeStore.Slot] = [:]
    private var openIDs = SortedList<VolumeID>()
    /// An upper bound of the ids for which an earlier volume may have left index files behind.
    var largestFormerID: VolumeID = 0

    init(changes: VolumeChanges) { self.changes = changes }

    var count: Int { all.count }
    var openCount: Int { openIDs.elements.count }

    subscript(id: VolumeID) -> VolumeStore.Slot? {
        get { all[id] }
        set {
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

    /// Returns up to `limit` open volumes in the order of their ids, starting after `last`.
    func volumes(after last: VolumeID?, limit: Int) -> [Volume] {
        let start = last.map { openIDs.count(through: $0) } ?? 0
        return openIDs.elements[start...].prefix(limit).compactMap { all[$0]?.volume }
    }
}
