internal import Model
internal import Platform
internal import Synchronization

/// How far a volume has stopped because it is about to go on elsewhere.
public enum VolumeHold: UInt8, Sendable, Comparable {
    /// It goes on here.
    case none
    /// Who brings changes from clients is to let them wait; whatever comes is made all the same.
    case waiting
    /// Nothing changes it, also after a restart.
    case sealed

    /// By how much they stop.
    public static func < (one: VolumeHold, other: VolumeHold) -> Bool {
        one.rawValue < other.rawValue
    }
}

extension Volume {
    /// How far it has stopped.
    ///
    /// One load of an atomic.
    public var hold: VolumeHold { VolumeHold(rawValue: held.load(ordering: .acquiring)) ?? .none }

    /// Asks that changes from clients wait; a volume that is sealed stays so.
    public func holdChanges() {
        _ = held.compareExchange(
            expected: VolumeHold.none.rawValue, desired: VolumeHold.waiting.rawValue,
            ordering: .acquiringAndReleasing)
    }

    /// Refuses every change from here on, until ``resume()``; returns when those before are made.
    ///
    /// Blocks. A mark on disk says so, or a server that was killed would take changes again that are missed
    /// where the volume goes on.
    public func seal() throws(NeedleError) {
        try disk { () throws(DiskError) in
            // a volume on a read-only file system takes no changes anyway
            guard !environment.disk.isReadOnly(at: paths.directory) else { return }
            try VolumeHold.mark(paths, on: environment.disk)
        }
        held.store(VolumeHold.sealed.rawValue, ordering: .releasing)
        try settle()
        try syncIfDirty()
    }

    /// Puts the mark of ``seal()`` on disk without changing ``hold``: the volume opens sealed the next time.
    ///
    /// Blocks. Does nothing in a directory that cannot be written.
    package func mark() throws(NeedleError) {
        do throws(DiskError) {
            try VolumeHold.mark(paths, on: environment.disk)
        } catch {
            guard error.isPermission else { throw NeedleError(error) }
        }
    }

    /// Takes changes again, but leaves the mark on disk.
    package func releaseHold() {
        let before = held.exchange(VolumeHold.none.rawValue, ordering: .acquiringAndReleasing)
        if before != VolumeHold.none.rawValue { environment.onChange() }
    }

    /// Takes changes again, and removes the mark.
    ///
    /// Blocks.
    public func resume() throws(NeedleError) {
        try disk { () throws(DiskError) in
            guard environment.disk.exists(paths.held) else { return }
            try environment.disk.remove(paths.held)
            try environment.disk.syncDirectory(paths.directory)
        }
        held.store(VolumeHold.none.rawValue, ordering: .releasing)
        environment.onChange()
    }

    /// Has the disk everything that was answered, whatever the store's sync mode.
    ///
    /// Blocks.
    public func makeDurable() throws(NeedleError) {
        try settle()
        try syncIfDirty()
    }
}

extension VolumeHold {
    /// Puts the mark of a held volume beside its files, durably.
    static func mark(_ paths: VolumePaths, on disk: any Disk) throws(DiskError) {
        if !disk.exists(paths.held) { try disk.open(paths.held, .createOrTruncate).sync() }
        // also if it exists: an earlier attempt may have failed here
        try disk.syncDirectory(paths.directory)
    }
}

/// Records that were appended to a volume from a place on.
public struct AppendedRecords: Sendable {
    /// Where they lie.
    public let data: DataSnapshot
    /// Their places in it, padding included, in the order in which they were appended.
    public let records: [Range<UInt64>]
    /// Where the next ones begin.
    public let end: UInt64
    /// Whether there are no more for now.
    public let isLast: Bool
}

extension Volume {
    /// The whole records from an offset on: some thousand, or as many as lie in 64 MiB.
    ///
    /// Blocks. Throws when the volume was compacted since `revision`, as an offset says nothing then, and when
    /// something there is no record.
    public func records(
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
        // the last record of a file may lack its padding
        let start = min((offset + 7) & ~7, end)
        var cursor = RecordCursor(generation.data, from: start, to: end, of: self)
        let records = try cursor.batch { (step) throws(NeedleError) in
            let record = try step.sealedRecord(in: id)
            return record.offset..<record.end
        }
        return AppendedRecords(
            data: snapshot, records: records, end: min(cursor.position, end),
            isLast: cursor.isAtEnd)
    }
}
