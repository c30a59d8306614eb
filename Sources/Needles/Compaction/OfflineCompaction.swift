public import Log
public import Model
internal import Platform

/// Compacts one volume of a directory that no server uses.
public enum OfflineCompaction {
    /// The result of a compaction.
    public struct Report: Sendable, Equatable {
        /// The size of the data file before and after.
        public let bytesBefore, bytesAfter: UInt64
        /// The number of needles before and after, including replaced and deleted ones.
        public let needlesBefore, needlesAfter: UInt64
        /// The number of times the volume has been compacted, including this time.
        public let revision: UInt16
        /// The messages from the volume's recovery.
        public let notes: [String]
    }

    /// Compacts a volume while holding the lock of its directory.
    ///
    /// Blocks. Crash-safe at every step. The volume's files keep their owner and mode. An expired
    /// file is dropped only if the directory shows that its time has passed, whatever the clock says.
    /// - Parameter bytesPerSecond: The rate limit of the copy, or 0 for none.
    public static func run(
        directory: String, name: VolumeName, bytesPerSecond: Int = 0, logger: Logger
    ) throws(NeedleError) -> Report {
        try run(
            in: try OfflineDirectory(directory), indexDirectory: nil, name: name,
            bytesPerSecond: bytesPerSecond, logger: logger)
    }

    /// Compacts a volume in a directory that is already locked.
    package static func run(
        in directory: OfflineDirectory, indexDirectory: String?, name: VolumeName,
        bytesPerSecond: Int, trustsClock: Bool = false, logger: Logger
    ) throws(NeedleError) -> Report {
        defer { withExtendedLifetime(directory) {} }
        let paths = VolumePaths(
            directory: directory.path, indexDirectory: indexDirectory ?? directory.path, name: name)
        try checkOwner(paths)
        if indexDirectory == nil { try checkIndexIsNotElsewhere(paths) }
        let owners = OwnershipKeeper(
            directories: [directory.path], indexDirectory: indexDirectory, prefix: "\(name).")
        defer { owners.restore() }
        let committers = WorkerPool(name: "commit", count: 1)
        let maintainers = WorkerPool(name: "maintain", count: 1)
        defer {
            maintainers.shutdown()
            committers.shutdown()
        }
        let clock = TrustedClock()
        let environment = VolumeEnvironment(
            disk: PosixDisk(), sync: .always, committers: committers, maintainers: maintainers,
            logger: logger, compactionBytesPerSecond: bytesPerSecond, onChange: {},
            now: { WallClock.nanoseconds }, clock: clock)
        let (volume, found) = try Volume.open(
            paths: paths, environment: environment, diskID: 0, diskType: "")
        defer { volume.close() }
        // Restore ownership now: opening may have built an index, and the copy may be interrupted.
        owners.restore()
        let before = volume.info
        if !trustsClock {
            ClockFile.resume(
                clock, from: [directory.path], on: environment.disk, newest: volume.lastAppend)
        }
        let kept = try volume.compactor.prepare(for: volume).copier.keptExpiredFiles
        let doubt =
            "kept \(Quantity.count(kept, "expired file")), because nothing confirms this machine's "
            + "clock; if it is right, pass -trustClock"
        try volume.commitCompaction()
        let after = volume.info
        return Report(
            bytesBefore: before.size, bytesAfter: after.size, needlesBefore: before.fileCount,
            needlesAfter: after.fileCount, revision: after.compactRevision,
            notes: found.notes + found.damages + (kept > 0 ? [doubt] : []))
    }

    static func checkOwner(_ paths: VolumePaths) throws(NeedleError) {
        guard let owner = FileOwner(of: paths.data) else {
            throw .invalid(
                "\(paths.data) does not exist; check the volume id and the collection")
        }
        guard owner.isAssignable else {
            throw .invalid(
                "\(paths.data) belongs to user \(owner.user), and new files would not; run "
                    + "it as that user or as root")
        }
    }

    /// Throws if the data directory has no index for the volume, and compacting without one is
    /// unsafe.
    ///
    /// The server may keep the index in another directory (`-dir.idx`). Only the index can tell an
    /// empty file written by SeaweedFS from a delete, or say which file a damaged record belongs
    /// to.
    private static func checkIndexIsNotElsewhere(_ paths: VolumePaths) throws(NeedleError) {
        let real = PosixDisk()
        guard paths.indexGenerations().isEmpty, !real.exists(paths.legacyIndex),
            real.exists(paths.directory + "/vol_dir.uuid")
        else { return }
        let file = try disk { () throws(DiskError) in try real.open(paths.data, .read) }
        let data = try DataFile(volume: paths.name.id, opening: file)
        let length = try disk { () throws(DiskError) in try file.length() }
        var cursor = RecordCursor(data, to: length)
        while let step = try cursor.next() {
            let risk: String
            switch step {
            case .damage(let damage):
                if case .zeros = damage.kind { return }
                let offset = damage.range.lowerBound
                risk = "the damage at offset \(offset) could bring back older versions"
            case .record(let record):
                guard record.isDelete, record.seal != .own else { continue }
                risk = "empty files written by SeaweedFS would be dropped"
            }
            throw .invalid(
                "volume \(paths.name.id) has no index in \(paths.directory), and without it \(risk); "
                    + "pass the server's -dir.idx, or set -dir.idx to the data directory if the "
                    + "index is lost")
        }
    }
}

extension DirectoryLock {
    /// Locks a volume directory against other servers and offline commands.
    static func engine(_ directory: String) throws(NeedleError) -> DirectoryLock {
        do throws(Failure) {
            return try DirectoryLock(path: directory + "/volume.lock")
        } catch {
            switch error {
            case .held(let pid): throw .inUse(directory: directory, pid: pid)
            case .disk(let error): throw NeedleError(error)
            }
        }
    }
}
