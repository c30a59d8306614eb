internal import Log
public import Model
internal import Platform
internal import Synchronization

extension VolumeStore {
    /// The volume, if it is here and serves.
    public func volume(_ id: VolumeID) -> Volume? {
        table.state.withLock { state in
            if case .open(let volume)? = state.slots[id] { volume } else { nil }
        }
    }

    /// The volume, or why it does not serve.
    public func lookup(_ id: VolumeID) -> VolumeLookup {
        table.state.withLock { state in
            switch state.slots[id] {
            case .open(let volume)?: .open(volume)
            case .opening?: state.incoming.contains(id) ? .absent : .opening
            case .failed(_, _, let reason)?: .failed(reason)
            case .deleting?, .unmounted?: .absent
            case nil:
                (state.unserved[id]?.reason ?? space.outOfReach).map(VolumeLookup.outOfReach)
                    ?? .absent
            }
        }
    }

    /// The volumes that serve, by number.
    public var volumes: [Volume] { table.volumes }

    /// Creates an empty volume in the directory with most free slots; durable when it returns.
    ///
    /// Blocks.
    public func create(
        _ id: VolumeID, collection: String, replication: ReplicaPlacement, ttl: TimeToLive,
        diskType: String, preallocate: UInt64 = 0
    ) throws(NeedleError) -> Volume {
        let (number, name) = try take(id, collection: collection, diskType: diskType)
        do throws(NeedleError) {
            let volume = try Volume.create(
                paths: configuration.paths(number, name), environment: environment(number),
                diskID: UInt32(number), diskType: configuration.directories[number].diskType,
                replication: replication, ttl: ttl, preallocate: preallocate)
            table.state.withLock { $0.slots[id] = .open(volume) }
            changed()
            return volume
        } catch {
            table.state.withLock { $0.slots[id] = nil }
            throw error
        }
    }

    /// Takes the number of a volume that is to come, and chooses its directory: the one with most free
    /// slots among those with room for `bytes`.
    func take(
        _ id: VolumeID, collection: String, diskType: String, bytes: UInt64 = 0
    ) throws(NeedleError) -> (directory: Int, VolumeName) {
        guard VolumeName.isValid(collection: collection) else {
            throw .invalid("\"\(collection)\" cannot be the name of a collection")
        }
        let name = VolumeName(collection: collection, id: id)
        if let unserved = unservedVolume(id) {
            throw .invalid("volume \(id) is here already: \(unserved.reason)")
        }
        let number = try chooseDirectory(diskType, bytes)
        let taken = table.state.withLock { state in
            guard state.slots[id] == nil, !state.isClosed else { return false }
            state.slots[id] = .opening(directory: number, name)
            return true
        }
        guard taken else { throw .exists(id) }
        return (number, name)
    }

    private func chooseDirectory(
        _ diskType: String, _ bytes: UInt64
    ) throws(NeedleError) -> Int {
        let wanted = diskType == "hdd" ? "" : diskType
        let counts = table.state.withLock { state in
            state.slots.values.reduce(into: [Int: Int]()) { $0[$1.directory, default: 0] += 1 }
        }
        var best: (number: Int, free: Int)?
        var problems: [String] = []
        for (number, status) in directoryStatuses.enumerated() {
            let directory = configuration.directories[number]
            guard directory.diskType == wanted else { continue }
            let free = slots(of: number, status) - counts[number, default: 0]
            if let problem = status.problem {
                problems.append("\(directory.path): \(problem)")
            } else if closedDirectories.contains(directoryIDs[number]) {
                problems.append("\(directory.path): is being drained")
            } else if free <= 0 {
                let most = directory.maxVolumes > 0 ? "its -max" : "its disk has no room for more"
                problems.append(
                    "\(directory.path): holds \(counts[number, default: 0]) volumes, \(most)")
            } else if status.free < needed(bytes, status) {
                problems.append(
                    "\(directory.path): \(status.free) of \(needed(bytes, status)) bytes are free")
            } else if free > best?.free ?? 0 {
                best = (number, free)
            }
        }
        guard let best else {
            let why =
                problems.isEmpty
                ? "no directory of disk type \"\(diskType)\"" : problems.joined(separator: "; ")
            throw .diskFull("no room for another volume: \(why)")
        }
        return best.number
    }

    /// Bytes that are to be free for a volume that comes with `bytes`, so that its disk takes writes then.
    private func needed(_ bytes: UInt64, _ status: DirectoryStatus) -> UInt64 {
        bytes == 0 ? 0 : bytes + configuration.freeSpaceFloor.bytes(of: status.all)
    }

    private func slots(of number: Int, _ status: DirectoryStatus) -> Int {
        guard space.failures[number] == nil else { return 0 }
        let directory = configuration.directories[number]
        let most = directory.maxVolumes
        let isOpen = status.problem == nil && !closedDirectories.contains(directoryIDs[number])
        guard !isOpen || most <= 0 else { return most }
        let here = volumes.filter { $0.paths.directory == directory.path }.map(\.info)
        let taken = table.state.withLock { $0.slots.values.count { $0.directory == number } }
        // a master that knows it does not ask in vain, which costs a volume id each time
        guard isOpen else { return taken }
        if most == StoreConfiguration.Directory.asNeeded {
            // 8 to 15 are free; in steps, for whatever changes here makes the master hear of every volume
            return (taken + 15) / 8 * 8
        }
        let full = max(1, volumeSizeLimit)
        // what the volumes that are here will still take is not there for others
        var unclaimed = status.free
        for volume in here where !volume.isReadOnly && volume.size < full {
            unclaimed -= min(full - volume.size, unclaimed)
        }
        return taken + Int(clamping: unclaimed / full)
    }

    /// Deletes a volume and its files, also one that cannot be used; `onlyEmpty`: not when it holds
    /// files that were not deleted; `evenUnmounted`: also when it is unmounted.
    ///
    /// Blocks. When the files cannot be removed the volume serves no more, and can be deleted again.
    public func delete(
        _ id: VolumeID, onlyEmpty: Bool = false, evenUnmounted: Bool = false
    ) throws(NeedleError) {
        if onlyEmpty { try volume(id)?.stopIfEmpty() }
        let slot = try table.state.withLock { state throws(NeedleError) -> Slot in
            switch state.slots[id] {
            case .opening?: throw .invalid("volume \(id) is being opened: delete it in a moment")
            case nil where space.outOfReach != nil:
                throw .invalid("volume \(id) is not deleted: \(space.outOfReach ?? "")")
            case .deleting?, nil: throw .noVolume(id)
            case .unmounted? where !evenUnmounted: throw .noVolume(id)
            case let slot?:
                // its number is free when the files are gone, not before
                state.slots[id] = .deleting(directory: slot.directory, slot.name)
                return slot
            }
        }
        if case .open(let volume) = slot { volume.close() }
        do throws(NeedleError) {
            // older copies first: they would serve at the next start if the newest alone was gone
            for number in configuration.directories.indices
            where number != slot.directory && space.failures[number] == nil {
                let paths = configuration.paths(number, slot.name)
                if configuration.disk.exists(paths.data) {
                    try paths.removeFiles(configuration.disk)
                }
            }
            try configuration.paths(slot.directory, slot.name).removeFiles(configuration.disk)
        } catch {
            let reason = "its files could not be removed, delete it again: \(error)"
            logger.error("volume \(id): \(reason)")
            table.state.withLock { state in
                state.slots[id] = .failed(directory: slot.directory, slot.name, reason)
            }
            changed()
            throw error
        }
        table.state.withLock { $0.slots[id] = nil }
        changed()
    }

    /// Deletes every volume of a collection, also those that cannot be used or are unmounted; returns
    /// their numbers.
    ///
    /// Blocks. What cannot be deleted does not stop the others; the error names it.
    public func deleteCollection(_ name: String) throws(NeedleError) -> [VolumeID] {
        let ids = table.state.withLock { state in
            state.slots.filter { $0.value.name.collection.isExactly(name) }.keys.sorted()
        }
        var problems: [String] = []
        for id in ids {
            do throws(NeedleError) {
                try delete(id, evenUnmounted: true)
            } catch .noVolume {
                // somebody else was faster
            } catch {
                problems.append("volume \(id): \(error)")
            }
        }
        guard problems.isEmpty else {
            throw .io(
                "\(problems.count) of \(ids.count) volumes of collection \"\(name)\" are not deleted, "
                    + "delete it again: " + problems.prefix(8).joined(separator: "; "))
        }
        return ids
    }

    /// How many volumes each directory may hold, beside those that cannot be used, in the order of
    /// ``VolumeInfo/diskID``.
    public var maxVolumesByDirectory: [Int] {
        let unusable = table.state.withLock { state in
            state.slots.values.reduce(into: [Int: Int]()) { counts, slot in
                switch slot {
                case .failed(let directory, _, _), .unmounted(let directory, _):
                    counts[directory, default: 0] += 1
                default: break
                }
            }
        }
        return directoryStatuses.enumerated().map { number, status in
            max(0, slots(of: number, status) - unusable[number, default: 0])
        }
    }

    /// Space of every directory, looked at now.
    ///
    /// Volumes of a directory whose space has run out, or has come back, take no writes, or take them
    /// again, from here on.
    public var directoryStatuses: [DirectoryStatus] {
        let (statuses, isChanged) = space.look()
        if isChanged { changed() }
        return statuses
    }

    /// Volumes found whose files cannot be used, and why.
    public var failedVolumes: [VolumeID: String] {
        table.state.withLock { state in
            state.slots.compactMapValues {
                if case .failed(_, _, let reason) = $0 { reason } else { nil }
            }
        }
    }
}

extension VolumeStore.Slot {
    /// Index of the directory the volume lies in.
    var directory: Int {
        switch self {
        case .open(let volume): Int(volume.diskID)
        case .opening(let number, _), .failed(let number, _, _), .deleting(let number, _),
            .unmounted(let number, _):
            number
        }
    }

    /// What the volume's files are called.
    var name: VolumeName {
        switch self {
        case .open(let volume): volume.paths.name
        case .opening(_, let name), .failed(_, let name, _), .deleting(_, let name),
            .unmounted(_, let name):
            name
        }
    }
}
