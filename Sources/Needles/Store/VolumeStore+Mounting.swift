package import Model
import Platform
import Locks

extension VolumeStore {
    /// Closes a volume and keeps its files, until it is mounted again or the server restarts.
    ///
    /// Blocks until queued writes are committed. Does nothing for an unknown volume.
    package func unmount(_ id: VolumeID) throws(NeedleError) {
        let volume = try table.state.withLock { state throws(NeedleError) -> Volume? in
            switch state.slots[id] {
            case .open(let volume)?:
                guard !volume.isCompactingNow else {
                    throw .invalid("volume \(id) is being compacted: unmount it when that is done")
                }
                // Use the `opening` state to keep a mount out until the files are closed.
                state.slots[id] = .opening(directory: Int(volume.diskID), volume.paths.name)
                return volume
            case .failed(let directory, let name, _)?:
                state.slots[id] = .unmounted(directory: directory, name)
                return nil
            case .opening?: throw .invalid("volume \(id) is loading: retry the unmount shortly")
            case .deleting?, .unmounted?, nil: return nil
            }
        }
        guard let volume else { return }
        volume.discardCompaction()
        volume.close()
        let slot = Slot.unmounted(directory: Int(volume.diskID), volume.paths.name)
        table.state.withLock { $0.slots[id] = slot }
        changed()
    }

    /// Opens a volume that was unmounted, failed to open, or was added while the server ran.
    ///
    /// Blocks, and scans the whole data file if the index must be rebuilt. Does nothing for an open
    /// volume.
    package func mount(_ id: VolumeID) throws(NeedleError) {
        let skipped = workers.map { $0.monitor?.stall }
        let found = try find(id, skipping: skipped.map { $0 != nil })
        let isTaken = try table.state.withLock { state throws(NeedleError) -> Bool in
            switch state.slots[id] {
            case .open?: return false
            case .opening?, .deleting?:
                throw .invalid("volume \(id) is loading or being deleted: retry the mount shortly")
            case .failed?, .unmounted?, nil:
                // A stalled directory was not searched, and may hold the volume or a newer copy.
                let isKnown = state.slots[id].map { found.places == [$0.directory] } ?? false
                if let stall = skipped.compactMap(\.self).first,
                    !isKnown || state.duplicates[id] != nil
                {
                    throw .io(stall)
                }
                guard let first = found.places.first, let name = found.name else {
                    throw .noVolume(id)
                }
                if state.isClosed { throw .closed(id) }
                state.slots[id] = .opening(directory: first, name)
                return true
            }
        }
        guard isTaken, let name = found.name else { return }
        do throws(NeedleError) {
            try endReceiving(found.places, name)
        } catch {
            let slot = Slot.failed(directory: found.places[0], name, error.description)
            table.state.withLock { $0.slots[id] = slot }
            throw error
        }
        open(
            found.places, name,
            indexes: configuration.paths(found.places[0], name).indexGenerations())
        if case .failed(let reason) = lookup(id) {
            throw .invalid("volume \(id) is not served: \(reason)")
        }
    }

    /// Mounts all newly added and previously failed volumes, and returns a status line for each.
    ///
    /// Blocks like ``mount(_:)``. Skips volumes that were unmounted or are still being received.
    package func mountNew() throws(NeedleError) -> [String] {
        var lines: [String] = []
        for (number, directory) in configuration.directories.map(\.path).enumerated()
        where isInService(number) {
            if let stall = monitors[number]?.stall {
                lines.append(stall)
                continue
            }
            let files = try disk { () throws(DiskError) in try configuration.disk.list(directory) }
            for file in files.sorted() where file.hasSuffix(".dat") {
                guard let name = VolumeName(baseName: String(file.dropLast(4))) else { continue }
                let slot = table.state.withLock { $0.slots[name.id] }
                if let slot {
                    guard case .failed(let number, let known, _) = slot, known == name,
                        !isReceiving(configuration.paths(number, name))
                    else { continue }
                }
                do throws(NeedleError) {
                    try mount(name.id)
                    let change =
                        slot == nil ? "was added to \(directory)" : "in \(directory) has recovered"
                    lines.append("volume \(name) \(change) and is served")
                } catch {
                    lines.append("\(error)")
                }
            }
        }
        return lines
    }

    /// Returns the indices of the directories that contain a volume's data file, and the volume's
    /// base name.
    ///
    /// Failed directories are not searched, nor are those whose element of `isSkipped` is true.
    func find(
        _ id: VolumeID, skipping isSkipped: [Bool]
    ) throws(NeedleError) -> (places: [Int], name: VolumeName?) {
        var places: [Int] = []
        var names: Set<String> = []
        var found: VolumeName?
        for (number, directory) in configuration.directories.enumerated()
        where isInService(number) && !isSkipped[number] {
            let files = try disk { () throws(DiskError) in
                try configuration.disk.list(directory.path)
            }
            for file in files where file.hasSuffix(".dat") {
                guard let name = VolumeName(baseName: String(file.dropLast(4))), name.id == id
                else { continue }
                places.append(number)
                names.insert("\(name)")
                found = name
            }
        }
        guard names.count <= 1 else {
            throw .invalid(
                "volume \(id) exists as \(names.sorted().joined(separator: " and as ")): move the "
                    + "files of one away")
        }
        return (places, found)
    }
}

extension Volume {
    /// The replication setting in the superblock, which the `.vif` file can override.
    package var originalReplication: ReplicaPlacement {
        state.withLock { $0.generation.data.superBlock.replication }
    }

    /// Changes the replication setting and stores it in the `.vif` file.
    ///
    /// Blocks. Passing `nil` restores the setting in the superblock.
    package func configure(_ replication: ReplicaPlacement?) throws(NeedleError) {
        let result = maintenance.withLock { _ in
            Result { () throws(NeedleError) in
                try unlessMoved { () throws(NeedleError) in
                    try VolumeInfoFile.configure(
                        paths, on: environment.disk,
                        replication: replication.map { "\($0)" } ?? "")
                    state.withLock {
                        $0.replication = replication ?? $0.generation.data.superBlock.replication
                    }
                }
            }
        }
        try result.get()
        environment.onChange()
    }
}
