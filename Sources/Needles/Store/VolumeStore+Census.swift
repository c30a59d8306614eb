package import Model
internal import Synchronization

/// An atomic snapshot of a store's volumes, in which each volume is in exactly one list.
package struct VolumeCensus: Sendable {
    /// The open volumes, sorted by id.
    package var open: [Volume] = []
    /// The volumes that are being opened, created, received or closed.
    package var opening: [VolumeID] = []
    package var unmounted: [VolumeID] = []
    /// The volumes whose files cannot be used.
    package var failed: [VolumeID] = []
}

extension VolumeStore {
    /// A snapshot of all volumes with files in this store, except those being deleted.
    package var census: VolumeCensus {
        let (slots, unserved) = table.state.withLock { ($0.slots, $0.unserved) }
        var census = VolumeCensus()
        for (id, slot) in slots {
            switch slot {
            case .open(let volume): census.open.append(volume)
            case .opening, .failed(_, _, VolumeStore.receivingReason): census.opening.append(id)
            case .failed: census.failed.append(id)
            case .unmounted: census.unmounted.append(id)
            case .deleting: break
            }
        }
        census.failed += unserved.keys.filter { slots[$0] == nil }
        census.open.sort { $0.id < $1.id }
        return census
    }

    /// Returns the id of the directory that contains a volume, open or not.
    package func directoryID(of id: VolumeID) -> String? {
        table.state.withLock { $0.slots[id]?.directory }.map { directoryIDs[$0] }
    }
}

extension Volume {
    /// Whether the volume is read-only solely because an operator or its `.vif` file says so.
    package var isMarkedReadOnly: Bool {
        state.withLock { state in
            guard state.restrictions.effective != nil, !state.isDamaged else { return false }
            return WriteRestrictions.Cause.allCases.allSatisfy {
                $0 == .mark || $0 == .remembered || state.restrictions[$0] == nil
            }
        }
    }
}
