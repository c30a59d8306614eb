import Bytes
import Log
import Model
import Platform

/// Opens a volume's files and recovers its state (`docs/internals/storage.md`, recovery).
///
/// Opening preserves the files that SeaweedFS wrote. Truncating a torn tail and removing stale
/// index files are deferred until the first change.
struct Recovery {
    let paths: VolumePaths
    let disk: any Disk
    let logger: Logger
    /// The findings for the startup report.
    private(set) var report = RecoveryReport()
    /// The disk failure that makes the volume read-only, if any.
    private var fault: String?
    /// Whether the data file is open for writing.
    private var isWritable = false
    /// Whether the scanned records could not be made durable.
    private var hasLostSync = false
    /// What must be synced again before the volume takes changes.
    private var owedSyncs = OwedSyncs()
    /// Tells which records were synced; without it, all above the watermark may be torn.
    var syncedRanges: SyncedRanges?
    /// The generation numbers of the volume's index files (`<volume>.<n>.lmdb`), newest first.
    private var generations: [UInt64]
    /// Whether the volume is known to have no index file, which saves a directory listing.
    var hasNoIndex = false
    /// Supplies the base of a thin replica, which is refused without it.
    var bases: BaseProvider?
    /// An intact index that no longer matches the data file, kept to salvage its entries in a
    /// rebuild.
    ///
    /// The mismatch may mean that the end of the data file was lost or damaged.
    private var outdated: (number: UInt64, index: NeedleIndex, checkpoint: Checkpoint)?
    /// The size of an offset in SeaweedFS's `.idx`, according to the volume's settings file
    /// (`.vif`).
    private(set) var offsetWidth: OffsetWidth?

    /// Prepares a recovery; pass the index generations, newest first, to avoid a directory listing.
    init(paths: VolumePaths, disk: any Disk, logger: Logger, indexes: [UInt64]? = nil) {
        generations = indexes ?? []
        self.paths = paths
        self.disk = disk
        self.logger = logger
    }

    private var volume: VolumeID { paths.name.id }

    mutating func open() throws(NeedleError) -> Volume.State {
        try finishCompaction()
        syncDataDirectory()
        let file: any DiskFile
        (file, isWritable) = try openData()
        let info = VolumeInfoFile(reading: paths.info, on: disk)
        offsetWidth = info?.offsetWidth
        // A failed listing must throw rather than look like a volume without indexes.
        if generations.isEmpty, !hasNoIndex { generations = try listIndexes() }
        defer { outdated?.index.close() }
        var data = try dataFile(file)
        guard data.thin == nil || bases != nil else { throw DataFile.thinRefusal(volume) }
        let length = try diskCall { () throws(DiskError) in try data.file.length() }
        var state: Volume.State
        if let found = try stateFromIndex(&data, length) {
            state = found
            if !state.counts.isTTLConfirmed, data.confirmsTTL(end: state.end) {
                state.counts.isTTLConfirmed = true
                state.hasUnsavedChange = data.thin == nil
            }
        } else {
            try data.checkSuperBlock(length: length, index: outdated?.checkpoint)
            state = try rebuilt(data, length, info)
        }
        // A volume of SeaweedFS stays as it is, with any space that was preallocated for it.
        if state.preparation?.hasForeignIndex != true { file.releaseSpeculativeSpace() }
        apply(info, to: &state)
        state.countDuplicatedBase()
        report.needles = state.counts.files
        return state
    }

    /// Reads the superblock, and takes it from the newest index if it is provably damaged.
    private mutating func dataFile(_ file: any DiskFile) throws(NeedleError) -> DataFile {
        do throws(NeedleError) {
            let data = try DataFile.open(file, of: paths.name, bases: bases)
            if data.version != SuperBlock.currentVersion {
                try data.checkSuperBlock(
                    length: diskCall { () throws(DiskError) in try file.length() })
            }
            return data
        } catch {
            guard case .damaged = error, let number = generations.first,
                let index = try? NeedleIndex.openVerified(volume: volume, path: paths.index(number))
            else { throw error }
            defer { index.close() }
            guard let checkpoint = try? index.checkpoint(),
                let data = try restoreSuperBlock(of: file, by: checkpoint)
            else { throw error }
            return data
        }
    }

    /// Returns the data file with the superblock that its index has, if the file's has changed.
    private mutating func restoreSuperBlock(of file: any DiskFile, by checkpoint: Checkpoint)
        throws(NeedleError) -> DataFile?
    {
        guard let data = try DataFile.restored(file, of: volume, by: checkpoint) else { return nil }
        report.notes.append("its superblock was damaged, and was restored from the index")
        // If this fails, the next scrub writes it.
        if (try? unsafe file.write(data.superBlock.bytes.span.bytes, at: 0)) != nil {
            try? file.sync()
        }
        return data
    }

    /// Returns the synced range of a data file, and the length to scan, which covers that range.
    ///
    /// A shorter file is extended with zeros, which the scan then finds as damage.
    private func syncedRange(of data: DataFile, _ length: UInt64) -> (Range<UInt64>, UInt64) {
        guard let range = syncedRanges?.range(of: data, at: paths) else { return (0..<0, length) }
        extend(data, from: length, to: range.upperBound)
        return (range, max(length, range.upperBound))
    }

    private func extend(_ data: DataFile, from length: UInt64, to end: UInt64) {
        let zero: [UInt8] = [0]
        if length < end { try? unsafe data.file.write(zero.span.bytes, at: end - 1) }
    }

    /// Ends the scan of a ``BlobStore`` after its last whole commit, before which nothing is torn.
    ///
    /// Returns the range that stands for the file's end, if that is known to be lost.
    @discardableResult
    private func limitToCommits(
        of data: DataFile, indexedTo watermark: UInt64, _ synced: inout Range<UInt64>,
        _ length: inout UInt64
    ) throws(NeedleError) -> Range<UInt64>? {
        guard paths.holdsBlobs else { return nil }
        let end = try CommitMark.end(
            ofCommitsIn: data, syncedTo: max(watermark, synced.upperBound), length: length)
        extend(data, from: length, to: end)
        defer { length = end }
        synced = 0..<end
        return length < end ? length..<end : nil
    }

    private func syncedEnd(of data: DataFile) -> UInt64 {
        syncedRanges?.range(of: data, at: paths)?.upperBound ?? 0
    }

    private func listIndexes() throws(NeedleError) -> [UInt64] {
        let files = try diskCall { () throws(DiskError) in
            try PosixDisk().list(paths.indexDirectory, prefix: "\(paths.stem).")
        }
        return VolumePaths.indexGenerations(files)[paths.stem] ?? []
    }

    private func diskCall<R>(_ body: () throws(DiskError) -> R) throws(NeedleError) -> R {
        try Needles.disk(body)
    }

    private func openData() throws(NeedleError) -> (any DiskFile, Bool) {
        do throws(DiskError) {
            return (try disk.open(paths.data, .readWrite), true)
        } catch {
            guard error.isPermission else { throw NeedleError(error) }
            return (
                try diskCall { () throws(DiskError) in try disk.open(paths.data, .read) }, false
            )
        }
    }

    /// Completes or rolls back an interrupted compaction by weed or SeaweedFS.
    ///
    /// See `docs/internals/format.md`, compaction.
    private mutating func finishCompaction() throws(NeedleError) {
        let hasCopy = disk.exists(paths.compaction)
        let hasIndex = disk.exists(paths.legacyCompactedIndex)
        let isCommitted = disk.exists(paths.legacyCommitMarker)
        guard hasCopy || hasIndex || isCommitted else { return }
        try diskCall { () throws(DiskError) in
            if isCommitted, hasIndex {
                if hasCopy { try disk.rename(paths.compaction, to: paths.data) }
                try disk.rename(paths.legacyCompactedIndex, to: paths.legacyIndex)
                try paths.syncDirectories(disk)
                report.notes.append("finished a compaction that had been committed")
            } else {
                try disk.remove(paths.compaction)
                try disk.remove(paths.legacyCompactedIndex)
                report.notes.append("discarded a compaction that had not been committed")
            }
            try disk.remove(paths.legacyCommitMarker)
            try disk.syncDirectory(paths.directory)
        }
    }

    /// Loads the newest index that matches the data file, and scans the records above the
    /// watermark.
    private mutating func stateFromIndex(
        _ data: inout DataFile, _ length: UInt64
    ) throws(NeedleError) -> Volume.State? {
        for number in generations {
            guard let (index, checkpoint) = try usableIndex(number, &data, length) else { continue }
            for other in generations where other != number { paths.removeIndex(other) }
            let generation = Volume.Generation(number: number, data: data, index: index)
            return try scanUnindexed(generation, checkpoint, length)
        }
        return nil
    }

    /// Opens the index of generation `number`; returns `nil` if it is corrupt or does not match the
    /// data file.
    ///
    /// Throws if the process lacks memory, descriptors or permission, because the index may still
    /// be valid.
    private mutating func usableIndex(
        _ number: UInt64, _ data: inout DataFile, _ length: UInt64
    ) throws(NeedleError) -> (NeedleIndex, Checkpoint)? {
        do throws(NeedleError) {
            // A blob store has neither a scrub nor a replica to find what a damaged page hides.
            let index = try NeedleIndex.openVerified(
                volume: volume, path: paths.index(number), verifiesPages: paths.holdsBlobs)
            guard let checkpoint = try index.checkpoint() else {
                report.notes.append("index generation \(number) is incomplete")
                index.close()
                return nil
            }
            if let known = checkpoint.superBlock, known != data.superBlock, data.thin == nil {
                data = try restoreSuperBlock(of: data.file, by: checkpoint) ?? data
            }
            guard checkpoint.revision == data.superBlock.revision,
                checkpoint.watermark <= length + 8,
                checkpoint.watermark >= data.baseSize, try checkpoint.hasLastRecord(of: data)
            else {
                report.notes.append("index generation \(number) belongs to a different data file")
                if outdated == nil, checkpoint.revision == data.superBlock.revision {
                    outdated = (number, index, checkpoint)
                } else {
                    index.close()
                }
                return nil
            }
            return (index, checkpoint)
        } catch {
            guard case .index = error else { throw error }
            report.notes.append("index generation \(number) cannot be used: \(error)")
            return nil
        }
    }

    /// Reads the records above the watermark.
    private mutating func scanUnindexed(
        _ generation: Volume.Generation, _ checkpoint: Checkpoint, _ fileLength: UInt64
    ) throws(NeedleError) -> Volume.State {
        var (synced, length) = syncedRange(of: generation.data, fileLength)
        if isWritable, checkpoint.watermark < length {
            let isSynced = synced.contains(checkpoint.watermark)
            UnwrittenPages.rewrite(
                in: generation.data, from: isSynced ? synced.upperBound : checkpoint.watermark)
        }
        try limitToCommits(of: generation.data, indexedTo: checkpoint.watermark, &synced, &length)
        var builder = IndexBuilder(
            index: generation.index, data: generation.data, kind: paths.kind, from: checkpoint)
        builder.digest = try? generation.index.volumeDigest()
        // The index of a volume that was still empty may have been another volume's.
        if checkpoint.superBlock != generation.data.superBlock {
            builder.counts.isTTLConfirmed = false
        }
        var cursor = try RecordCursor(
            generation.data, to: length, indexedTo: checkpoint, paths, on: disk)
        cursor.synced = synced
        let walk = try walk(cursor, into: &builder)
        // Set the damage count instead of adding to it. Every startup finds the same unreadable
        // bytes at the end of the file, until a write truncates them.
        if walk.lostEnd > checkpoint.counts.damagedBytes {
            builder.counts.damagedBytes = walk.lostEnd
            var noted = checkpoint
            noted.counts.damagedBytes = walk.lostEnd
            // Persist the loss before the tail is truncated. Errors are ignored, so that the volume
            // still opens on a full or read-only disk.
            try? generation.index.commit([], noted, volumeDigest: generation.index.volumeDigest())
        }
        builder.counts.damagedBytes += walk.gapBytes()
        if let end = walk.syncedGapEnd {
            // The gap may hide an acknowledged change of any earlier file.
            builder.counts.wasRebuiltOverGap = true
            builder.counts.gapEnd = end
        }
        if checkpoint.watermark < length { try makeDurable(generation.data, walk) }
        report.scannedBytes += length - min(checkpoint.watermark, length) - walk.zeros
        var state = Volume.State(
            generation: generation, end: walk.end, watermark: checkpoint.watermark,
            counts: builder.counts, deleteLog: builder.deleteLog,
            replication: generation.data.superBlock.replication,
            nextGeneration: generation.number + 1)
        state.recent = builder.pending
        state.wholeFrom = max(synced.lowerBound, walk.tornEnd)
        for row in builder.blockRows { state.unsavedBlockRows[row.key] = row }
        state.lastRecord = builder.lastRecord
        state.tally = builder.digest.map(DigestTally.init(complete:))
        state.damage = try walk.stillDamaged(builder)
        state.restoreDamage(builder)
        // If the data file has not grown since a complete checkpoint, any `.idx` is weed's own
        // export, and does not count as another program's (foreign) file.
        let isSame = checkpoint.isComplete && walk.end == checkpoint.watermark
        prepare(&state, walk, max(length, fileLength), isForeign: !isSame)
        if walk.syncedGapEnd != nil {
            state.freezeForDamage(walk.damageSummary)
        } else if checkpoint.isDamaged {
            state.freezeForDamage(
                "damage was found when the index was built (\(checkpoint.counts.damagedBytes) bytes)"
            )
        }
        return state
    }

    /// Syncs the directory, in case a compaction was killed between its rename and its directory
    /// sync.
    ///
    /// A power failure could otherwise undo the rename and lose all later writes.
    private mutating func syncDataDirectory() {
        do throws(DiskError) {
            try disk.syncDirectory(paths.directory)
        } catch {
            guard !error.isPermission else { return }
            owedSyncs.directories = [(disk, paths.directory)]
            fault = "the directory could not be synced at startup (\(error))"
        }
    }

    /// Zeroes the headers of torn records, so that later scans reject them, and syncs the data
    /// file.
    ///
    /// After a process was killed, the scanned records may exist only in the page cache. They must
    /// be durable before they are served or indexed.
    private mutating func makeDurable(_ data: DataFile, _ walk: Walk) throws(NeedleError) {
        var isWritten = false
        do throws(DiskError) {
            for offset in walk.torn {
                let zeros = [UInt8](repeating: 0, count: RecordHeader.length)
                try unsafe data.file.write(zeros.span.bytes, at: offset)
            }
            // Zero only the cookie and key. Later scans need the size to find the next record.
            for offset in walk.tornData {
                let zeros = [UInt8](repeating: 0, count: RecordHeader.length - 4)
                try unsafe data.file.write(zeros.span.bytes, at: offset)
            }
            isWritten = true
            try data.file.sync()
        } catch {
            // A read-only file has no unsynced writes.
            guard !error.isPermission, error.code != DiskError.badDescriptor else { return }
            hasLostSync = true
            fault = "the data file could not be synced at startup (\(error))"
            if isWritten {
                owedSyncs.records = UnwrittenPages.Records(of: data, walk.start..<walk.end)
            }
        }
    }

    /// Builds a new index from SeaweedFS's `.idx` if that is valid, or else from the data file.
    private mutating func rebuilt(
        _ data: DataFile, _ fileLength: UInt64, _ info: VolumeInfoFile?
    ) throws(NeedleError) -> Volume.State {
        let number = (generations.first ?? 0) + 1
        // Open the `.idx` before removing anything, as this can fail for lack of permission or
        // descriptors.
        let legacy = try LegacyIndex(
            opening: paths.foundLegacyIndex(disk), on: disk, data: data, declared: info?.bytesOffset
        )
        do throws(NeedleError) {
            try data.thin?.repairTable(paths: paths, on: disk)
        } catch {
            throw .invalid(
                "its index is lost, and its damaged table was not restored (\(error)): mount it "
                    + "again, or delete this replica, so that it is copied from another one")
        }
        for old in generations where old != outdated?.number { paths.removeIndex(old) }
        var index = try NeedleIndex(volume: volume, path: paths.index(number))
        var builder = IndexBuilder(index: index, data: data, kind: paths.kind, from: nil)
        var walk: Walk
        var isWholeFile = false
        // An outdated index tells more of what is missing below its watermark.
        let isCovered = (outdated?.checkpoint.watermark ?? 0) >= syncedEnd(of: data)
        var (synced, length) = isCovered ? (0..<0, fileLength) : syncedRange(of: data, fileLength)
        if let legacy, let end = try adopt(legacy, data, fileLength, into: &builder) {
            report.notes.append("index built from \(legacy.rows) rows of .idx")
            let unsynced = RecordCursor.Unsynced(
                start: end, isOwn: false, lastAppend: builder.counts.lastAppend)
            var cursor = RecordCursor(data, from: end, to: length, unsynced: unsynced)
            cursor.synced = synced
            walk = try self.walk(cursor, into: &builder)
        } else {
            if builder.hasFlushed {
                // The scan would count the entries from the rejected `.idx` as overwritten files.
                index.close()
                paths.removeIndex(number)
                index = try NeedleIndex(volume: volume, path: paths.index(number))
            }
            builder = IndexBuilder(index: index, data: data, kind: paths.kind, from: nil)
            if isWritable { UnwrittenPages.rewrite(in: data, from: 0) }
            let lostEnd = try limitToCommits(
                of: data, indexedTo: outdated?.checkpoint.watermark ?? 0, &synced, &length)
            walk = try walkWholeFile(to: length, synced: synced, into: &builder)
            // The scan may have taken the added zeros for the rest of a damaged record.
            if let lostEnd, walk.gaps.last?.upperBound != lostEnd.upperBound {
                walk.gaps.append(lostEnd)
            }
            if walk.end == data.baseSize {
                // A rebase always writes an appendix. Without it, deleted files would come back.
                walk.gaps.append(walk.end..<walk.end + data.length(size: 0))
                walk.damages.append("volume \(volume): its changes since the encoding are missing")
            }
            if let legacy { try addLegacy(legacy, &walk, into: &builder) }
            report.notes.append("index built from the data file")
            isWholeFile = true
        }
        let generation = Volume.Generation(number: number, data: data, index: index)
        report.scannedBytes += length - min(walk.start, length) - walk.zeros
        builder.counts.damagedBytes = walk.gapBytes() + (isWholeFile ? walk.unexplainedEnd : 0)
        // Record the damage in the checkpoint, because the next startup will not rescan the file.
        var isDamaged = isWholeFile && !walk.gaps.isEmpty
        builder.counts.wasRebuiltOverGap = builder.counts.damagedBytes > 0 && isWholeFile
        if legacy == nil { builder.counts.gapEnd = walk.gaps.last?.upperBound ?? 0 }
        if let outdated, try salvage(outdated.index, &walk, into: &builder) {
            isDamaged = try keepExtent(of: outdated.checkpoint, data, length, &walk, &builder)
            builder.counts.wasRebuiltOverGap =
                isDamaged || outdated.checkpoint.counts.wasRebuiltOverGap
            builder.counts.gapEnd = outdated.checkpoint.counts.doubtfulEnd
        }
        let known = isWholeFile && legacy != nil ? length : outdated?.checkpoint.watermark ?? 0
        if let end = walk.syncedGapEnd, end > known {
            isDamaged = true
            builder.counts.wasRebuiltOverGap = true
            builder.counts.gapEnd = max(builder.counts.gapEnd, end)
        }
        builder.counts.isTTLConfirmed = data.confirmsTTL(end: walk.end)
        try makeDurable(data, walk)
        var checkpoint = try builder.checkpoint(at: walk.end)
        checkpoint.isDamaged = isDamaged
        var state = Volume.State(
            generation: generation, end: walk.end, watermark: walk.end, counts: builder.counts,
            deleteLog: builder.deleteLog,
            replication: data.superBlock.replication, nextGeneration: number + 1)
        state.lastRecord = builder.lastRecord
        state.damage = try walk.stillDamaged(builder)
        state.savedDamage = state.damage.saved
        // An empty replicated volume maintains its ``Digest``, for comparing replicas, from the
        // start.
        if builder.counts.files == 0, state.replication != .single { builder.digest = Digest() }
        state.tally = builder.digest.map(DigestTally.init(complete:))
        try builder.flush(checkpoint, damaged: state.damage)
        if let outdated { paths.removeIndex(outdated.number) }
        // Without an index, a damaged last record cannot be distinguished from a torn write.
        if isWholeFile { state.damagedLast = try damagedLast(data, walk, length) }
        prepare(&state, walk, max(length, fileLength), isForeign: true)
        if isDamaged { state.freezeForDamage(walk.damageSummary) }
        return state
    }

    /// Carries the counts and the data length of the outdated index's checkpoint over to the
    /// rebuilt index.
    ///
    /// The outdated index describes all data below its watermark, so only gaps above the watermark
    /// count as new damage. A data file that is now shorter than the watermark is extended with
    /// zeros, so that no new record reuses the offset of a lost one.
    ///
    /// - Returns: Whether the caller must make the volume read-only because of damage.
    private func keepExtent(
        of checkpoint: Checkpoint, _ data: DataFile, _ length: UInt64, _ walk: inout Walk,
        _ builder: inout IndexBuilder
    ) throws(NeedleError) -> Bool {
        let unknown = walk.gapBytes(behind: checkpoint.watermark)
        builder.counts.damagedBytes = checkpoint.counts.damagedBytes + unknown
        builder.counts.maxKey = max(builder.counts.maxKey, checkpoint.counts.maxKey)
        builder.counts.lastAppend = max(builder.counts.lastAppend, checkpoint.counts.lastAppend)
        guard walk.end < checkpoint.watermark else { return checkpoint.isDamaged || unknown > 0 }
        walk.end = checkpoint.watermark
        walk.zeros = 0
        guard length + 8 < checkpoint.watermark else { return checkpoint.isDamaged || unknown > 0 }
        builder.counts.damagedBytes += checkpoint.watermark - length
        walk.damages.insert(
            "volume \(volume): the data file has \(length) bytes, and its index shows that it had "
                + "\(checkpoint.watermark)", at: 0)
        do throws(DiskError) {
            let zero: [UInt8] = [0]
            try unsafe data.file.write(zero.span.bytes, at: checkpoint.watermark - 1)
        } catch {
            guard error.isPermission || error.code == DiskError.badDescriptor else {
                throw NeedleError(error)
            }
        }
        return true
    }

    /// Notes in `state` what the first change must clean up: a torn tail, and SeaweedFS's index
    /// files.
    ///
    /// `isForeign` says that another program may have written those index files. Also adds the
    /// findings of `walk`, the scan of the data file, to the report.
    private mutating func prepare(
        _ state: inout Volume.State, _ walk: Walk, _ length: UInt64, isForeign: Bool
    ) {
        let foreign = paths.derived.filter { disk.exists($0) }
        if walk.end < length || !foreign.isEmpty {
            state.preparation = Volume.Preparation(
                fileLength: length, staleFiles: foreign, isForeign: isForeign)
        }
        if walk.end + walk.zeros < length {
            report.notes.append(
                "\(length - walk.end) trailing bytes after the last complete needle, at offset "
                    + "\(walk.end): \(walk.endReason); they are saved to a file and truncated "
                    + "before the next write")
        }
        for damage in walk.damages { report.damages.append(damage) }
    }

    private func apply(_ info: VolumeInfoFile?, to state: inout Volume.State) {
        if let text = info?.replication, !text.isEmpty,
            let replication = try? ReplicaPlacement(parsing: text)
        {
            state.replication = replication
        }
        state.hasLostSync = hasLostSync
        state.owedSyncs = owedSyncs
        if let fault, hasLostSync, owedSyncs.records == nil {
            state.restrictions[.fault] = .init(reason: "\(fault); restart after checking the disk")
        } else if let fault {
            state.refuseChanges(untilUndoneAt: state.end, fault, hasRemains: false)
        }
        if !isWritable {
            state.restrictions[.unwritable] = .init(
                reason: "\(paths.data) is not writable for this process")
        }
        if info?.isTiered == true {
            state.restrictions[.tiered] = .init(
                reason:
                    "SeaweedFS would read it from a remote tier; to give up that copy, stop the "
                    + "server and set \"files\": [] in \(paths.info)")
        }
        if disk.exists(paths.unavailable) {
            state.restrictions[.unavailable] = .init(
                reason: "\(paths.unavailable) was left by a failed write; read it, check the disk, "
                    + "then remove it and restart")
        }
        if let info, info.readOnly == true {
            state.restrictions[.remembered] = .init(
                reason: "\(paths.info) sets readOnly", canDelete: info.readOnlyCanDelete == true)
        }
    }

    mutating func note(_ text: String) { report.notes.append(text) }
}

/// The findings of a volume's recovery.
struct RecoveryReport: Sendable {
    /// Needles in the volume, replaced and deleted ones included.
    var needles: UInt64 = 0
    /// Bytes of the data file that were read.
    var scannedBytes: UInt64 = 0
    /// Messages about unusual recovery steps.
    var notes: [String] = []
    /// One message for each damaged range.
    var damages: [String] = []
}
