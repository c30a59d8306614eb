import Bytes
import Model
import Platform
import Locks

/// Compacts one volume while it serves requests.
///
/// ``prepare(_:for:)`` copies the live needles to a new data file and index. ``commit(_:for:)`` copies
/// the records appended meanwhile, and pauses writes briefly to switch files. The volume's
/// `isCompacting` flag admits one compaction at a time.
struct Compactor: ~Copyable, Sendable {
    /// The backlog in bytes that is small enough to copy while writes are paused.
    static let switchBytes: UInt64 = 256 << 10
    /// The maximum number of passes over newly appended records, in case writes outpace the copy.
    static let catchUpRounds = 8

    /// The compaction that waits to be committed or discarded.
    let prepared = Mutex(CompactionProgress?.none)
    /// Whether ``abort(for:)`` was called since the last compaction began; a rebase ignores it.
    private let isAborted = Atomic(false)

    /// Copies the live needles, and keeps the result in ``prepared``.
    ///
    /// What was deleted after the Unix second `cutoff` is copied too.
    @discardableResult
    func prepare(
        _ rebase: RebaseRequest? = nil, keepingDeletesAfter cutoff: UInt64? = nil,
        for volume: Volume
    ) throws(NeedleError) -> CompactionProgress {
        try volume.state.withLock { state throws(NeedleError) in
            guard !state.isClosed else { throw .closed(volume.id) }
            try state.restrictions.requireRewritable(volume.id)
            guard !state.isCompacting else {
                throw .invalid("volume \(volume.id) is already being compacted")
            }
            state.isCompacting = true
            isAborted.store(false, ordering: .sequentiallyConsistent)
        }
        var rebase = rebase
        if rebase == nil, let base = volume.base {
            rebase = RebaseRequest(to: base)
            rebase?.isCompaction = true
            rebase?.isCancelled = { volume.compactor.wasAborted }
        }
        var copied: CompactionProgress?
        defer { volume.meters.rewrite.reset() }
        do throws(NeedleError) {
            let keptBytes = cutoff.map { YoungDeletes(after: $0, in: volume).bytes } ?? 0
            volume.environment.space.makeRoom(
                for: volume.compactedBytes + (volume.base == nil ? keptBytes : 0))
            try volume.exclusively { () throws(NeedleError) in try volume.prepareForChange() }
            // On a full disk, do not spend the last bytes on an index that will be replaced.
            let isFull = volume.environment.space.reason != nil
            if !isFull { try volume.checkpoint() }
            let progress = try volume.repairingIndex { () throws(NeedleError) in
                volume.meters.rewrite.reset()
                if let rebase {
                    return try Rebaser.copy(volume, rebase, keepingDeletesAfter: cutoff)
                }
                return try copyLiveNeedles(
                    withUnindexed: isFull, keepingDeletesAfter: cutoff, for: volume)
            }
            copied = progress
            if let cutoff {
                // The files that were deleted meanwhile must not be copied while writes wait.
                let (end, final) = volume.state.withLock { ($0.end, $0.deleteLog.finalThrough) }
                try catchUp(progress, to: end, for: volume)
                progress.copier.builder.deleteLog.finalThrough = max(final, cutoff)
            }
            // Fences wait for the commit of a rebase, so little work may be left for it.
            if rebase?.isCompaction == false { try approach(progress, for: volume) }
            // The lock orders this check and an abort, so that one of them discards the copy.
            try prepared.withLock { prepared throws(NeedleError) in
                if rebase?.isCompaction != false { try checkAbort(of: volume) }
                prepared = progress
            }
            return progress
        } catch {
            abandon(copied, for: volume)
            throw error
        }
    }

    /// Switches to the prepared copy, and returns how long writes were paused, in nanoseconds.
    ///
    /// A rebase is committed only by a caller that names it, since that one has checked the epoch.
    func commit(_ rebase: CompactionProgress? = nil, for volume: Volume) throws(NeedleError)
        -> UInt64
    {
        let taken = prepared.withLock { prepared in
            let isMeant =
                rebase == nil ? prepared?.rebase?.isCompaction != false : prepared === rebase
            return isMeant ? prepared.take() : nil
        }
        guard let progress = taken else {
            throw .invalid("volume \(volume.id) has no compaction to commit")
        }
        do throws(NeedleError) {
            let waited = try catchUpAndSwitch(progress, for: volume)
            volume.state.withLock { $0.isCompacting = false }
            volume.environment.onChange()
            return waited
        } catch {
            if progress.isSwitched {
                volume.state.withLock { $0.isCompacting = false }
            } else {
                abandon(progress, for: volume)
            }
            throw error
        }
    }

    /// Discards the prepared copy, or only the given one.
    func discard(_ only: CompactionProgress? = nil, for volume: Volume) {
        let progress = prepared.withLock { only == nil || $0 === only ? $0.take() : nil }
        if let progress { abandon(progress, for: volume) }
    }

    /// Discards the prepared copy, or makes a compaction that is still copying fail.
    func abort(for volume: Volume) {
        isAborted.store(true, ordering: .sequentiallyConsistent)
        discard(for: volume)
    }

    private var wasAborted: Bool { isAborted.load(ordering: .sequentiallyConsistent) }

    private func checkAbort(of volume: Volume) throws(NeedleError) {
        if volume.committer.isClosed { throw .closed(volume.id) }
        if wasAborted { throw .invalid("volume \(volume.id): the compaction was stopped") }
    }

    private func abandon(_ progress: CompactionProgress?, for volume: Volume) {
        if let progress {
            progress.target.index.close()
            volume.paths.removeIndex(progress.target.number)
        }
        try? volume.environment.disk.remove(volume.paths.compaction)
        volume.state.withLock { $0.isCompacting = false }
    }

    /// Copies the live needles in the index and, if `withUnindexed`, those above the watermark.
    private func copyLiveNeedles(
        withUnindexed: Bool, keepingDeletesAfter cutoff: UInt64?, for volume: Volume
    ) throws(NeedleError) -> CompactionProgress {
        let keepsHistory = cutoff != nil && volume.kind.keepsHistory && !volume.isIncomplete
        if keepsHistory { try volume.prepareFingerprints() }
        let (source, from, unindexed) = volume.state.withLock {
            withUnindexed
                ? ($0.generation, $0.end, $0.unindexed) : ($0.generation, $0.watermark, RecentMap())
        }
        let young = cutoff.map { YoungDeletes(after: $0, in: volume) }
        var history: YoungHistory?
        if keepsHistory, let young {
            history = try YoungHistory(of: source.data, to: from, young, volume: volume)
        }
        // The records from this offset on are copied in their order.
        let replayed = history?.start ?? from
        var superBlock = source.data.superBlock
        superBlock.revision &+= 1
        superBlock.extraLength = 0
        let number = volume.takeGenerationNumber()
        let live = volume.state.withLock { $0.end - min(volume.garbage(in: $0).bytes, $0.end) }
        let file = try Self.createTargetFile(superBlock, live + (young?.bytes ?? 0), for: volume)
        let target = DataFile(volume: volume.id, file: file, superBlock: superBlock)
        let index = try NeedleIndex(volume: volume.id, path: volume.paths.index(number))
        var copier = Self.makeCopier(
            from: source.data, to: target, index: index, keepsDeletes: young != nil, for: volume)
        let now = volume.environment.now() / 1_000_000_000
        let meter = volume.meters.rewrite
        meter.begin(total: live)
        do throws(NeedleError) {
            var pages = try IndexPages(source.index)
            while let page = try pages.next() {
                var live: [KeyedEntry] = []
                for (key, entry) in page {
                    guard let entry else {
                        throw .index(
                            volume.id, "the entry of needle \(hex(key)) has a wrong checksum")
                    }
                    if !entry.isDeleted, entry.offset < replayed, unindexed[key] == nil {
                        live.append((key, entry))
                    }
                }
                if copier.builder.digest != nil { try source.index.addSummaries(to: &live) }
                try RecordRuns.forEach(live[...], in: source.data) {
                    file, bytes throws(NeedleError) in
                    try checkAbort(of: volume)
                    try copier.copyLive(file.key, file.entry, loaded: bytes, now: now)
                    meter.advance(by: source.data.length(size: file.entry.size))
                }
            }
            for (key, entry) in unindexed.ascending
            where !entry.isDeleted && entry.offset < replayed {
                try copier.copyLive(key, entry, now: now)
            }
            func check() throws(NeedleError) { try checkAbort(of: volume) }
            try history?.copyReplacedVersions(with: &copier, checkAbort: check)
            try young?.copy(before: replayed, with: &copier, checkAbort: check)
            try history?.replay(with: &copier, now: now, checkAbort: check)
            try copier.finishLive(now: now)
            try Self.settle(target, index, like: source)
        } catch {
            index.close()
            volume.paths.removeIndex(number)
            throw error
        }
        return CompactionProgress(
            source: source, target: Volume.Generation(number: number, data: target, index: index),
            copier: copier, copied: from)
    }

    /// Syncs the copy, and gives its index the owner and mode of the source's.
    static func settle(_ data: DataFile, _ index: NeedleIndex, like source: Volume.Generation)
        throws(NeedleError)
    {
        try disk { () throws(DiskError) in
            for ending in ["", "-lock"] {
                try FileOwner.copy(from: source.index.path + ending, to: index.path + ending)
            }
            try data.file.sync()
        }
    }

    /// Returns a copier that reads `view`, if given, instead of `source`.
    static func makeCopier(
        from source: DataFile, through view: DataFile? = nil, to target: DataFile,
        index: NeedleIndex, keepsDeletes: Bool, for volume: Volume
    ) -> CompactionCopier {
        var copier = CompactionCopier(
            source: view ?? source, target: target, index: index, kind: volume.kind,
            pacer: volume.makePacer(),
            policy: volume.environment.bypass?.bulkPolicy,
            summaries: { key in
                guard volume.state.withLock({ $0.tally != nil }) else { return nil }
                return (try? volume.summarizedEntry(key))?.summary
            }, isOver: { volume.committer.isClosed })
        copier.trustedTime = volume.environment.trustedTime
        copier.builder.knownBlockRow = { volume.blockRow($0) }
        copier.matchesIndex = { needle, entry in
            volume.matchesIndex(needle.id, entry, in: source, source.summary(of: needle))
        }
        if keepsDeletes {
            copier.sourceEntry = { (key) throws(NeedleError) in try volume.locate(key)?.1 }
        }
        copier.unusedKey = {
            volume.state.withLock { $0.counts.maxKey < .max ? $0.counts.maxKey + 1 : nil }
        }
        if volume.state.withLock({ $0.tally != nil }) { copier.builder.digest = Digest() }
        return copier
    }

    static func createTargetFile(
        _ superBlock: SuperBlock, _ bytes: UInt64, for volume: Volume
    ) throws(NeedleError) -> any DiskFile {
        try disk { () throws(DiskError) in
            let space = try volume.environment.disk.space(at: volume.paths.directory)
            guard space.available > bytes else {
                throw DiskError(
                    call: "compaction needs \(bytes) bytes", path: volume.paths.compaction,
                    code: DiskError.deviceFull)
            }
            let file = try volume.environment.disk.createDataFile(volume.paths.compaction)
            try FileOwner.copy(from: volume.paths.data, to: volume.paths.compaction)
            try file.reserve(at: 0, length: bytes)
            try unsafe file.write(superBlock.bytes.span.bytes, at: 0)
            return file
        }
    }

    /// Copies the records appended since the last round.
    private func catchUp(
        _ progress: CompactionProgress, to end: UInt64, for volume: Volume
    ) throws(NeedleError) {
        var cursor = RecordCursor(progress.source.data, from: progress.copied, to: end)
        while let step = try cursor.next() {
            if case .damage(let damage) = step, let frame = damage.record?.verifiedFrame,
                try progress.copier.copyLost(frame, at: damage.range.lowerBound)
            {
                continue
            }
            try progress.copier.copyAppended(step.verifiedRecord(in: volume.id))
        }
        try progress.copier.flush()
        progress.copied = end
    }

    /// Catches up and syncs while writes continue, so that the switch pauses them only briefly.
    private func approach(_ progress: CompactionProgress, for volume: Volume) throws(NeedleError) {
        let target = progress.target
        for _ in 0..<Self.catchUpRounds {
            let end = volume.state.withLock { $0.end }
            if end - progress.copied < Self.switchBytes { break }
            try catchUp(progress, to: end, for: volume)
            try progress.copier.builder.flush(nil)
            try disk { () throws(DiskError) in try target.data.file.sync() }
        }
        // Do all slow work now, before writes are paused.
        try progress.copier.flush()
        if volume.digest != nil { try progress.copier.catchUpSummaries() }
        try progress.copier.builder.flush(nil)
        let copied = progress.copier.end
        try disk { () throws(DiskError) in
            // Release the preallocated space that the copy did not need.
            try target.data.file.truncate(to: copied)
            try target.data.file.sync()
        }
    }

    private func catchUpAndSwitch(_ progress: CompactionProgress, for volume: Volume)
        throws(NeedleError) -> UInt64
    {
        try approach(progress, for: volume)
        try disk { () throws(DiskError) in try volume.syncReplicaFile() }
        return try volume.exclusively { () throws(NeedleError) in
            let began = ContinuousClock.now
            try volume.compactor.switchOver(progress, for: volume)
            return UInt64((ContinuousClock.now - began) / .nanoseconds(1))
        }
    }

    /// Copies the last records and replaces the data file, while writes are paused.
    ///
    /// The rename is the commit point: recovery uses the old file and index before it, and the new
    /// ones after it.
    private func switchOver(_ progress: CompactionProgress, for volume: Volume) throws(NeedleError)
    {
        let target = progress.target
        // Do not switch during shutdown, which writes index files for the current data file.
        if volume.committer.isClosed { throw .closed(volume.id) }
        let end = volume.state.withLock { $0.end }
        try catchUp(progress, to: end, for: volume)
        try progress.finishRebase(of: volume)
        try progress.finishHistory(of: volume)
        try disk { () throws(DiskError) in try target.data.file.sync() }
        var counts = progress.copier.builder.counts
        let old = volume.state.withLock { $0.counts }
        counts.maxKey = max(counts.maxKey, old.maxKey)
        counts.lastAppend = max(counts.lastAppend, old.lastAppend)
        // The record of a repaired file is newer than the file.
        if old.lastWrite > 0 { counts.lastWrite = min(counts.lastWrite, old.lastWrite) }
        if counts.files > 0 { counts.ages.succeed(old.ages, size: end) }
        // Compaction drops gaps (unreadable ranges) without recovering the records in them, so the
        // new index must still report the loss.
        counts.damagedBytes = old.damagedBytes
        counts.isTTLConfirmed = old.isTTLConfirmed || counts.files == 0
        counts.wasRebuiltOverGap = volume.isIncomplete
        // A file stored below `gapEnd` may be outdated, because a gap may hide its overwrite or
        // delete. Compaction has reordered the records by key, so `gapEnd` must now cover the whole
        // data file.
        counts.gapEnd =
            old.doubtfulEnd > 0 ? progress.copier.end : 0
        if volume.digest != nil { try progress.copier.catchUpSummaries() }
        progress.copier.builder.counts = counts
        var checkpoint = try progress.copier.builder.checkpoint(at: progress.copier.end)
        checkpoint.isComplete = true
        var damaged = try progress.copier.stillDamaged()
        if progress.rebase?.isCompaction == true {
            // The base was not read, so its known damage remains.
            damaged.add(contentsOf: volume.state.withLock { $0.damage }) { [damaged] key, file in
                file.offset < target.data.baseSize && damaged[key] == nil
            }
        }
        try progress.copier.builder.flush(checkpoint, damaged: damaged)
        let tally = progress.copier.builder.digest.map(DigestTally.init(complete:))
        try disk { () throws(DiskError) in
            try volume.environment.disk.rename(volume.paths.compaction, to: volume.paths.data)
        }
        let final = checkpoint
        let replaced = volume.state.withLock { state in
            let replaced = state.generation.number
            state.generation = target
            state.recent = RecentMap()
            state.flushing = nil
            state.largestIndexedKey = final.counts.maxKey
            state.end = final.watermark
            state.watermark = final.watermark
            state.lastRecord = final.lastRecord
            state.counts = final.counts
            state.deleteLog = final.deleteLog
            // A copy without the earlier marks needs none before a client's change.
            if !progress.copier.keepsMarks { state.historyMark = .witnessed }
            state.isDirty = false
            state.wholeFrom = 0
            state.isDamaged = false
            state.damage = damaged
            state.savedDamage = damaged.saved
            if let tally { state.tally = tally } else { state.resetTally() }
            state.restrictions[.damage] = nil
            return replaced
        }
        progress.isSwitched = true
        // If the rename is not durable, the next start may find the old data file. So after a
        // failed sync, keep the old index and acknowledge no writes until a later one succeeds.
        do throws(DiskError) {
            try volume.environment.disk.syncDirectory(volume.paths.directory)
        } catch {
            OwedSyncs.record(
                [(volume.environment.disk, volume.paths.directory)], replacedIndex: replaced,
                in: volume, "the compaction commit could not be synced (\(error))")
            throw NeedleError(error)
        }
        volume.paths.removeIndex(replaced)
        volume.noteSynced(target.data, through: final.watermark)
    }
}
