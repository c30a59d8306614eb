package import Model
internal import Synchronization

/// The volumes of a store at one instant, so that one which is being opened or closed is in exactly one list.
package struct VolumeCensus: Sendable {
    /// Those that serve, by number.
    package var open: [Volume] = []
    /// Those that are being opened, created, received or closed.
    package var opening: [VolumeID] = []
    package var unmounted: [VolumeID] = []
    /// Those whose files are here and cannot be used.
    package var failed: [VolumeID] = []
}

extension VolumeStore {
    /// Every volume that has files here, except those that are being deleted.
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

    /// The id of the directory that has a volume's files, whether it serves or not.
    package func directoryID(of id: VolumeID) -> String? {
        table.state.withLock { $0.slots[id]?.directory }.map { directoryIDs[$0] }
    }
}

extension Volume {
    /// Whether it is read-only because an operator or a tool said so, and for no other reason.
    package var isMarkedReadOnly: Bool {
        state.withLock { state in
            guard state.restrictions.effective != nil, !state.isDamaged else { return false }
            return WriteRestrictions.Cause.allCases.allSatisfy {
                $0 == .mark || $0 == .remembered || state.restrictions[$0] == nil
            }
        }
    }
}
