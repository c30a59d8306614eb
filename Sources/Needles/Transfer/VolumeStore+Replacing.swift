import Model
import Platform
import Locks

extension VolumeStore {
    /// Starts to receive a copy that will replace the mounted replica `older`.
    func receive(
        over older: Volume, collection: String, diskType: String, length: UInt64
    ) throws(NeedleError) -> IncomingVolume {
        let number = Int(older.diskID)
        let wanted = diskType == "hdd" ? "" : diskType
        guard older.collection.isExactly(collection), older.diskType == wanted else {
            throw .exists(older.id)
        }
        space.measure(number)
        let status = space.readings[number].status
        guard status.free > length else {
            throw .diskFull(
                "\(status.path): \(status.free) of \(length) bytes are free, and the existing volume "
                    + "\(older.id) is kept until the copy is complete")
        }
        let isFirst = table.state.withLock { state in
            !state.isClosed && state.replaced.insert(older.id).inserted
        }
        guard isFirst else {
            throw .invalid("volume \(older.id) is already being copied to this server")
        }
        do throws(NeedleError) {
            return try IncomingVolume(
                self, directory: number, older.paths.name, length: length, replacing: older)
        } catch {
            _ = table.state.withLock { $0.replaced.remove(older.id) }
            throw error
        }
    }

    /// Replaces `older` with `newer`, unless that would lose a file that is readable in `older`.
    ///
    /// Blocks. `damaged` has the keys of the damaged files in `newer`. `approve` runs after all
    /// other checks, and can cancel the replacement by throwing.
    ///
    /// The rename of the data file is the commit point. By then each index can be rebuilt from its
    /// data file alone, so a crash may safely lose either index.
    func exchange(
        _ older: Volume, for newer: Volume, damaged: Set<NeedleKey>,
        approve: () throws(NeedleError) -> Void
    ) throws(NeedleError) -> Volume {
        let before = older.state.withLock { $0.restrictions }
        do throws(NeedleError) {
            guard !older.isCompactingNow else {
                throw .invalid(
                    "volume \(older.id) is being compacted: copy it when that is done")
            }
            older.discardCompaction()
            try newer.exclusively { () throws(NeedleError) in try newer.prepareForChange() }
            try older.exclusively { () throws(NeedleError) in
                if !before.isFaulted { try older.prepareForChange() }
                older.state.withLock {
                    $0.restrictions[.removal] = .init(
                        reason: "it is being replaced by a newer copy")
                }
            }
            try newer.checkIncludes(older)
            try newer.checkIsNoWorse(than: older, damaged: damaged)
            try approve()
        } catch {
            older.state.withLock { $0.restrictions[.removal] = before[.removal] }
            newer.close()
            throw error
        }
        let number = Int(older.diskID)
        let name = older.paths.name
        table.state.withLock { $0.slots[name.id] = .opening(directory: number, name) }
        newer.close()
        older.close()
        let result = Result { () throws(NeedleError) in
            try newer.paths.replace(older.paths, on: older.environment.disk)
        }
        open([number], name, indexes: older.paths.indexGenerations())
        try result.get()
        if let volume = volume(name.id) { return volume }
        let reason =
            if case .failed(let reason) = lookup(name.id) { reason } else {
                "the server is stopping"
            }
        throw .invalid("volume \(name.id) was copied but cannot be loaded: \(reason)")
    }
}

extension Volume {
    /// Throws if this replica has damage that `other` does not have.
    fileprivate func checkIsNoWorse(
        than other: Volume, damaged: Set<NeedleKey>
    ) throws(NeedleError) {
        func refusal(_ what: String) -> NeedleError {
            .invalid(
                "volume \(id) already exists and is left unchanged, because \(what) in the new copy: "
                    + "copy it from another replica, or delete it here first")
        }
        if inheritedGaps.bytes > 0, other.inheritedGaps.bytes == 0 {
            throw refusal("there is damage of unknown content")
        }
        for key in damaged.sorted() {
            guard let (generation, entry) = try other.locateRepairing(key), !entry.isDeleted
            else { continue }
            do throws(NeedleError) {
                _ = try generation.data.read(key, entry)
            } catch .damaged {
                continue
            }
            throw refusal("needle \(hex(key)) is intact here and damaged")
        }
    }

    /// Throws if `other` has live files that are unknown to this replica.
    fileprivate func checkIncludes(_ other: Volume) throws(NeedleError) {
        let (generation, recent) = other.state.withLock { state in
            (state.generation, state.unindexed)
        }
        var count = 0
        var first: NeedleKey?
        func look(_ key: NeedleKey, _ entry: IndexEntry?) throws(NeedleError) {
            guard entry?.isDeleted != true, try !isKnown(key) else { return }
            count += 1
            first = min(first ?? key, key)
        }
        try generation.index.forEach { (key, entry) throws(NeedleError) in
            if recent[key] == nil { try look(key, entry) }
        }
        for (key, entry) in recent.entries { try look(key, entry) }
        guard let first else { return }
        throw .invalid(
            "volume \(id) already exists and has \(count) files that the copy lacks (first: needle "
                + "\(hex(first))): it is unchanged; delete it first to replace it"
        )
    }
}

extension VolumePaths {
    /// The staging paths for a copy that will replace this volume.
    ///
    /// Files left there are removed at the next startup.
    var aside: VolumePaths {
        VolumePaths(
            directory: incoming, indexDirectory: "\(indexDirectory)/\(name)\(Self.incomingSuffix)",
            name: name)
    }

    /// Creates the directories, discarding any contents left by an earlier attempt.
    func makeEmptyDirectories(_ disk: any Disk) throws(NeedleError) {
        try removeDirectories(disk)
        for path in Set([directory, indexDirectory]) { try VolumeStore.makeDirectories(path) }
    }

    /// Removes the directories and the files in them.
    func removeDirectories(_ disk: any Disk) throws(NeedleError) {
        for path in Set([directory, indexDirectory]) {
            try Needles.disk { () throws(DiskError) in try disk.remove(path) }
        }
    }

    /// Renames this volume's files over those of `other`.
    ///
    /// The volume must be closed, and its index must be rebuildable from the data file alone.
    fileprivate func replace(_ other: VolumePaths, on disk: any Disk) throws(NeedleError) {
        let number = (other.indexGenerations().first ?? 0) + 1
        try Needles.disk { () throws(DiskError) in
            // Moving the index first is crash-safe: its checkpoint does not match the old data
            // file, so recovery would reject it.
            if let own = indexGenerations().first {
                try FileOwner.copy(from: other.index(number - 1), to: index(own))
                try disk.rename(index(own), to: other.index(number))
            }
            try FileOwner.copy(from: other.info, to: info)
            try FileOwner.copy(from: other.data, to: data)
            try disk.remove(other.replica)
            try disk.rename(info, to: other.info)
            try disk.rename(data, to: other.data)
            try other.syncDirectories(disk)
        }
    }
}
