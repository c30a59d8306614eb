internal import Bytes
internal import Log
internal import Model
internal import Platform
internal import Synchronization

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

    /// Has a maintenance thread make a checkpoint; the caller has set `checkpointQueued`.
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

    /// Brings the index up to date with everything visible, durably.
    ///
    /// Blocks.
    ///
    /// Order: data file synced, then entries and watermark in one transaction, then the recent
    /// needles are forgotten (`docs/design/storage.md`, write path).
    public func checkpoint() throws(NeedleError) {
        let result = maintenance.withLock { _ in
            Result { () throws(NeedleError) in try checkpointLocked() }
        }
        try result.get()
    }

    /// ``checkpoint()`` for a caller that holds `maintenance`.
    func checkpointLocked() throws(NeedleError) {
        let (snapshot, sealed) = state.withLock { state in
            // an earlier attempt that failed left its needles sealed
            let sealed = state.unindexed
            state.sealed = sealed
            state.recent = state.recent.successor
            state.savedDamage = state.damagedFiles.mapValues(\.offset)
            defer { state.isDirty = false }
            return (state, sealed)
        }
        let generation = snapshot.generation
        // unless every batch is synced, one that another thread began may not have returned yet
        if snapshot.isDirty || environment.sync != .always { try sync(generation.data) }
        var mark = try Checkpoint(
            of: generation.data, watermark: snapshot.end, lastRecord: snapshot.lastRecord,
            counts: snapshot.counts)
        mark.isDamaged = snapshot.isDamaged
        mark.isComplete = snapshot.preparation?.hasForeignIndex != true
        let sorted = sealed.ascending
        func commit() throws(NeedleError) {
            try generation.index.commit(
                sorted, mark, volumeDigest: snapshot.tally?.complete, damaged: snapshot.savedDamage)
        }
        if let monitor { try monitor.measureLong(commit) } else { try commit() }
        state.withLock { state in
            guard state.generation === generation else { return }
            state.sealed = nil
            state.largestIndexedKey = max(state.largestIndexedKey, sorted.last?.key ?? 0)
            state.watermark = mark.watermark
        }
    }

    /// Cuts off the zeros behind the last record, whoever left them: the runway, or a crash.
    ///
    /// On the commit thread. Zeros that stay do no harm, so a failure is only told.
    func giveBackRunway() {
        let (data, end, mayCut) = state.withLock { state in
            // what lies in a volume of the original is left as it is until it is changed
            let isForeign = state.preparation.map { !$0.staleFiles.isEmpty } ?? false
            let isFaulty = state.restrictions.isFaulted
            return (state.generation.data, state.end, !isForeign && !isFaulty && !state.isClosed)
        }
        guard mayCut else { return }
        do throws(NeedleError) {
            let length = try disk { () throws(DiskError) in try data.file.length() }
            guard length > end, try data.isZero(from: end, to: length) else { return }
            data.runway.forget()
            try disk { () throws(DiskError) in try data.file.truncate(to: end) }
            state.withLock { $0.preparation = nil }
        } catch {
            environment.logger.warning(
                "volume \(id): cannot truncate preallocated space: \(error)")
        }
    }

    /// Syncs what was written without a sync; after a failure the volume is read-only.
    func syncIfDirty() throws(NeedleError) {
        let (data, isDirty) = state.withLock { state in
            defer { state.isDirty = false }
            return (state.generation.data, state.isDirty)
        }
        if isDirty { try sync(data) }
    }

    func sync(_ data: DataFile) throws(NeedleError) {
        do throws(DiskError) {
            try data.file.sync()
        } catch {
            becomeReadOnly("fsync failed (\(error)); restart after checking the disk")
            throw NeedleError(error)
        }
    }

    /// CRC-32C over header and footer of a record, 0 when there is no record.
    ///
    /// Tells at the next start whether the data file is still the one that was indexed.
    static func fingerprint(_ data: DataFile, record offset: UInt64) throws(NeedleError) -> UInt32 {
        guard offset > 0 else { return 0 }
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

    /// Answers what waits, brings the index up to date, and takes nothing more.
    ///
    /// Blocks.
    public func close() {
        finish()
        release()
    }

    /// Answers what waits, brings the index up to date, and takes no changes any more; reads go on.
    ///
    /// Blocks.
    func finish() {
        queue.withLock { $0.isClosed = true }
        let finished: Result<Void, NeedleError> = Result { () throws(NeedleError) in
            try exclusively { () throws(NeedleError) in
                try self.syncIfDirty()
                self.giveBackRunway()
            }
            if state.withLock({ $0.needsCheckpoint }) { try checkpoint() }
        }
        if case .failure(let error) = finished {
            environment.logger.error(
                "volume \(id): shutdown cleanup failed, the next start completes it: \(error)"
            )
        }
    }

    /// Lets go of the index.
    ///
    /// Blocks.
    func release() {
        // a repair under way ends first; none begins afterwards
        maintenance.withLock { _ in
            let generation = state.withLock { state in
                state.isClosed = true
                return state.generation
            }
            generation.index.close()
        }
    }
}
