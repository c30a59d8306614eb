import Locks
import Model

/// The slots of a store by volume id; every change of ``all`` is announced.
struct SlotTable: Sendable {
    let changes: VolumeChanges
    /// The open volumes again, which requests look up without the lock of the whole table.
    let served = Striped<[VolumeID: Volume]>([:])
    private(set) var all: [VolumeID: VolumeStore.Slot] = [:]
    /// The slots of the volumes that are not open, which are normally few.
    private(set) var notOpen: [VolumeID: VolumeStore.Slot] = [:]
    /// The volumes whose slot is `failed` because a deletion could not remove their files.
    private(set) var undeleted: Set<VolumeID> = []
    /// The volumes whose slot is `failed` because of ``OpeningDamage``; a new slot ends that.
    var damaged: Set<VolumeID> = []
    /// Why each directory that is out of service has failed.
    private(set) var failures: [Int: String] = [:]
    /// The slots of those directories; their ids are free for copies in other directories.
    private(set) var withdrawn: [Int: [VolumeID: VolumeStore.Slot]] = [:]
    private var openIDs = SortedList<VolumeID>()
    /// An upper bound of the ids for which an earlier volume may have left index files behind.
    var largestFormerID: VolumeID = 0

    init(changes: VolumeChanges) { self.changes = changes }

    var count: Int { all.count }

    subscript(id: VolumeID) -> VolumeStore.Slot? {
        get { all[id] }
        set {
            defer {
                let volume = all[id]?.volume
                _ = served.withLock(for: id) { exchange(&$0[id], with: volume) }
            }
            undeleted.remove(id)
            damaged.remove(id)
            if let old = exchange(&all[id], with: newValue) {
                if notOpen.removeValue(forKey: id) == nil { openIDs.remove(id) }
                changes.announce(id, in: old.directory)
            }
            guard let newValue else {
                largestFormerID = max(largestFormerID, id)
                return
            }
            // A failed directory keeps its slots in `withdrawn`. A reserved slot goes there only
            // when its work ends, or that work could replace a new copy in another directory.
            if failures[newValue.directory] != nil, newValue.isSettled {
                withdrawn[newValue.directory, default: [:]][id] = newValue
                all[id] = nil
                largestFormerID = max(largestFormerID, id)
                return
            }
            if case .open = newValue { openIDs.insert(id) } else { notOpen[id] = newValue }
            changes.announce(id, in: newValue.directory)
        }
    }

    /// Takes a directory out of service, and returns its slots.
    mutating func withdraw(_ directory: Int, _ reason: String) -> [VolumeStore.Slot] {
        failures[directory] = reason
        let own = all.values.filter { $0.directory == directory }
        // Assigning a slot again moves it to `withdrawn`.
        for slot in own { self[slot.name.id] = slot }
        return own
    }

    /// Returns why a volume is out of service, if it is in a failed directory.
    func withdrawal(of id: VolumeID) -> String? {
        withdrawn.first { $0.value[id] != nil }.flatMap { failures[$0.key] }
    }

    /// Returns a volume's withdrawn copies for the caller to close, and keeps only their names.
    mutating func takeWithdrawn(_ id: VolumeID) -> [Volume] {
        let volumes = withdrawn.values.compactMap { $0[id]?.volume }
        for volume in volumes {
            withdrawn[volume.directory]?[id] = .unmounted(
                directory: volume.directory, volume.paths.name)
        }
        return volumes
    }

    /// Puts a directory back into service, and returns the volumes that have files there.
    mutating func restore(_ directory: Int) -> [VolumeName] {
        failures[directory] = nil
        return (withdrawn.removeValue(forKey: directory) ?? [:]).values.map(\.name).sorted {
            $0.id < $1.id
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
