internal import Bytes
internal import Model
internal import Platform
internal import Synchronization

extension Volume {
    /// The backlog in bytes that is small enough to copy while writes are paused.
    static let switchBytes: UInt64 = 256 << 10
    /// The maximum number of catch-up rounds, in case writes outpace the copy.
    static let catchUpRounds = 8

    /// Copies the live needles to a new data file, after reserving space for it.
    ///
    /// Blocks, and obeys the store's rate limit. Reads, writes and deletes continue on the old file
    /// until ``commitCompaction()``.
    public func compact() throws(NeedleError) {
        try state.withLock { state throws(NeedleError) in
            guard !state.isClosed else { throw .closed(id) }
            guard !state.isCompacting else {
                throw .invalid("volume \(id) is already being compacted")
            }
            state.isCompacting = true
        }
        do throws(NeedleError) {
            environment.space.makeRoom(for: compactedBytes)
            try exclusively { () throws(NeedleError) in try self.prepareForChange() }
            // On a full disk, do not spend the last bytes on an index that will be replaced.
            let isFull = environment.space.reason != nil
            if !isFull { try checkpoint() }
            let progress: CompactionProgress
            do throws(NeedleError) {
                progress = try copyAside(withUnindexed: isFull)
            } catch .index(_, let reason) {
                try repairIndex(reason)
                progress = try copyAside(withUnindexed: isFull)
            }
            compaction.withLock { $0 = progress }
        } catch {
            abandon(nil)
            throw error
        }
    }

    /// Switches to the copy that ``compact()`` made.
    ///
    /// Writes wait for the last few records to be copied.
    /// - Returns: how long writes waited, in nanoseconds.
    @discardableResult
    public func commitCompaction() throws(NeedleError) -> UInt64 {
        let taken = compaction.withLock { waiting in
            defer { waiting = nil }
            return waiting
        }
        guard let progress = taken else {
            throw .invalid("volume \(id) has no compaction to commit")
        }
        do throws(NeedleError) {
            let waited = try finish(progress)
            state.withLock { $0.isCompacting = false }
            environment.onChange()
            return waited
        } catch {
            if progress.isSwitched {
                state.withLock { $0.isCompacting = false }
            } else {
                abandon(progress)
            }
            throw error
        }
    }

    /// Discards the copy that ``compact()`` made, if there is one.
    public func discardCompaction() {
        let taken = compaction.withLock { waiting in
            defer { waiting = nil }
            return waiting
        }
        if let taken { abandon(taken) }
    }

    private func abandon(_ progress: CompactionProgress?) {
        if let progress {
            progress.target.index.close()
            paths.removeIndex(progress.target.number)
        }
        try? environment.disk.remove(paths.compaction)
        state.withLock { $0.isCompacting = false }
    }

    /// Copies the indexed live needles and, if `withUnindexed` is set, the unindexed ones too.
    private func copyAside(withUnindexed: Bool) throws(NeedleError) -> CompactionProgress {
        let (source, from, unindexed) = state.withLock {
            withUnindexed
                ? ($0.generation, $0.end, $0.unindexed) : ($0.generation, $0.watermark, RecentMap())
        }
        var superBlock = source.data.superBlock
        superBlock.revision &+= 1
        superBlock.extraLength = 0
        let number = takeGenerationNumber()
        let live = state.withLock { $0.end - min($0.counts.deletedBytes, $0.end) }
        let (file, block) = try makeCopy(superBlock, live)
        let target = DataFile(volume: id, file: file, superBlock: block)
        observeDamage(in: target)
        let index = try NeedleIndex(volume: id, path: paths.index(number))
        var copier = makeCopier(from: source.data, to: target, index: index)
        let now = environment.now() / 1_000_000_000
        do throws(NeedleError) {
            let entries = try source.index.statistics().entries
            var seen = 0
            try source.index.forEach { (key, entry) throws(NeedleError) in
                seen += 1
                guard let entry else {
                    throw .index(id, "the entry of needle \(hex(key)) has a wrong checksum")
                }
                // Records at or after `from` are copied by the catch-up rounds.
                if !entry.isDeleted, entry.offset < from, unindexed[key] == nil {
                    try copier.copyLive(key, entry, now: now)
                }
            }
            // LMDB pages have no checksums, so a damaged branch page could hide entries.
            guard seen >= entries else {
                throw .index(id, "expected \(entries) entries, found \(seen)")
            }
            for (key, entry) in unindexed.ascending where !entry.isDeleted {
                try copier.copyLive(key, entry, now: now)
            }
            try copier.finishLive(now: now)
            try disk { () throws(DiskError) in
                for ending in ["", "-lock"] {
                    try FileOwner.copy(
                        from: source.index.path + ending, to: index.path + ending)
                }
                try file.sync()
            }
        } catch {
            index.close()
            paths.removeIndex(number)
            throw error
        }
        return CompactionProgress(
            source: source, target: Generation(number: number, data: target, index: index),
            copier: copier, copied: from)
    }

    private func makeCopier(
        from source: DataFile, to target: DataFile, index: NeedleIndex
    ) -> CompactionCopier {
        var copier = CompactionCopier(
            source: source, target: target, index: index, pacer: makePacer(),
            summaries: { [self] key in
                guard state.withLock({ $0.tally != nil }) else { return nil }
                return (try? summarizedEntry(key))?.summary
            }, isOver: { [self] in queue.withLock { $0.isClosed } })
        copier.matchesIndex = { [self] needle, entry in
            matchesIndex(needle.id, entry, in: source, source.summary(of: needle))
        }
        if state.withLock({ $0.tally != nil }) { copier.builder.digest = Digest() }
        return copier
    }

    private func makeCopy(
        _ superBlock: SuperBlock, _ bytes: UInt64
    ) throws(NeedleError) -> (any DiskFile, SuperBlock) {
        let file = try disk { () throws(DiskError) in
            let space = try environment.disk.space(at: paths.directory)
            guard space.available > bytes else {
                throw DiskError(
                    call: "compaction needs \(bytes) bytes", path: paths.compaction,
                    code: DiskError.deviceFull)
            }
            let file = try environment.disk.open(paths.compaction, .createOrTruncate)
            try FileOwner.copy(from: paths.data, to: paths.compaction)
            try file.reserve(at: 0, length: bytes)
            try unsafe file.write(superBlock.bytes.span.bytes, at: 0)
            return file
        }
        return (file, superBlock)
    }

    /// Copies the records appended since the last round.
    private func catchUp(
        _ progress: CompactionProgress, to end: UInt64
    ) throws(NeedleError) {
        var cursor = RecordCursor(progress.source.data, from: progress.copied, to: end)
        while let step = try cursor.next() {
            if case .damage(let damage) = step, case .sealed(let frame) = damage.kind,
                try progress.copier.copyLost(frame, at: damage.range.lowerBound)
            {
                continue
            }
            try progress.copier.copyLater(step.sealedRecord(in: id))
        }
        try progress.copier.flush()
        progress.copied = end
    }

    private func finish(_ progress: CompactionProgress) throws(NeedleError) -> UInt64 {
        let target = progress.target
        for _ in 0..<Volume.catchUpRounds {
            let end = state.withLock { $0.end }
            if end - progress.copied < Volume.switchBytes { break }
            try catchUp(progress, to: end)
            try progress.copier.builder.flush(nil)
            try disk { () throws(DiskError) in try target.data.file.sync() }
        }
        // Do all slow work now, before writes are paused.
        try progress.copier.flush()
        if digest != nil { try progress.copier.catchUpSummaries() }
        try progress.copier.builder.flush(nil)
        let copied = progress.copier.end
        try disk { () throws(DiskError) in
            // Release the unused part of the reservation.
            try target.data.file.truncate(to: copied)
            try target.data.file.sync()
        }
        return try exclusively { () throws(NeedleError) in
            let began = ContinuousClock.now
            try self.switchOver(progress)
            return UInt64((ContinuousClock.now - began) / .nanoseconds(1))
        }
    }

    /// Copies the last records and replaces the data file, while writes are paused.
    ///
    /// The rename is the commit point: recovery uses the old file and index before it, and the new
    /// ones after it.
    private func switchOver(_ progress: CompactionProgress) throws(NeedleError) {
        let target = progress.target
        // The index files written at shutdown describe the current data file, so keep it.
        if queue.withLock({ $0.isClosed }) { throw .closed(id) }
        let end = state.withLock { $0.end }
        try catchUp(progress, to: end)
        try disk { () throws(DiskError) in try target.data.file.sync() }
        var counts = progress.copier.builder.counts
        counts.maxKey = max(counts.maxKey, state.withLock { $0.counts.maxKey })
        counts.lastAppend = max(counts.lastAppend, state.withLock { $0.counts.lastAppend })
        // Dropping a gap does not recover its content, so the loss stays on record.
        counts.damagedBytes = state.withLock { $0.counts.damagedBytes }
        counts.wasRebuiltOverGap = isIncomplete
        // Records are now in key order, so any of them may predate the gap.
        counts.gapEnd = state.withLock { $0.counts.doubtfulEnd } > 0 ? progress.copier.end : 0
        if digest != nil { try progress.copier.catchUpSummaries() }
        progress.copier.builder.counts = counts
        var mark = try progress.copier.builder.checkpoint(at: progress.copier.end)
        mark.isComplete = true
        let damaged = try progress.copier.stillDamaged()
        try progress.copier.builder.flush(mark, damaged: damaged)
        let tally = progress.copier.builder.digest.map(DigestTally.init(complete:))
        try disk { () throws(DiskError) in
            try environment.disk.rename(paths.compaction, to: paths.data)
        }
        let final = mark
        let replaced = state.withLock { state in
            let replaced = state.generation.number
            state.generation = target
            state.recent = RecentMap()
            state.sealed = nil
            state.largestIndexedKey = final.counts.maxKey
            state.end = final.watermark
            state.watermark = final.watermark
            state.lastRecord = final.lastRecord
            state.counts = final.counts
            state.isDirty = false
            state.isDamaged = false
            state.damagedFiles = damaged
            state.savedDamage = damaged.mapValues(\.offset)
            if let tally { state.tally = tally } else { state.resetTally() }
            state.restrictions[.damage] = nil
            return replaced
        }
        progress.isSwitched = true
        // If the rename is not durable, the next start may find the old data file. So after a
        // failed sync, keep the old index and acknowledge no more writes.
        do throws(DiskError) {
            try environment.disk.syncDirectory(paths.directory)
        } catch {
            becomeReadOnly(
                "the compaction commit could not be synced (\(error)); restart after checking the "
                    + "disk")
            throw NeedleError(error)
        }
        paths.removeIndex(replaced)
    }
}
