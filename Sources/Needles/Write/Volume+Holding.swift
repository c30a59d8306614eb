import Model
import Platform
import Locks

/// How strictly changes are blocked while a volume moves to another server.
package enum VolumeHold: UInt8, Sendable, Comparable {
    /// Changes are accepted.
    case none
    /// Callers should delay client changes, but the volume still applies any that arrive.
    case waiting
    /// Changes are refused, even after a restart.
    case sealed

    /// Orders holds from least to most restrictive.
    package static func < (one: VolumeHold, other: VolumeHold) -> Bool {
        one.rawValue < other.rawValue
    }
}

extension Volume {
    /// The current hold; reading it takes no lock.
    package var hold: VolumeHold {
        VolumeHold(rawValue: held.load(ordering: .sequentiallyConsistent)) ?? .none
    }

    /// Asks callers to delay client changes; a sealed volume stays sealed.
    package func holdChanges() {
        _ = held.compareExchange(
            expected: VolumeHold.none.rawValue, desired: VolumeHold.waiting.rawValue,
            ordering: .sequentiallyConsistent)
        changeSignal.raise()
    }

    /// Refuses all changes until ``resume()``, and waits for earlier ones to finish.
    ///
    /// Blocks. A marker file keeps the volume sealed across a restart. Otherwise the server would
    /// accept changes that the move's target never receives.
    package func seal() throws(NeedleError) {
        try changeHoldFile { () throws(DiskError) in
            // A volume on a read-only file system accepts no changes anyway.
            guard !environment.disk.isReadOnly(at: paths.directory) else { return }
            try VolumeHold.createHoldFile(paths, on: environment.disk)
        }
        held.store(VolumeHold.sealed.rawValue, ordering: .sequentiallyConsistent)
        changeSignal.raise()
        try settle()
        try syncIfDirty()
    }

    /// Writes the marker file without changing ``hold``, so that the volume next opens sealed.
    ///
    /// Blocks. Does nothing in a directory that cannot be written.
    package func sealAtNextOpen() throws(NeedleError) {
        try unlessMoved { () throws(NeedleError) in
            do throws(DiskError) {
                try VolumeHold.createHoldFile(paths, on: environment.disk)
            } catch {
                guard error.isPermission else { throw NeedleError(error) }
            }
        }
    }

    /// Accepts changes again, but keeps any marker file, which seals the volume when it is next
    /// opened.
    package func releaseHold() {
        let before = held.exchange(VolumeHold.none.rawValue, ordering: .sequentiallyConsistent)
        changeSignal.raise()
        if before != VolumeHold.none.rawValue { environment.onChange() }
    }

    /// Accepts changes again, and removes the marker file.
    ///
    /// Blocks.
    package func resume() throws(NeedleError) {
        try changeHoldFile { () throws(DiskError) in
            guard environment.disk.exists(paths.held) else { return }
            try environment.disk.remove(paths.held)
            try environment.disk.syncDirectory(paths.directory)
        }
        held.store(VolumeHold.none.rawValue, ordering: .sequentiallyConsistent)
        changeSignal.raise()
        environment.onChange()
    }

    private func changeHoldFile(_ body: () throws(DiskError) -> Void) throws(NeedleError) {
        try unlessMoved { () throws(NeedleError) in try disk(body) }
    }

    /// Syncs all acknowledged changes, regardless of the store's sync mode.
    ///
    /// Blocks.
    package func makeDurable() throws(NeedleError) {
        try settle()
        try syncIfDirty()
    }
}

extension VolumeHold {
    /// Durably creates the marker file of a sealed volume.
    static func createHoldFile(_ paths: VolumePaths, on disk: any Disk) throws(DiskError) {
        if !disk.exists(paths.held) { try disk.open(paths.held, .createOrTruncate).sync() }
        // Sync even if the file existed, because an earlier attempt may have failed here.
        try disk.syncDirectory(paths.directory)
    }
}

/// A batch of consecutive records of a data file.
package struct AppendedRecords: Sendable {
    /// The data file that contains the records.
    package let data: DataSnapshot
    /// The byte range of each record, including padding, in append order.
    package let records: [Range<UInt64>]
    /// The offset at which the next batch starts.
    package let end: UInt64
    /// Whether the batch reaches the current end of the file.
    package let isLast: Bool
}

extension Volume {
    /// Returns one batch of complete records from `offset` on, within the limits of
    /// ``RecordCursor``.
    ///
    /// Blocks. `revision` is the compaction revision to which `offset` refers. Throws if the volume
    /// has been compacted since, or if a record is damaged.
    package func records(
        from offset: UInt64, revision: UInt32
    ) throws(NeedleError) -> AppendedRecords {
        let (generation, end, isClosed) = state.withLock { ($0.generation, $0.end, $0.isClosed) }
        if isClosed { throw .closed(id) }
        let snapshot = DataSnapshot(generation.data, length: end)
        guard UInt32(snapshot.revision) == revision, offset <= end else {
            throw .invalid(
                "volume \(id) was compacted since its copy began: expected revision \(revision) and "
                    + "\(offset) bytes, found \(snapshot.revision) and \(end); copy it again")
        }
        // Records start at multiples of 8 bytes, but the last record of a file may lack its
        // padding.
        let start = min((offset + 7) & ~7, end)
        var cursor = RecordCursor(generation.data, from: start, to: end, of: self)
        let records = try cursor.batch { (step) throws(NeedleError) in
            let record = try step.verifiedRecord(in: id)
            return record.offset..<record.end
        }
        return AppendedRecords(
            data: snapshot, records: records, end: min(cursor.position, end),
            isLast: cursor.isAtEnd)
    }
}
