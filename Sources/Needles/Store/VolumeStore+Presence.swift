package import Model
import Locks

/// The state of a volume that has files in a store.
package enum VolumePresence: Sendable {
    case open(Volume)
    /// The volume is being opened, created, received, closed or deleted.
    case opening
    case unmounted
    /// The volume's files cannot be used.
    case failed
}

extension VolumeStore {
    /// Returns the state of a volume, or `nil` if it is unknown.
    ///
    /// A volume counts until its files are gone. Otherwise the leader would take it for deleted, and
    /// report what a crash leaves of it as a foreign replica.
    package func presence(of id: VolumeID) -> VolumePresence? {
        switch table.slot(id) {
        case .open(let volume)?: .open(volume)
        case .opening?, .deleting?, .failed(_, _, VolumeStore.receivingReason)?: .opening
        case .failed?: .failed
        case .unmounted?: .unmounted
        case nil: unservedVolume(id) == nil ? nil : .failed
        }
    }

    /// The volumes that have files here and are not open, each with the reason.
    package var closedVolumes: [(name: VolumeName, reason: String)] {
        let slots = table.state.withLock { $0.slots.notOpen.map(\.value) }
        let closed = slots.compactMap { slot -> (name: VolumeName, reason: String)? in
            switch slot {
            case .opening(_, let name): (name, "it is being opened")
            case .failed(_, let name, let reason): (name, reason)
            case .unmounted(_, let name): (name, "it is unmounted")
            case .open, .deleting: nil
            }
        }
        return closed
            + unservedVolumes.map { (VolumeName(collection: $0.collection, id: $0.id), $0.reason) }
    }

    /// Returns a feed of the changes in one directory or in all; it lasts as long as the store.
    package func makeChangeFeed(directory: Int? = nil) -> ChangeFeed {
        table.makeFeed(directory: directory)
    }

    /// Announces the next `count` open volumes as changed, taking all volumes in turn.
    ///
    /// The periodic tasks thereby find what no volume can announce, such as a removed data file.
    package func sweep(_ count: Int) {
        let swept = table.state.withLock { state in
            var swept = state.slots.volumes(after: state.lastSwept, limit: count)
            swept += state.slots.volumes(after: nil, limit: count - swept.count)
            state.lastSwept = swept.last?.id
            return swept
        }
        for volume in swept { volume.changeSignal.raise() }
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
