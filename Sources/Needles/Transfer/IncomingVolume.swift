internal import Log
public import Model
internal import Platform
internal import Synchronization

/// A volume that is being copied here from another server.
///
/// Its number is taken, but nobody sees it before ``finish(info:)`` returns; an older copy that is here
/// serves until then. Who began it finishes it or calls ``abandon()``. What a crash leaves is removed at the
/// next start.
public final class IncomingVolume: Sendable {
    private let store: VolumeStore
    /// The index of the directory that it goes to.
    package let directory: Int
    private let paths: VolumePaths
    /// The older copy whose place it takes.
    private let older: Volume?
    private let file: any DiskFile
    private let index: any DiskFile
    private let expected: Atomic<UInt64>
    private var length: UInt64 { expected.load(ordering: .acquiring) }
    /// The volume was opened: what is on disk is whole, and in use.
    private let isServed = Atomic(false)
    /// Whether the copy was checked, and the result if recovery cannot be left to index it.
    private let checked = Mutex<(isDone: Bool, check: CopyCheck?)>((false, nil))

    /// Bytes by which the source's index may exceed the data so far, because the volume takes writes.
    private static let indexSlack: UInt64 = 64 << 20

    init(
        _ store: VolumeStore, directory: Int, _ name: VolumeName, length: UInt64,
        replacing older: Volume? = nil
    ) throws(NeedleError) {
        self.store = store
        self.directory = directory
        self.older = older
        expected = Atomic(length)
        let place = store.configuration.paths(directory, name)
        let paths = older == nil ? place : place.aside
        self.paths = paths
        let disk = store.configuration.disk
        if older != nil { try paths.makeEmptyDirectories(disk) }
        guard !disk.exists(paths.data) else { throw .exists(name.id) }
        // an index left by a volume of that name would be taken for this one's
        try paths.removeFiles(disk)
        do throws(DiskError) {
            file = try disk.open(paths.incoming, .createOrTruncate)
            try file.reserve(at: 0, length: length)
            index = try disk.open(paths.incomingIndex, .createOrTruncate)
        } catch {
            try? disk.remove(paths.incoming)
            throw NeedleError(error)
        }
    }

    /// The other server has appended to its data file, which has `length` bytes now.
    ///
    /// Blocks.
    public func grow(to length: UInt64) throws(NeedleError) {
        let before = self.length
        guard length > before else { return }
        try disk { () throws(DiskError) in
            try file.reserve(at: before, length: length - before)
        }
        expected.store(length, ordering: .releasing)
    }

    /// Writes a piece of the data file.
    ///
    /// Blocks.
    public func write(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError) {
        try write(bytes, at: offset, to: file, limit: length)
    }

    /// Writes a piece of the source's `.idx`: without it, damage would uncover older versions and deleted files.
    ///
    /// Blocks. It is smaller than the data: a row takes less than a record.
    public func writeIndex(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError) {
        try write(bytes, at: offset, to: index, limit: length + IncomingVolume.indexSlack)
    }

    private func write(
        _ bytes: [UInt8], at offset: UInt64, to file: any DiskFile, limit: UInt64
    ) throws(NeedleError) {
        guard offset <= limit, UInt64(bytes.count) <= limit - offset else {
            throw .invalid(
                "volume \(paths.name.id): expected \(length) bytes of data, found more")
        }
        try disk { () throws(DiskError) in try unsafe file.write(bytes.span.bytes, at: offset) }
    }

    /// Verifies the data that came against the index that came; nothing more may be written afterwards.
    ///
    /// Blocks, for as long as reading the whole file takes.
    /// - Returns: the keys of the damaged files.
    package func check(_ origin: CopyOrigin) throws(NeedleError) -> Set<NeedleKey> {
        try checked.withLock { (checked) throws(NeedleError) -> Set<NeedleKey> in
            if !checked.isDone {
                let found = try disk { () throws(DiskError) in try file.length() }
                guard found == length else {
                    throw .invalid(
                        "volume \(paths.name.id): expected \(length) bytes of data, found \(found)")
                }
                checked.check = try CopyCheck(
                    file, rows: index, paths: paths, origin: origin,
                    now: store.environment(directory).now())
                checked.isDone = true
            }
            return Set((checked.check?.damaged ?? [:]).keys)
        }
    }

    /// Replaces a file that ``check(_:)`` found damaged with its whole record from another replica.
    ///
    /// Blocks.
    /// - Returns: `false` if that record is damaged too, or is another version of the file.
    package func replace(_ key: NeedleKey, with record: [UInt8]) throws(NeedleError) -> Bool {
        try checked.withLock { (checked) throws(NeedleError) -> Bool in
            try checked.check?.replace(key, with: record) ?? false
        }
    }

    /// Makes everything durable, builds the index and serves the volume; `info` is its `.vif`.
    ///
    /// Blocks, for as long as reading the whole file takes. With `isHeld` changes are to wait from the begin; see
    /// ``Volume/holdChanges()``.
    public func finish(info: [UInt8]?, isHeld: Bool = false) throws(NeedleError) -> Volume {
        try finish(info: info, hold: isHeld ? .waiting : .none) { _, _ in }
    }

    /// The same with any hold from the start.
    ///
    /// `approve` is given the replica that is about to be replaced, which takes no changes by then, and the
    /// copy. If it throws, the replica stays.
    package func finish(
        info: [UInt8]?, hold: VolumeHold, approve: (Volume, Volume) throws(NeedleError) -> Void
    ) throws(NeedleError) -> Volume {
        let environment = store.environment(directory)
        let damaged = try self.check(CopyOrigin())
        let check = try checked.withLock { (checked) throws(NeedleError) -> CopyCheck? in
            try checked.check?.complete()
            return checked.check
        }
        try disk { () throws(DiskError) in
            try file.sync()
            if check == nil, try index.length() > 0 {
                try index.sync()
                try environment.disk.rename(paths.incomingIndex, to: paths.legacyIndex)
            } else {
                try environment.disk.remove(paths.incomingIndex)
            }
            try environment.disk.replaceFile(
                paths.info, in: paths.directory, with: info ?? VolumeInfoFile.initial)
            try environment.disk.remove(paths.replica)
            if hold != .none, older == nil { try VolumeHold.mark(paths, on: environment.disk) }
            try environment.disk.rename(paths.incoming, to: paths.data)
            try paths.syncDirectories(environment.disk)
            try check?.installIndex()
        }
        let (volume, recovery) = try Volume.open(
            paths: paths, environment: environment, diskID: UInt32(directory),
            diskType: store.configuration.directories[directory].diskType)
        try check?.report(in: volume)
        for damage in recovery.damages {
            store.logger.error("copied with existing damage: \(damage)")
        }
        if !damaged.isEmpty {
            let keys = damaged.sorted().prefix(20).map { hex($0) }.joined(separator: ", ")
            store.logger.error(
                """
                volume \(volume.id): \(damaged.count) files are damaged in the copy, and no intact \
                replica of them was found; reading them is an error; keys: \(keys)
                """)
        }
        guard let older else { return serve(volume, hold: hold) }
        let served = try store.exchange(older, for: volume, damaged: damaged) {
            () throws(NeedleError) in
            try approve(older, volume)
            guard hold != .none else { return }
            try disk { () throws(DiskError) in
                try VolumeHold.mark(older.paths, on: environment.disk)
            }
        }
        isServed.store(true, ordering: .releasing)
        leave(older)
        return served
    }

    private func serve(_ volume: Volume, hold: VolumeHold) -> Volume {
        volume.held.store(hold.rawValue, ordering: .releasing)
        let isClosed = store.table.state.withLock { state in
            state.slots[volume.id] = .open(volume)
            state.incoming.remove(volume.id)
            return state.isClosed
        }
        isServed.store(true, ordering: .releasing)
        if isClosed { volume.close() }
        store.changed()
        return volume
    }

    /// Removes what was copied; the number is free again.
    ///
    /// Blocks. Does nothing once the volume serves: who began the copy may have gone in that moment.
    public func abandon() {
        guard !isServed.load(ordering: .acquiring) else { return }
        checked.withLock { $0.check = nil }
        CopyCheck.discard(paths)
        if let older { return leave(older) }
        let disk = store.configuration.disk
        do throws(NeedleError) {
            try Needles.disk { () throws(DiskError) in
                try disk.remove(paths.incoming)
                try disk.remove(paths.incomingIndex)
            }
            try paths.removeFiles(disk)
        } catch {
            store.logger.error(
                "volume \(paths.name.id): cannot remove the incomplete copy: \(error)")
        }
        store.table.state.withLock { state in
            state.slots[paths.name.id] = nil
            state.incoming.remove(paths.name.id)
        }
    }
}

extension IncomingVolume {
    /// The place where it was made ready is of no more use; the older copy may be replaced again.
    private func leave(_ older: Volume) {
        do throws(NeedleError) {
            try paths.removeDirectories(store.configuration.disk)
        } catch {
            store.logger.error(
                "volume \(older.id): cannot remove leftover files of a copy: \(error)")
        }
        _ = store.table.state.withLock { $0.replaced.remove(older.id) }
    }
}

extension VolumeStore {
    /// Begins to copy a volume of `length` bytes here, into the directory with most free slots among
    /// those with room.
    ///
    /// Blocks. One that serves here serves until the copy is whole, and is replaced by it then. One that does
    /// not serve is ``NeedleError/exists(_:)``; and while a directory cannot be used it may be there.
    public func receive(
        _ id: VolumeID, collection: String, diskType: String, length: UInt64
    ) throws(NeedleError) -> IncomingVolume {
        guard length >= UInt64(SuperBlock.length) else {
            throw .invalid("volume \(id): \(length) bytes is not a valid data file size")
        }
        if table.state.withLock({ $0.slots[id] == nil }), let place = space.outOfReach {
            throw .invalid(
                "refusing to copy volume \(id), which could create a duplicate: \(place), or without "
                    + "that directory")
        }
        if case .unmounted? = table.state.withLock({ $0.slots[id] }) {
            throw .invalid("volume \(id) exists but is unmounted: mount it, then copy it again")
        }
        if let older = volume(id) {
            return try receive(
                over: older, collection: collection, diskType: diskType, length: length)
        }
        let (directory, name) = try take(
            id, collection: collection, diskType: diskType, bytes: length)
        _ = table.state.withLock { $0.incoming.insert(id) }
        do throws(NeedleError) {
            return try IncomingVolume(self, directory: directory, name, length: length)
        } catch {
            table.state.withLock { state in
                state.slots[id] = nil
                state.incoming.remove(id)
            }
            throw error
        }
    }
}
