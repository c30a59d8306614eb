internal import Bytes
internal import Log
internal import Model
internal import Platform

/// Opens a volume's files and finds out what is in them (`docs/design/storage.md`, recovery).
///
/// Opening changes nothing that the original wrote: a torn tail is cut, and stale index files go,
/// only before the first change.
struct Recovery {
    let paths: VolumePaths
    let disk: any Disk
    let logger: Logger
    /// What was found, for the start-up report.
    private(set) var report = RecoveryReport()
    /// Why the volume takes no writes, when the disk failed.
    private var fault: String?
    /// Generations of its index files, newest first.
    private var generations: [UInt64]
    /// A sound index that does not fit the data file: that may have been cut short or damaged at its end.
    private var outdated: (number: UInt64, index: NeedleIndex, mark: Checkpoint)?
    /// What `.vif` says of the original's build.
    private(set) var offsetWidth: OffsetWidth?

    /// `indexes` are the generations of its index files, newest first, where they are known.
    init(paths: VolumePaths, disk: any Disk, logger: Logger, indexes: [UInt64]? = nil) {
        generations = indexes ?? []
        self.paths = paths
        self.disk = disk
        self.logger = logger
    }

    private var volume: VolumeID { paths.name.id }

    /// Opens the volume.
    mutating func open() throws(NeedleError) -> Volume.State {
        try finishCompaction()
        makeNamesDurable()
        let isWritable: Bool
        let file: any DiskFile
        (file, isWritable) = try openData()
        let data = try DataFile(volume: volume, opening: file)
        let length = try diskCall { () throws(DiskError) in try file.length() }
        let info = VolumeInfoFile(reading: paths.info, on: disk)
        offsetWidth = info?.offsetWidth
        // a directory that cannot be listed is not one without indexes
        if generations.isEmpty { generations = try listIndexes() }
        defer { outdated?.index.close() }
        if data.version != SuperBlock.currentVersion { try data.checkSuperBlock(length: length) }
        var state: Volume.State
        if let found = try stateFromIndex(data, length) {
            state = found
        } else {
            try data.checkSuperBlock(length: length, index: outdated?.mark)
            state = try rebuilt(data, length, info)
        }
        apply(info, isWritable: isWritable, to: &state)
        report.needles = state.counts.files
        return state
    }

    private func listIndexes() throws(NeedleError) -> [UInt64] {
        let files = try diskCall { () throws(DiskError) in
            try PosixDisk().list(paths.indexDirectory, prefix: "\(paths.name).")
        }
        return VolumePaths.indexGenerations(files)["\(paths.name)"] ?? []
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

    /// Finishes or undoes what a compaction left behind, ours or the original's (`docs/reference/format.md`,
    /// compaction).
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

    /// The state from our index, if it describes this data file; the records above its watermark
    /// are scanned.
    private mutating func stateFromIndex(
        _ data: DataFile, _ length: UInt64
    ) throws(NeedleError) -> Volume.State? {
        for number in generations {
            guard let (index, mark) = try usableIndex(number, data, length) else { continue }
            for other in generations where other != number { paths.removeIndex(other) }
            let generation = Volume.Generation(number: number, data: data, index: index)
            return try scanTail(generation, mark, length)
        }
        return nil
    }

    /// Opens an index if it is sound and describes the data file.
    ///
    /// Throws when the system lacks memory, descriptors or permission: that says nothing about the index.
    private mutating func usableIndex(
        _ number: UInt64, _ data: DataFile, _ length: UInt64
    ) throws(NeedleError) -> (NeedleIndex, Checkpoint)? {
        do throws(NeedleError) {
            let index = try NeedleIndex.openVerified(volume: volume, path: paths.index(number))
            guard let mark = try index.checkpoint() else {
                report.notes.append("index generation \(number) is incomplete")
                index.close()
                return nil
            }
            let fingerprint = try Volume.fingerprint(data, record: mark.lastRecord)
            guard mark.revision == data.superBlock.revision, mark.watermark <= length + 8,
                mark.fingerprint == fingerprint
            else {
                report.notes.append("index generation \(number) belongs to a different data file")
                if outdated == nil, mark.revision == data.superBlock.revision {
                    outdated = (number, index, mark)
                } else {
                    index.close()
                }
                return nil
            }
            return (index, mark)
        } catch {
            guard case .index = error else { throw error }
            report.notes.append("index generation \(number) cannot be used: \(error)")
            return nil
        }
    }

    /// Reads the records above the watermark.
    private mutating func scanTail(
        _ generation: Volume.Generation, _ mark: Checkpoint, _ length: UInt64
    ) throws(NeedleError) -> Volume.State {
        var builder = IndexBuilder(index: generation.index, data: generation.data, from: mark)
        builder.digest = try? generation.index.volumeDigest()
        let hints = mark.watermark < length ? try legacyHints(generation.data) : LegacyHints()
        // files of the original beside ours tell that it, or another program, may have written
        // since
        let isOwn = !paths.derived.contains { disk.exists($0) }
        let walk = try walk(
            generation.data, .tail(isOwn: isOwn), from: mark.watermark, to: length, hints: hints,
            into: &builder)
        // not added: every start finds the same tail until a write cuts it off
        if walk.lostTail > mark.counts.damagedBytes {
            builder.counts.damagedBytes = walk.lostTail
            var noted = mark
            noted.counts.damagedBytes = walk.lostTail
            // stored before that write; a full or read-only disk must not keep the volume closed
            try? generation.index.commit([], noted, volumeDigest: generation.index.volumeDigest())
        }
        builder.counts.damagedBytes += walk.gapBytes()
        if mark.watermark < length { try makeDurable(generation.data, walk) }
        report.scannedBytes += length - min(mark.watermark, length) - walk.zeros
        var state = Volume.State(
            generation: generation, end: walk.end, watermark: mark.watermark,
            counts: builder.counts, replication: generation.data.superBlock.replication,
            nextGeneration: generation.number + 1)
        for (key, entry) in builder.pending { state.recent.set(key, entry) }
        state.lastRecord = builder.lastRecord
        state.tally = builder.digest.map(DigestTally.init(complete:))
        state.damagedFiles = try walk.stillDamaged(builder)
        state.restoreDamage(builder)
        // who wrote since has written to .idx, too
        let isSame = mark.isComplete && walk.end == mark.watermark
        prepare(&state, walk, length, isForeign: !isSame)
        if mark.isDamaged {
            state.freezeForDamage(
                "damage was found when the index was built (\(mark.counts.damagedBytes) bytes)")
        }
        return state
    }

    /// A process that was killed between the rename at the end of a compaction and the sync of the
    /// directory leaves a new file that a power cut takes away, with everything written to it
    /// since.
    private mutating func makeNamesDurable() {
        do throws(DiskError) {
            try disk.syncDirectory(paths.directory)
        } catch {
            guard !error.isPermission else { return }
            fault =
                "the directory could not be synced at startup (\(error)); restart after checking the disk"
        }
    }

    /// What was read may be in memory only, left by a process that was killed before its sync.
    ///
    /// Nothing may be served, and no index be built on it, that a power cut can still take away.
    ///
    /// Records of which only parts were written are made zeros, so that no later reader takes them
    /// for whole.
    private mutating func makeDurable(_ data: DataFile, _ walk: Walk) throws(NeedleError) {
        do throws(DiskError) {
            for offset in walk.torn {
                let zeros = [UInt8](repeating: 0, count: RecordHeader.length)
                try unsafe data.file.write(zeros.span.bytes, at: offset)
            }
            // cookie and key only: the size tells later walks where the next record begins
            for offset in walk.tornData {
                let zeros = [UInt8](repeating: 0, count: RecordHeader.length - 4)
                try unsafe data.file.write(zeros.span.bytes, at: offset)
            }
            try data.file.sync()
        } catch {
            // a file that cannot be written has no writer either
            guard !error.isPermission, error.code != DiskError.badDescriptor else { return }
            fault =
                "the data file could not be synced at startup (\(error)); restart after checking the "
                + "disk"
        }
    }

    /// Makes a new index from the original's `.idx` if that is sound, else from the data file.
    private mutating func rebuilt(
        _ data: DataFile, _ length: UInt64, _ info: VolumeInfoFile?
    ) throws(NeedleError) -> Volume.State {
        let number = (generations.first ?? 0) + 1
        // before anything is removed: it may be unreadable for lack of permission or descriptors
        let legacy = try LegacyIndex(
            opening: paths.foundLegacyIndex(disk), on: disk, data: data, declared: info?.bytesOffset
        )
        for old in generations where old != outdated?.number { paths.removeIndex(old) }
        let index = try NeedleIndex(volume: volume, path: paths.index(number))
        let generation = Volume.Generation(number: number, data: data, index: index)
        var builder = IndexBuilder(index: index, data: data, from: nil)
        var walk: Walk
        var isWholeFile = false
        if let legacy, let end = try adopt(legacy, data, length, into: &builder) {
            report.notes.append("index built from \(legacy.rows) rows of .idx")
            walk = try self.walk(
                data, .tail(isOwn: false), from: end, to: length, hints: LegacyHints(),
                into: &builder)
        } else {
            builder = IndexBuilder(index: index, data: data, from: nil)
            walk = try self.walk(
                data, .wholeFile, from: data.superBlock.firstRecord, to: length,
                hints: try legacyHints(data), into: &builder)
            if let legacy { try addLegacy(legacy, &walk, into: &builder) }
            report.notes.append("index built from the data file")
            isWholeFile = true
        }
        report.scannedBytes += length - min(walk.start, length) - walk.zeros
        builder.counts.damagedBytes = walk.gapBytes() + (isWholeFile ? walk.unexplainedTail : 0)
        // the next start takes this index and does not read the file again
        var isDamaged = isWholeFile && !walk.gaps.isEmpty
        builder.counts.wasRebuiltOverGap = builder.counts.damagedBytes > 0 && isWholeFile
        if legacy == nil { builder.counts.gapEnd = walk.gaps.last?.upperBound ?? 0 }
        if let outdated, try salvage(outdated.index, &walk, into: &builder) {
            isDamaged = try keepExtent(of: outdated.mark, data, length, &walk, &builder)
            builder.counts.wasRebuiltOverGap = isDamaged || outdated.mark.counts.wasRebuiltOverGap
            builder.counts.gapEnd = outdated.mark.counts.doubtfulEnd
        }
        try makeDurable(data, walk)
        var mark = try builder.checkpoint(at: walk.end)
        mark.isDamaged = isDamaged
        var state = Volume.State(
            generation: generation, end: walk.end, watermark: walk.end, counts: builder.counts,
            replication: data.superBlock.replication, nextGeneration: number + 1)
        state.lastRecord = builder.lastRecord
        state.damagedFiles = try walk.stillDamaged(builder)
        state.savedDamage = state.damagedFiles.mapValues(\.offset)
        // a replicated volume has fingerprints from birth
        if builder.counts.files == 0, state.replication != .single { builder.digest = Digest() }
        state.tally = builder.digest.map(DigestTally.init(complete:))
        try builder.flush(mark, damaged: state.damagedFiles)
        if let outdated { paths.removeIndex(outdated.number) }
        // only an index could tell whether it was ever whole
        if isWholeFile { state.damagedLast = try damagedLast(data, walk, length) }
        prepare(&state, walk, length, isForeign: true)
        if isDamaged { state.freezeForDamage(walk.damageSummary) }
        return state
    }

    /// Keeps everything that an earlier index covered inside the volume: none of it is a torn tail or a gap
    /// of unknown content.
    ///
    /// A file that was cut short is extended with zeros, so that no new record takes the place of a lost one.
    /// - Returns: whether the volume is to be read-only.
    private func keepExtent(
        of mark: Checkpoint, _ data: DataFile, _ length: UInt64, _ walk: inout Walk,
        _ builder: inout IndexBuilder
    ) throws(NeedleError) -> Bool {
        let unknown = walk.gapBytes(behind: mark.watermark)
        builder.counts.damagedBytes = mark.counts.damagedBytes + unknown
        builder.counts.maxKey = max(builder.counts.maxKey, mark.counts.maxKey)
        builder.counts.lastAppend = max(builder.counts.lastAppend, mark.counts.lastAppend)
        guard walk.end < mark.watermark else { return mark.isDamaged || unknown > 0 }
        (walk.end, walk.zeros) = (mark.watermark, 0)
        guard length + 8 < mark.watermark else { return mark.isDamaged || unknown > 0 }
        builder.counts.damagedBytes += mark.watermark - length
        walk.damages.insert(
            "volume \(volume): the data file has \(length) bytes, and its index shows that it had "
                + "\(mark.watermark)", at: 0)
        do throws(DiskError) {
            let zero: [UInt8] = [0]
            try unsafe data.file.write(zero.span.bytes, at: mark.watermark - 1)
        } catch {
            guard error.isPermission || error.code == DiskError.badDescriptor else {
                throw NeedleError(error)
            }
        }
        return true
    }

    /// What has to be done before the first change.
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
                    + "\(walk.end): \(walk.tailReason); they are saved to a file and truncated "
                    + "before the next write")
        }
        for damage in walk.damages { report.damages.append(damage) }
    }

    private func apply(_ info: VolumeInfoFile?, isWritable: Bool, to state: inout Volume.State) {
        if let text = info?.replication, !text.isEmpty,
            let replication = try? ReplicaPlacement(parsing: text)
        {
            state.replication = replication
        }
        if let fault { state.restrictions[.fault] = .init(reason: fault) }
        if !isWritable {
            state.restrictions[.unwritable] = .init(
                reason: "\(paths.data) is not writable for this process")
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

    /// Notes damage of the index build in the report; used by the walk.
    mutating func note(_ text: String) { report.notes.append(text) }
}

/// What opening a volume found.
struct RecoveryReport: Sendable {
    /// Needles in the volume, replaced and deleted ones included.
    var needles: UInt64 = 0
    /// Bytes of the data file that were read.
    var scannedBytes: UInt64 = 0
    /// What was done beyond the ordinary.
    var notes: [String] = []
    /// Damaged places.
    var damages: [String] = []
}
