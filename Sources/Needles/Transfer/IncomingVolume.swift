import Log
package import Model
import Platform
import Locks

/// A volume that is being copied from another server.
///
/// The volume id is reserved, but the volume is not visible until `finish` returns. An
/// existing local replica keeps serving until then. The caller must either finish the copy or call
/// ``abandon()``. Files left by a crash are removed at the next startup.
package final class IncomingVolume: Sendable {
    private let store: VolumeStore
    /// The position of the destination directory in the store's configuration.
    package let directory: Int
    private let paths: VolumePaths
    /// The local replica that the copy will replace.
    private let older: Volume?
    private let file: any DiskFile
    private let writer: BulkWriter
    private let receipt: Mutex<ReceiptScan?>
    private let index: any DiskFile
    private let expected: Atomic<UInt64>
    private var length: UInt64 { expected.load(ordering: .acquiring) }
    /// Whether the copy is complete and mounted, so that its files must not be removed.
    private let isServed = Atomic(false)
    /// Whether ``check(_:)`` has run, and the ``CopyCheck`` that it created.
    ///
    /// There is no `CopyCheck` if the indexing is left to the normal opening of the volume.
    private let checked = Mutex<(isDone: Bool, check: CopyCheck?)>((false, nil))
    /// The progress of ``check(_:)``.
    package let checkMeter = PassMeter()

    /// Extra bytes allowed in the `.idx`, for files written on the source during the copy.
    private static let indexSlack: UInt64 = 64 << 20

    init(
        _ store: VolumeStore, directory: Int, _ name: VolumeName, length: UInt64,
        replacing older: Volume? = nil, scansOnReceipt: Bool = false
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
        // A stale index of an earlier volume with this name would be mistaken for the new one.
        try paths.removeFiles(disk)
        do throws(DiskError) {
            file = try disk.createDataFile(paths.incoming)
            try file.reserve(at: 0, length: length)
            index = try disk.open(paths.incomingIndex, .createOrTruncate)
        } catch {
            try? disk.remove(paths.incoming)
            throw NeedleError(error)
        }
        writer = BulkWriter(file, store.bulkPolicy)
        receipt = Mutex(scansOnReceipt ? ReceiptScan(of: file, end: length, paths: paths) : nil)
    }

    /// Raises the expected length of the data file after the source has appended to it.
    ///
    /// Blocks.
    package func grow(to length: UInt64) throws(NeedleError) {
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
    package func write(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError) {
        try require(bytes, at: offset, within: length)
        try disk { () throws(DiskError) in try unsafe writer.write(bytes.span.bytes, at: offset) }
        receipt.withLock { $0 }?.view.add(bytes, at: offset)
    }

    /// Writes a piece of the source's `.idx`.
    ///
    /// Blocks. The `.idx` is needed because a scan alone would skip a damaged record, and so
    /// resurrect an older version or a deleted file. Throws if the `.idx` grows far larger than the
    /// data file, since a valid index entry is always smaller than its record.
    package func writeIndex(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError) {
        try require(bytes, at: offset, within: length + IncomingVolume.indexSlack)
        try disk { () throws(DiskError) in try unsafe index.write(bytes.span.bytes, at: offset) }
    }

    private func require(
        _ bytes: [UInt8], at offset: UInt64, within limit: UInt64
    ) throws(NeedleError) {
        guard offset <= limit, UInt64(bytes.count) <= limit - offset else {
            throw .invalid(
                "volume \(paths.name.id): expected \(length) bytes of data, found more")
        }
    }

    /// Verifies the received data against the received index, after the last write.
    ///
    /// Blocks, for as long as reading the whole file takes.
    /// - Returns: the keys of the damaged files.
    package func check(_ origin: CopyOrigin) throws(NeedleError) -> Set<NeedleKey> {
        try checked.withLock { (checked) throws(NeedleError) -> Set<NeedleKey> in
            if !checked.isDone {
                try disk { () throws(DiskError) in try writer.flush() }
                let found = try disk { () throws(DiskError) in try file.length() }
                guard found == length else {
                    throw .invalid(
                        "volume \(paths.name.id): expected \(length) bytes of data, found \(found)")
                }
                checked.check = try CopyCheck(
                    file, rows: index, paths: paths, origin: origin,
                    now: store.environment(directory).now(), bases: store.configuration.bases,
                    summarizes: origin.indexedLength != nil, meter: checkMeter,
                    reading: writer.isDirect ? UncachedFile(scanning: file, end: found) : nil,
                    after: takePrefix(coveredTo: origin.indexedLength))
                checked.isDone = true
            }
            return Set((checked.check?.damaged ?? [:]).keys)
        }
    }

    /// Ends the scan on receipt, and returns its result if the source's index covers all of it.
    private func takePrefix(coveredTo indexed: UInt64?) -> IntactPrefix? {
        guard let prefix = receipt.withLock({ $0.take() })?.finish() else { return nil }
        if prefix.cursor.position <= (indexed ?? 0) { return prefix }
        prefix.builder.index.close()
        return nil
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

    /// Syncs the files, builds the index and mounts the volume.
    ///
    /// Blocks while the whole file is read. `info` is the content of the `.vif` (volume info) file.
    /// Writes and deletes are blocked as `hold` specifies.
    ///
    /// If a local replica exists, its writes are stopped and `approve(replica, copy)` is called. If
    /// `approve` throws, the replica is kept.
    package func finish(
        info: [UInt8]?, hold: VolumeHold = .none,
        approve: (Volume, Volume) throws(NeedleError) -> Void = { _, _ in }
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
            if hold != .none, older == nil {
                try VolumeHold.createHoldFile(paths, on: environment.disk)
            }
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
                try VolumeHold.createHoldFile(older.paths, on: environment.disk)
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

    /// Removes the partial copy and releases the volume id.
    ///
    /// Blocks. Does nothing once the volume is mounted, because a cancellation can race with the
    /// end of the copy.
    package func abandon() {
        guard !isServed.load(ordering: .acquiring) else { return }
        checked.withLock { $0.check = nil }
        _ = takePrefix(coveredTo: nil)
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
    /// Removes the staging directories and allows another replacement of the volume to start.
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
    /// Starts to receive a volume of `length` bytes.
    ///
    /// Blocks. The directory is chosen as for a new volume, among those with enough space. A
    /// mounted replica of the volume keeps serving until the complete copy replaces it.
    ///
    /// A thin replica needs no free slot. The leader tells replicas apart by their directories, so
    /// its copy may replace one out of reach.
    ///
    /// - Throws: If this server has the volume but does not serve it, or if an unavailable
    ///   directory may contain it.
    package func receive(
        _ id: VolumeID, collection: String, diskType: String, length: UInt64, isThin: Bool = false,
        isForLeader: Bool = false
    ) throws(NeedleError) -> IncomingVolume {
        guard length >= UInt64(SuperBlock.length) else {
            throw .invalid("volume \(id): \(length) bytes is not a valid data file size")
        }
        if !isForLeader, table.state.withLock({ $0.slots[id] == nil }), let place = space.outOfReach
        {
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
            id, collection: collection, diskType: diskType, bytes: length, needsSlot: !isThin,
            isIncoming: true)
        do throws(NeedleError) {
            // Only the leader is sure to verify the copy on its disk before it deletes another.
            return try IncomingVolume(
                self, directory: directory, name, length: length,
                scansOnReceipt: isForLeader && !isThin)
        } catch {
            table.state.withLock { state in
                state.slots[id] = nil
                state.incoming.remove(id)
            }
            throw error
        }
    }
}
