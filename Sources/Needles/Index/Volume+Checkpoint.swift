import Glibc
import Bytes
import Log
import Model
import Platform
import Locks

extension Volume {
    /// Queues a checkpoint when enough has been written since the last.
    func checkpointIfDue() {
        let due = state.withLock { state in
            guard !state.checkpointQueued,
                state.recent.count >= Volume.checkpointEntries
                    || state.end - state.watermark >= Volume.checkpointBytes
            else { return false }
            state.checkpointQueued = true
            return true
        }
        if due { queueCheckpoint() }
    }

    /// Submits a checkpoint to a maintenance thread; the caller has set `checkpointQueued`.
    func queueCheckpoint() {
        environment.maintainers.submit {
            do throws(NeedleError) {
                try self.checkpoint()
            } catch {
                self.environment.logger.error(
                    "volume \(self.id): index checkpoint failed, will retry: \(error)"
                )
            }
            self.state.withLock { $0.checkpointQueued = false }
        }
    }

    /// Durably writes all committed changes to the index.
    ///
    /// Blocks. Syncs the data file, commits the entries and the watermark in one transaction, and
    /// only then drops the entries from memory (`docs/internals/storage.md`, write path).
    package func checkpoint() throws(NeedleError) {
        let result = maintenance.withLock { _ in
            Result { () throws(NeedleError) in try checkpointLocked() }
        }
        try result.get()
    }

    /// ``checkpoint()`` for a caller that holds `maintenance`.
    func checkpointLocked() throws(NeedleError) {
        // After a move, the unindexed entries and a shared index belong to the successor.
        guard successor == nil else { return }
        try requireNoLostSync()
        let (snapshot, flushing) = state.withLock { state in
            // Move the entries to write into `flushing`, including any left by a failed checkpoint.
            // New writes go to a fresh map meanwhile.
            let flushing = state.unindexed
            state.flushing = flushing
            state.recent = state.recent.successor
            state.savedDamage = state.damageToSave
            state.hasUnsavedChange = false
            return (state, flushing)
        }
        let generation = snapshot.generation
        if snapshot.isDirty || environment.sync != .always {
            try sync(generation, through: snapshot.end)
        }
        assert(
            state.withLock { !$0.isDirty || $0.end > snapshot.end },
            "the data below the watermark is synced")
        var checkpoint = try Checkpoint(
            of: generation.data, watermark: snapshot.end, lastRecord: snapshot.lastRecord,
            counts: snapshot.counts, deleteLog: snapshot.deleteLog)
        checkpoint.isDamaged = snapshot.isDamaged
        checkpoint.isComplete = snapshot.preparation?.hasForeignIndex != true
        let sorted = flushing.ascending
        func commit() throws(NeedleError) {
            try generation.index.commit(
                sorted, checkpoint, volumeDigest: snapshot.tally?.complete,
                damaged: snapshot.savedDamage, blockRows: Array(snapshot.unsavedBlockRows.values))
        }
        if let monitor { try monitor.measureLong(commit) } else { try commit() }
        state.withLock { state in
            guard state.generation === generation else { return }
            assert(checkpoint.watermark >= state.watermark, "the watermark never falls")
            assert(checkpoint.watermark <= state.end, "the watermark lies within the data")
            state.flushing = nil
            for (key, row) in snapshot.unsavedBlockRows where state.unsavedBlockRows[key] == row {
                state.unsavedBlockRows[key] = nil
            }
            state.largestIndexedKey = max(state.largestIndexedKey, sorted.last?.key ?? 0)
            state.watermark = checkpoint.watermark
        }
    }

    /// Truncates the zeros that preallocation or a crash left after the last record.
    ///
    /// Runs on the commit thread. The zeros are harmless, so a failure is only logged.
    func trimPreallocation() {
        let (data, end, mayCut) = state.withLock { state in
            // Do not modify a volume taken over from SeaweedFS until its first write or delete.
            let isForeign = state.preparation.map { !$0.staleFiles.isEmpty } ?? false
            let isFaulty = state.restrictions.isFaulted
            return (state.generation.data, state.end, !isForeign && !isFaulty && !state.isClosed)
        }
        guard mayCut else { return }
        do throws(NeedleError) {
            let length = try disk { () throws(DiskError) in try data.file.length() }
            guard length > end, try data.isZero(from: end, to: length) else { return }
            data.preallocation.forget()
            try disk { () throws(DiskError) in try data.file.truncate(to: end) }
            state.withLock { $0.preparation = nil }
        } catch {
            environment.logger.warning(
                "volume \(id): cannot truncate preallocated space: \(error)")
        }
    }

    /// Syncs any unsynced writes; a failure makes the volume read-only.
    func syncIfDirty() throws(NeedleError) {
        let (generation, end, isDirty) = state.withLock { ($0.generation, $0.end, $0.isDirty) }
        if isDirty { try sync(generation, through: end) }
    }

    /// Syncs the data file, and then marks the volume clean unless it has grown beyond `end`.
    ///
    /// Marking it clean any earlier would let another thread skip its own sync before the data is
    /// durable.
    private func sync(_ generation: Generation, through end: UInt64) throws(NeedleError) {
        defer {
            state.withLock {
                if $0.generation.number == generation.number, $0.end == end { $0.isDirty = false }
            }
        }
        try sync(generation.data)
        noteSynced(generation.data, through: end)
    }

    /// Tells a later recovery that damage below `end` cannot be a torn write.
    func noteSynced(_ data: DataFile, through end: UInt64) {
        guard let ranges = environment.syncedRanges,
            let start = state.withLock({ $0.generation.data === data ? $0.wholeFrom : nil })
        else { return }
        ranges.note(min(start, end)..<end, of: data, at: paths)
    }

    func sync(_ data: DataFile) throws(NeedleError) {
        try requireNoLostSync()
        var lostEpoch: DiskError?
        do throws(DiskError) { try syncReplicaFile() } catch { lostEpoch = error }
        do throws(DiskError) {
            try data.file.sync()
        } catch {
            noteLostSync(error)
            throw NeedleError(error)
        }
        guard let lostEpoch else { return }
        // No record is lost, and memory has the replica file, so writing that again lifts the fault.
        FailedAppend.record(
            at: state.withLock { $0.end }, in: self, "writing failed (\(lostEpoch))")
        throw NeedleError(lostEpoch)
    }

    /// Stops changes and checkpoints after a failed sync that may have included published records.
    func noteLostSync(_ error: DiskError) {
        state.withLock { $0.hasLostSync = true }
        becomeReadOnly("fsync failed (\(error)); restart after checking the disk")
    }

    private func requireNoLostSync() throws(NeedleError) {
        guard state.withLock({ $0.hasLostSync }) else { return }
        throw .readOnly(id, reason: "an earlier fsync failed; restart after checking the disk")
    }

    /// Returns the CRC-32C of a record's header and footer, or 0 if there is no record.
    ///
    /// A checkpoint stores this for the last record, so that startup can detect a replaced data
    /// file.
    static func fingerprint(_ data: DataFile, record offset: UInt64) throws(NeedleError) -> UInt32 {
        guard offset > 0, offset >= data.baseSize else { return 0 }
        let head = try readBuffer(data.file, at: offset, count: RecordHeader.length)
        guard let header = RecordHeader(head, at: 0), header.isPlausible || header.size == 0 else {
            return 0
        }
        let footer = try readBuffer(
            data.file, at: offset + UInt64(RecordHeader.length) + UInt64(header.size),
            count: Record.footerLength(data.version))
        let crc = CRC32C.checksum(head.readableBytesSpan)
        return CRC32C.checksum(footer.readableBytesSpan, continuing: crc)
    }

    /// Completes queued writes, checkpoints the index and closes the volume.
    ///
    /// Blocks.
    package func close() {
        finish()
        release()
    }

    /// Completes queued writes, checkpoints and refuses further changes; reads continue.
    ///
    /// Blocks.
    func finish() {
        committer.close()
        // A compaction now gives up, and must remove its files before another store owns the directory.
        while runningCompactions.load(ordering: .sequentiallyConsistent) > 0 { usleep(1000) }
        discardCompaction()
        let finished: Result<Void, NeedleError> = Result { () throws(NeedleError) in
            try exclusively { () throws(NeedleError) in
                try self.syncIfDirty()
                self.trimPreallocation()
            }
            if state.withLock({ $0.needsCheckpoint }) { try checkpoint() }
        }
        if case .failure(let error) = finished {
            environment.logger.error(
                "volume \(id): shutdown cleanup failed, the next start completes it: \(error)"
            )
        }
    }

    /// Marks the volume closed and closes its index.
    ///
    /// Blocks.
    func release() {
        // Taking the lock waits for a running index rebuild, and `isClosed` prevents a new one.
        maintenance.withLock { _ in
            let generation = state.withLock { state in
                state.isClosed = true
                return state.generation
            }
            if successor == nil { generation.index.close() }
            // The next opening must be able to drop cached pages; see ``UnwrittenPages``.
            generation.data.mapping.load()?.detach()
        }
    }
}
