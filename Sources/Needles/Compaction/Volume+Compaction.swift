internal import Bytes
internal import Model
internal import Platform
internal import Synchronization

extension Volume {
    /// Bytes that may be left to copy when the switch stops writes.
    static let switchBytes: UInt64 = 256 << 10
    /// Rounds of catching up before the switch, if writes come faster than they are copied.
    static let catchUpRounds = 8

    /// Copies the live needles aside.
    ///
    /// Blocks, at the store's pace; reads, writes and deletes go on.
    ///
    /// Nothing changes for readers until ``commitCompaction()``. Space for the copy is reserved
    /// first.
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
            // on a full disk the index that is about to be replaced must not take the last bytes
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

    /// Gives a compaction up.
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
        // after the switch there is no copy any more
        try? environment.disk.remove(paths.compaction)
        state.withLock { $0.isCompacting = false }
    }

    /// Copies the live needles of the index, and `withUnindexed` those that are only in memory too.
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
                // what was written meanwhile follows when catching up
                if !entry.isDeleted, entry.offset < from, unindexed[key] == nil {
                    try copier.copyLive(key, entry, now: now)
                }
            }
            // LMDB's pages carry no checksums: a damaged branch could hide needles from the walk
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
        // what is left for the switch is small: everything slow happens before it
        try progress.copier.flush()
        if digest != nil { try progress.copier.catchUpSummaries() }
        try progress.copier.builder.flush(nil)
        let copied = progress.copier.end
        try disk { () throws(DiskError) in
            // the reservation may have been larger than what was needed
            try target.data.file.truncate(to: copied)
            try target.data.file.sync()
        }
        return try exclusively { () throws(NeedleError) in
            let began = ContinuousClock.now
            try self.switchOver(progress)
            return UInt64((ContinuousClock.now - began) / .nanoseconds(1))
        }
    }

    /// The switch, with no write under way: last records, sync, index, rename, directory.
    ///
    /// The rename is the commit point: before it the old file and index stand, after it the new
    /// ones.
    private func switchOver(_ progress: CompactionProgress) throws(NeedleError) {
        let target = progress.target
        // what is written at the stop describes the file that is there
        if queue.withLock({ $0.isClosed }) { throw .closed(id) }
        let end = state.withLock { $0.end }
        try catchUp(progress, to: end)
        try disk { () throws(DiskError) in try target.data.file.sync() }
        var counts = progress.copier.builder.counts
        counts.maxKey = max(counts.maxKey, state.withLock { $0.counts.maxKey })
        counts.lastAppend = max(counts.lastAppend, state.withLock { $0.counts.lastAppend })
        // what a gap held is no better known without its bytes
        counts.damagedBytes = state.withLock { $0.counts.damagedBytes }
        counts.wasRebuiltOverGap = isIncomplete
        // nor which records were written behind it, once they are in the order of their keys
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
        // From the rename on, what is appended to the old file is lost. Should the rename not
        // become durable, the old file and its index must still be there at the next start, and
        // nothing acknowledged in between.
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
