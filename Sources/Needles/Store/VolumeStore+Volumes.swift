import Log
public import Model
import Platform
import Locks

extension VolumeStore {
    /// Returns the volume if it is open.
    public func volume(_ id: VolumeID) -> Volume? {
        served.withLock(for: id) { $0[id] }
    }

    /// Returns the volume, or the reason why it is unavailable.
    package func lookup(_ id: VolumeID) -> VolumeLookup {
        if let volume = volume(id) { return .open(volume) }
        return table.state.withLock { state in
            switch state.slots[id] {
            case .open(let volume)?: .open(volume)
            case .opening?: state.incoming.contains(id) ? .absent : .opening
            case .failed(_, _, let reason)?: .failed(reason)
            case .deleting?, .unmounted?: .absent
            case nil:
                (state.slots.withdrawal(of: id) ?? state.unserved[id]?.reason ?? state.missing[id]
                    .map(reason) ?? space.outOfReach)
                    .map(VolumeLookup.outOfReach) ?? .absent
            }
        }
    }

    private func reason(_ missing: MissingVolume) -> String {
        "it was in \(configuration.directories[missing.directory].path) and is missing; check that "
            + "the disk is mounted"
    }

    /// Returns the position of a volume's directory in the configuration, even if the volume is not
    /// open.
    package func directory(of id: VolumeID) -> Int? {
        volume(id)?.directory ?? table.state.withLock { $0.slots[id]?.directory }
    }

    /// The open volumes, sorted by id.
    public var volumes: [Volume] { table.volumes }

    /// Returns up to `limit` open volumes in the order of their ids, starting after `last`.
    package func volumes(after last: VolumeID?, limit: Int) -> [Volume] {
        table.state.withLock { $0.slots.volumes(after: last, limit: limit) }
    }

    /// Returns the open volumes of a directory, sorted by id.
    package func volumes(inDirectory number: Int) -> [Volume] { table.volumes(in: number) }

    /// Returns those of `ids` that are open in a directory, sorted by id.
    package func volumes(_ ids: Set<VolumeID>, inDirectory number: Int) -> [Volume] {
        table.volumes(ids, in: number)
    }

    /// Durably creates an empty volume in the least loaded directory of `diskType`.
    ///
    /// Blocks. `preallocate` is the number of bytes to reserve on disk for the data file.
    package func create(
        _ id: VolumeID, collection: String, replication: ReplicaPlacement, ttl: TimeToLive,
        diskType: String, preallocate: UInt64 = 0
    ) throws(NeedleError) -> Volume {
        let (number, name) = try take(id, collection: collection, diskType: diskType)
        do throws(NeedleError) {
            let volume = try Volume.create(
                paths: configuration.paths(number, name), environment: environment(number),
                diskID: UInt32(number), diskType: configuration.directories[number].diskType,
                replication: replication, ttl: ttl, preallocate: preallocate,
                isNewID: table.state.withLock { id > $0.slots.largestFormerID })
            table.state.withLock { $0.slots[id] = .open(volume) }
            changed()
            return volume
        } catch {
            table.state.withLock { $0.slots[id] = nil }
            throw error
        }
    }

    /// Reserves the id of a new volume, and chooses a directory with room for `bytes`.
    func take(
        _ id: VolumeID, collection: String, diskType: String, bytes: UInt64 = 0,
        needsSlot: Bool = true, isIncoming: Bool = false
    ) throws(NeedleError) -> (directory: Int, VolumeName) {
        guard VolumeName.isValid(collection: collection) else {
            throw .invalid("invalid collection name \"\(collection)\"")
        }
        let name = VolumeName(collection: collection, id: id)
        if let unserved = unservedVolume(id) {
            throw .invalid("volume \(id) already exists: \(unserved.reason)")
        }
        let (number, count) = try placing.withLock { _ throws(NeedleError) in
            let number = try chooseDirectory(
                diskType, bytes, for: collection,
                needsSlot: needsSlot && CollectionKind(collection).takesSlot)
            return (number, try reserve(name, in: number, isIncoming: isIncoming))
        }
        table.closeWithdrawn(id)
        // The masters now stop asking for volumes, so the log has to say why.
        if let refusal = configuration.refusalOfNewVolume(at: count) {
            logger.warning("\(refusal)")
        }
        return (number, name)
    }

    /// Takes a new volume's slot, and returns the number of slots that are then taken.
    private func reserve(_ name: VolumeName, in number: Int, isIncoming: Bool) throws(NeedleError)
        -> Int
    {
        try table.state.withLock { state throws(NeedleError) in
            guard !state.isClosed else { throw .closed(name.id) }
            guard state.slots[name.id] == nil else { throw .exists(name.id) }
            if let refusal = configuration.refusalOfNewVolume(at: state.slots.count) {
                throw .diskFull("no room for another volume: \(refusal)")
            }
            state.slots[name.id] = .opening(directory: number, name)
            if isIncoming { state.incoming.insert(name.id) }
            return state.slots.count
        }
    }

    /// Deletes a volume and its files, even if it failed to open.
    ///
    /// Blocks. With `onlyEmpty`, the call throws if the volume has live files. An unmounted volume
    /// is deleted only with `evenUnmounted`. If removing the files fails, the volume stays closed
    /// and the call can be retried.
    public func delete(
        _ id: VolumeID, onlyEmpty: Bool = false, evenUnmounted: Bool = false
    ) throws(NeedleError) {
        try delete(
            id, onlyEmpty: onlyEmpty, evenUnmounted: evenUnmounted, keepsDuplicates: onlyEmpty)
    }

    /// Deletes a volume only from the directory that it is served from.
    ///
    /// Blocks. If another directory has a duplicate of the volume, the duplicate is opened in its
    /// place.
    package func deleteReplica(_ id: VolumeID) throws(NeedleError) {
        try delete(id, onlyEmpty: false, evenUnmounted: false, keepsDuplicates: true)
    }

    private func delete(
        _ id: VolumeID, onlyEmpty: Bool, evenUnmounted: Bool, keepsDuplicates: Bool
    ) throws(NeedleError) {
        if onlyEmpty { try volume(id)?.stopIfEmpty() }
        let slot = try table.state.withLock { state throws(NeedleError) -> Slot in
            switch state.slots[id] {
            case .opening?: throw .invalid("volume \(id) is loading: retry the delete shortly")
            case _ where state.moves[id]?.isSwitching == true:
                throw .invalid("volume \(id) is changing its directory: retry the delete shortly")
            case nil where state.slots.withdrawal(of: id) != nil:
                throw .invalid("volume \(id) is not deleted, because its directory cannot be read")
            case nil where space.outOfReach != nil:
                throw .invalid("volume \(id) is not deleted: \(space.outOfReach ?? "")")
            case .deleting?, nil: throw .noVolume(id)
            case .unmounted? where !evenUnmounted: throw .noVolume(id)
            case let slot?:
                // Keep the id reserved until the files are gone.
                state.slots[id] = .deleting(directory: slot.directory, slot.name)
                return slot
            }
        }
        if case .open(let volume) = slot { volume.close() }
        do throws(NeedleError) {
            // Remove the volume's duplicates in other directories first. Otherwise a crash could
            // leave only a stale duplicate, which the next start would serve.
            let isDuplicate = table.state.withLock { $0.duplicates[id] != nil }
            for number in configuration.directories.indices
            where !keepsDuplicates && number != slot.directory && isInService(number)
                && (isDuplicate || workers[number].monitor?.isSlow != true)
            {
                let paths = configuration.paths(number, slot.name)
                if configuration.disk.exists(paths.data) {
                    try paths.removeFiles(configuration.disk)
                }
            }
            let paths = configuration.paths(slot.directory, slot.name)
            if slot.volume == nil { try paths.removeSetAside(configuration.disk) }
            try paths.removeFiles(configuration.disk)
        } catch {
            let reason = "its files could not be removed, delete it again: \(error)"
            logger.error("volume \(id): \(reason)")
            table.state.withLock { $0.slots.failDeletion(of: slot, reason) }
            changed()
            throw error
        }
        let hasOther = table.state.withLock { state in
            let others = (state.duplicates[id] ?? []).filter {
                keepsDuplicates || $0.name != slot.name
            }
            state.slots[id] = nil
            state.duplicates[id] = others.isEmpty ? nil : others
            return !others.isEmpty
        }
        // Ignore a failure to mount the duplicate, because the store keeps reporting the duplicate
        // as a problem.
        if hasOther { try? mount(id) }
        changed()
    }

    /// Deletes all volumes of a collection, including failed and unmounted ones; returns their ids.
    ///
    /// Blocks. Continues after a failure, and then throws an error that lists the failures.
    package func deleteCollection(_ name: String) throws(NeedleError) -> [VolumeID] {
        let ids = table.state.withLock { state in
            state.slots.all.filter { $0.value.name.collection.isExactly(name) }.keys.sorted()
        }
        forgetMissing { $0.collection.isExactly(name) }
        var problems: [String] = []
        for id in ids {
            do throws(NeedleError) {
                try delete(id, evenUnmounted: true)
            } catch .noVolume {
                // The volume was deleted concurrently.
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

    /// The volumes whose files cannot be used, each with the reason.
    package var failedVolumes: [VolumeID: String] {
        table.state.withLock { state in
            state.slots.notOpen.compactMapValues {
                if case .failed(_, _, let reason) = $0 { reason } else { nil }
            }
        }
    }
}

extension VolumeStore.Slot {
    /// The volume, if it is open.
    var volume: Volume? { if case .open(let volume) = self { volume } else { nil } }

    /// Whether an attempt to open the volume has ended, and it is neither unmounted nor being deleted.
    var isSettled: Bool {
        switch self {
        case .open, .failed: true
        case .opening, .deleting, .unmounted: false
        }
    }

    /// The position of the volume's directory in the store's configuration.
    var directory: Int {
        switch self {
        case .open(let volume): Int(volume.diskID)
        case .opening(let number, _), .failed(let number, _, _), .deleting(let number, _),
            .unmounted(let number, _):
            number
        }
    }

    var name: VolumeName {
        switch self {
        case .open(let volume): volume.paths.name
        case .opening(_, let name), .failed(_, let name, _), .deleting(_, let name),
            .unmounted(_, let name):
            name
        }
    }
}
