import Locks
package import Log
package import Model
import Platform

/// Compacts one volume of a directory that no server uses.
package enum OfflineCompaction {
    /// The result of a compaction.
    package struct Report: Sendable, Equatable {
        /// The size of the data file before and after.
        package let bytesBefore, bytesAfter: UInt64
        /// The number of needles before and after, including replaced and deleted ones.
        package let needlesBefore, needlesAfter: UInt64
        /// The number of times the volume has been compacted, including this time.
        package let revision: UInt16
        /// The messages from the volume's recovery.
        package let notes: [String]
        /// Whether the volume had too little garbage, and was left as it was.
        package var isSkipped = false
    }

    /// Compacts a volume of a locked directory.
    ///
    /// Blocks. Crash-safe at every step. The volume's files keep their owner and mode. An expired
    /// file is dropped only if the directory shows that its time has passed, whatever the clock says.
    ///
    /// With a `threshold`, a volume that does not need a compaction is skipped.
    /// - Parameter bytesPerSecond: The rate limit of the copy, or 0 for none.
    package static func run(
        in directory: OfflineDirectory, indexDirectory: String? = nil, name: VolumeName,
        bytesPerSecond: Int = 0, trustsClock: Bool = false, threshold: Double? = nil, logger: Logger
    ) throws(NeedleError) -> Report {
        defer { withExtendedLifetime(directory) {} }
        let paths = VolumePaths(
            directory: directory.path, indexDirectory: indexDirectory ?? directory.path, name: name)
        try checkOwner(paths)
        if indexDirectory == nil { try checkIndexIsNotElsewhere(paths) }
        let owners = OwnershipKeeper(
            directories: [directory.path], indexDirectory: indexDirectory, prefix: "\(name).")
        defer { owners.restore() }
        let clock = TrustedClock()
        let environment = makeEnvironment(
            on: PosixDisk(), clock: clock, bytesPerSecond: bytesPerSecond, logger: logger)
        defer { stopThreads(of: environment) }
        let (volume, found) = try Volume.open(
            paths: paths, environment: environment, diskID: 0, diskType: "")
        defer { volume.close() }
        // Restore ownership now: opening may have built an index, and the copy may be interrupted.
        owners.restore()
        let isSkipped = threshold.map { !needsCompaction(volume, threshold: $0) } ?? false
        let before = volume.info
        if isSkipped {
            return Report(
                bytesBefore: before.size, bytesAfter: before.size, needlesBefore: before.fileCount,
                needlesAfter: before.fileCount, revision: before.compactRevision,
                notes: found.notes + found.damages, isSkipped: true)
        }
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

    /// Returns whether a run with this threshold would skip a volume, without changing its directory.
    package static func wouldSkip(_ stored: VolumeOnDisk, threshold: Double) throws(NeedleError)
        -> Bool
    {
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        let source = VolumePaths(
            directory: stored.directory, indexDirectory: stored.indexDirectory ?? stored.directory,
            name: stored.name)
        let paths = try ReadOnlyVolume.copyIndex(of: source, to: scratch)
        let environment = makeEnvironment(
            on: ReadOnlyDisk(base: PosixDisk()), clock: TrustedClock(), bytesPerSecond: 0,
            logger: .silent)
        defer { stopThreads(of: environment) }
        let (volume, _) = try Volume.open(
            paths: paths, environment: environment, diskID: 0, diskType: "",
            indexes: paths.indexGenerations())
        defer { volume.release() }
        return !needsCompaction(volume, threshold: threshold)
    }

    /// Returns whether a volume has more garbage than `threshold`, or is read-only until it is compacted.
    ///
    /// Expired files count by this machine's clock, so that a run can name those that it has to keep.
    private static func needsCompaction(_ volume: Volume, threshold: Double) -> Bool {
        volume.state.withLock { $0.isDamaged }
            || (threshold == 0 && volume.mayHaveExpiredFiles())
            || volume.info.garbageRatio > threshold
    }

    private static func makeEnvironment(
        on disk: any Disk, clock: TrustedClock, bytesPerSecond: Int, logger: Logger
    ) -> VolumeEnvironment {
        VolumeEnvironment(
            disk: disk, sync: .always, committers: WorkerPool(name: "commit", count: 1),
            maintainers: WorkerPool(name: "maintain", count: 1), logger: logger,
            compactionBytesPerSecond: bytesPerSecond, onChange: {}, now: { WallClock.nanoseconds },
            clock: clock)
    }

    private static func stopThreads(of environment: VolumeEnvironment) {
        environment.maintainers.shutdown()
        environment.committers.shutdown()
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

    /// Throws if the server may keep the index in another directory (`-dir.idx`), and compacting
    /// without that index is unsafe.
    private static func checkIndexIsNotElsewhere(_ paths: VolumePaths) throws(NeedleError) {
        let real = PosixDisk()
        let hasIndex = !paths.indexGenerations().isEmpty || real.exists(paths.legacyIndex)
        let advice =
            "pass the server's -dir.idx, or set -dir.idx to the data directory if the index is lost"
        if !hasIndex, real.exists(paths.directory + "/vol_dir.uuid"),
            let risk = try riskWithoutIndex(paths)
        {
            throw .invalid(
                "volume \(paths.name.id) has no index in \(paths.directory), and without it \(risk); "
                    + advice)
        }
        let recorded = try disk { () throws(DiskError) in
            try IndexLocation.read(in: paths.directory)
        }
        guard let recorded else { return }
        let other = try? IndexInspector(
            directory: paths.directory, indexDirectory: recorded, name: paths.name)
        // A data file that was cut between two records looks intact to everything but its index.
        // An index that fails while it is read may hide a loss.
        let mayHaveLoss = other.map { (try? $0.showsLoss()) ?? true } ?? !hasIndex
        guard mayHaveLoss else { return }
        let problem = other == nil ? "cannot be read" : "shows that data was lost"
        throw .invalid("the index of volume \(paths.name.id) in \(recorded) \(problem); \(advice)")
    }

    /// Returns what could go wrong if the data file were compacted without its index.
    ///
    /// Only the index can tell an empty file written by SeaweedFS from a delete, or say which file
    /// a damaged record belongs to.
    private static func riskWithoutIndex(_ paths: VolumePaths) throws(NeedleError) -> String? {
        let real = PosixDisk()
        let file = try disk { () throws(DiskError) in try real.open(paths.data, .read) }
        let data = try DataFile(volume: paths.name.id, opening: file)
        let length = try disk { () throws(DiskError) in try file.length() }
        var cursor = RecordCursor(data, to: length)
        while let step = try cursor.next() {
            switch step {
            case .damage(let damage):
                if case .zeros = damage.kind { continue }
                let offset = damage.range.lowerBound
                return "the damage at offset \(offset) could bring back older versions"
            case .record(let record):
                guard record.isDelete, record.metaCRC != .own else { continue }
                return "empty files written by SeaweedFS would be dropped"
            }
        }
        return nil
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
