import Log
package import Model
import Platform
import Locks

/// Rebuilds the indexes of an offline volume from its data file, without modifying any record.
package struct OfflineReindex {
    package struct Report: Sendable {
        /// Live files, damaged ones included.
        package var files: UInt64 = 0
        /// One message for each damaged range of the data file.
        package var damages: [String] = []
        /// Whether damage may hide deletes or overwrites that could not be recovered from an old
        /// index.
        package var hasUnknownDamage = false
        /// Whether the index was replaced.
        package var isRebuilt = false
        /// Whether a new `.idx` was written, which requires a known offset width.
        package var hasLegacyIndex = false
    }

    private typealias OldIndex = (index: NeedleIndex, checkpoint: Checkpoint)

    private let paths: VolumePaths
    private let data: DataFile
    private let length: UInt64
    private let legacy: LegacyIndex?
    private var recovery: Recovery

    /// Rebuilds one volume of a locked directory.
    ///
    /// Blocks. The old index stays until the new one is durable; files keep their owner and mode.
    /// - Parameters:
    ///   - acceptsLoss: rebuild even if deleted or overwritten files may come back.
    ///   - width: the offset width of the `.idx`, unless the volume's files determine it.
    package static func run(
        in directory: OfflineDirectory, indexDirectory: String?, name: VolumeName,
        acceptsLoss: Bool, width: OffsetWidth?
    ) throws(NeedleError) -> Report {
        defer { withExtendedLifetime(directory) {} }
        let paths = VolumePaths(
            directory: directory.path, indexDirectory: indexDirectory ?? directory.path, name: name)
        try OfflineCompaction.checkOwner(paths)
        let owners = OwnershipKeeper(
            directories: [directory.path], indexDirectory: indexDirectory, prefix: "\(name).")
        defer { owners.restore() }
        var reindex = try OfflineReindex(paths)
        var report = try reindex.replaceIndex(acceptsLoss: acceptsLoss)
        if report.isRebuilt { report.hasLegacyIndex = try reindex.replaceLegacyIndex(width) }
        return report
    }

    private init(_ paths: VolumePaths) throws(NeedleError) {
        let real = PosixDisk()
        let file = try disk { () throws(DiskError) in try real.open(paths.data, .read) }
        self.paths = paths
        data = try DataFile(volume: paths.name.id, opening: file)
        length = try disk { () throws(DiskError) in try file.length() }
        legacy = try LegacyIndex(
            opening: paths.foundLegacyIndex(real), on: real, data: data,
            declared: VolumeInfoFile(reading: paths.info, on: real)?.bytesOffset)
        recovery = Recovery(paths: paths, disk: real, logger: .silent)
    }

    private mutating func replaceIndex(acceptsLoss: Bool) throws(NeedleError) -> Report {
        let generations = paths.indexGenerations()
        let old = try soundIndex(generations)
        defer { old?.index.close() }
        try data.checkSuperBlock(length: length, index: old?.checkpoint)
        let number = (generations.first ?? 0) + 1
        var report = Report()
        let index = try NeedleIndex(volume: data.volume, path: paths.index(number))
        defer {
            index.close()
            for stale in report.isRebuilt ? generations : [number] { paths.removeIndex(stale) }
        }
        var builder = IndexBuilder(index: index, data: data, kind: recovery.paths.kind, from: nil)
        var walk = try recovery.walkWholeFile(to: length, old: old?.index, into: &builder)
        let unknown = try recover(from: old, &walk, &builder)
        report.damages = walk.damages
        report.hasUnknownDamage = unknown > 0
        guard unknown == 0 || acceptsLoss else { return report }
        builder.counts.damagedBytes = max(unknown, old?.checkpoint.counts.damagedBytes ?? 0)
        builder.counts.wasRebuiltOverGap =
            unknown > 0 || old?.checkpoint.counts.wasRebuiltOverGap == true
        if !acceptsLoss { builder.counts.gapEnd = old?.checkpoint.counts.doubtfulEnd ?? 0 }
        builder.counts.maxKey = max(builder.counts.maxKey, old?.checkpoint.counts.maxKey ?? 0)
        var checkpoint = try builder.checkpoint(at: walk.end)
        checkpoint.isDamaged = unknown > 0 || old?.checkpoint.isDamaged == true
        // The index must never be durable ahead of the data.
        try disk { () throws(DiskError) in try data.file.sync() }
        try builder.flush(checkpoint, damaged: try walk.stillDamaged(builder))
        if let old { try keepFingerprints(of: old.index, at: old.checkpoint, in: index) }
        try index.forEach { (_, entry) throws(NeedleError) in
            if entry?.isDeleted == false { report.files += 1 }
        }
        report.isRebuilt = true
        return report
    }

    /// Carries fingerprints and checks over, because new ones would make damaged metadata look intact.
    private func keepFingerprints(
        of old: NeedleIndex, at checkpoint: Checkpoint, in index: NeedleIndex
    ) throws(NeedleError) {
        // The data file of another replica can have the same offsets, but other append times.
        guard try checkpoint.hasLastRecord(of: data) else { return }
        var pages = KeyPages(size: NeedleIndex.buildBatch)
        // Damage to the old index must not prevent its replacement.
        while let page = try? pages.next(old.summarizedPage) {
            let known = page.filter { file in
                file.entry.summary.map { $0.fingerprint != KeyState.unknownFingerprint } == true
            }
            if !known.isEmpty { try index.storeSummaries(known) }
            try index.storeChecks(of: page)
        }
    }

    /// The newest index that verifies and belongs to this revision of the data file.
    private func soundIndex(
        _ generations: [UInt64]
    ) throws(NeedleError) -> OldIndex? {
        for number in generations {
            do throws(NeedleError) {
                let index = try NeedleIndex.openVerified(
                    volume: data.volume, path: paths.index(number))
                if let checkpoint = try index.checkpoint(),
                    checkpoint.revision == data.superBlock.revision
                {
                    return (index, checkpoint)
                }
            } catch {
                guard case .index = error else { throw error }
            }
        }
        return nil
    }

    /// Recovers lost entries from the old index and the `.idx`.
    ///
    /// - Returns: The number of damaged or missing bytes whose content is still unknown.
    private mutating func recover(
        from old: OldIndex?, _ walk: inout Recovery.Walk,
        _ builder: inout IndexBuilder
    ) throws(NeedleError) -> UInt64 {
        if walk.unexplainedEnd > 0 {
            walk.damages.append(
                "volume \(data.volume): at offset \(walk.end) expected a needle, found "
                    + "\(walk.endReason); no needle follows")
        }
        // This comes first, because it must see only the keys that the data file has.
        let covered = max(walk.end, old?.checkpoint.watermark ?? 0)
        let cutOff = try bytesOnlyInLegacyIndex(from: covered, builder)
        try recoverFromLegacyIndex(&walk, &builder)
        if cutOff > 0 {
            walk.damages.append(
                "volume \(data.volume): its .idx names records from offset \(covered) on, which "
                    + "the data file lacks")
        }
        return try cutOff + recoverFromIndex(old, &walk, &builder)
    }

    /// Returns the size of the records that the `.idx` places at or after `start`, the known end.
    private func bytesOnlyInLegacyIndex(from start: UInt64, _ builder: IndexBuilder)
        throws(NeedleError) -> UInt64
    {
        var bytes: UInt64 = 0
        try legacy?.forEachRow { (row) throws(NeedleError) in
            guard !row.isDelete, row.offset >= start else { return }
            // The `.idx` entry may be corrupt. Count it as a lost record only if its offset
            // directly follows the known records, or if its key is already indexed.
            let isKnown = try builder.entry(row.key) != nil
            if row.offset == start || isKnown { bytes += data.length(size: UInt32(row.size)) }
        }
        return bytes
    }

    private mutating func recoverFromLegacyIndex(
        _ walk: inout Recovery.Walk, _ builder: inout IndexBuilder
    ) throws(NeedleError) {
        guard let legacy else { return }
        if walk.damages.isEmpty {
            try addUnrecordedDeletes(legacy, end: walk.end, into: &builder)
        } else {
            try recovery.addLegacy(legacy, &walk, into: &builder)
        }
    }

    /// Takes what the old index knows of the damage, and returns the bytes that stay unknown.
    ///
    /// The index describes the data file up to its watermark.
    ///
    /// | Case | Unknown |
    /// |---|---|
    /// | There is no usable index. | All damage |
    /// | The data file is shorter than the watermark. | All damage, and the missing end |
    /// | The readable records reach the watermark. | The damage after the watermark |
    /// | They end before it. | Everything after the watermark, unless that is only zeros |
    private mutating func recoverFromIndex(
        _ old: OldIndex?, _ walk: inout Recovery.Walk, _ builder: inout IndexBuilder
    ) throws(NeedleError) -> UInt64 {
        let allDamage = walk.gapBytes() + walk.unexplainedEnd
        guard let old else { return allDamage }
        let watermark = old.checkpoint.watermark
        // The last record may lack its padding of up to 8 bytes.
        if watermark > length + 8 {
            walk.damages.append(
                "volume \(data.volume): the data file has \(length) bytes, and its index shows "
                    + "that it had \(watermark)")
            return allDamage + watermark - length
        }
        guard try recovery.salvage(old.index, &walk, into: &builder) else { return allDamage }
        if walk.end >= watermark { return walk.gapBytes(behind: watermark) + walk.unexplainedEnd }
        if walk.unexplainedEnd == 0 {
            walk.damages.append(
                "volume \(data.volume): the records from offset \(walk.end) to \(watermark) are missing"
            )
        }
        // A new record must not reuse the offset of a lost one.
        walk.end = watermark
        return try data.isZero(from: watermark, to: length) ? 0 : length - watermark
    }

    /// Applies the deletes that SeaweedFS recorded only in the `.idx`.
    ///
    /// In all other respects, an intact data file takes precedence over the `.idx`.
    private func addUnrecordedDeletes(
        _ legacy: LegacyIndex, end: UInt64, into builder: inout IndexBuilder
    ) throws(NeedleError) {
        var deleted = Set<NeedleKey>()
        try legacy.forEachRow { (row) throws(NeedleError) in
            if row.isDelete, row.offset == 0 || row.offset >= end {
                deleted.insert(row.key)
            } else {
                deleted.remove(row.key)
            }
        }
        for key in deleted.sorted() {
            guard var entry = try builder.entry(key), !entry.isDeleted else { continue }
            entry.isDeleted = true
            try builder.set(key, entry)
        }
    }

    /// Removes SeaweedFS's index files and writes an `.idx` from the new index, as a stopping server does.
    private func replaceLegacyIndex(_ width: OffsetWidth?) throws(NeedleError) -> Bool {
        let inline = WorkerPool(name: "reindex", count: 0)
        let environment = VolumeEnvironment(
            disk: PosixDisk(), sync: .always, committers: inline, maintainers: inline,
            logger: .silent, compactionBytesPerSecond: 0, onChange: {},
            now: { WallClock.nanoseconds })
        if let width { environment.offsets.tell(width) }
        environment.offsets.find(
            try IndexInspector(
                directory: paths.directory, indexDirectory: paths.indexDirectory, name: paths.name
            ).offsetWidth)
        let volume = try Volume.open(
            paths: paths, environment: environment, diskID: 0, diskType: ""
        ).0
        defer { volume.release() }
        try disk { () throws(DiskError) in
            for path in paths.derived { try environment.disk.remove(path) }
            try paths.syncDirectories(environment.disk)
        }
        volume.state.withLock { $0.preparation?.staleFiles = [] }
        volume.finish()
        return try volume.writeLegacyIndex(until: .now + .seconds(1e9))
    }
}
