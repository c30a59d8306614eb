import Locks
import Log
import Platform

/// An append that the disk has failed, and whose remains must go before the volume takes changes again.
///
/// After a failed sync, Linux keeps the unwritten pages in its cache and calls them clean, so a
/// second sync would succeed without writing them. The volume therefore never reopens or syncs its
/// way out of the fault. It cuts the remains off, and continues from the last durable record. A
/// failed sync at a file switch or an opening is retried in the same way; see ``OwedSyncs``.
struct FailedAppend: Sendable {
    /// The longest pause between two attempts, in seconds.
    ///
    /// It exceeds the default repair delay, so that the leader moves a replica whose file keeps failing.
    private static let longestPause = 2048
    /// The unit in which a file system writes.
    private static let blockBytes: UInt64 = 4096

    /// The offset at which the append began, which is the end of the last published record.
    let offset: UInt64
    /// Whether the volume still refuses changes because of it.
    private(set) var isPending = true
    /// Whether the append may have left bytes after ``offset``.
    let hasRemains: Bool
    private var pause = 1
    private var secondsLeft = 1
    private var isQueued = false

    /// Notes a failure; the pause doubles if no append has succeeded since the `earlier` one.
    init(at offset: UInt64, after earlier: FailedAppend?, hasRemains: Bool = true) {
        self.offset = offset
        self.hasRemains = hasRemains || (earlier?.isPending == true && earlier?.hasRemains == true)
        guard let earlier, earlier.offset == offset else { return }
        pause = min(2 * earlier.pause, Self.longestPause)
        secondsLeft = pause
    }

    /// Makes a volume refuse changes until the append at `offset` has been undone.
    static func record(
        at offset: UInt64, in volume: Volume, _ cause: String, hasRemains: Bool = true
    ) {
        let reason = volume.state.withLock {
            $0.refuseChanges(untilUndoneAt: offset, cause, hasRemains: hasRemains)
        }
        guard let reason else { return }
        volume.environment.logger.error("volume \(volume.id) is now read only: \(reason)")
        volume.environment.onChange()
    }

    /// Counts a second in which the volume's disk has taken writes, and queues an attempt if one is due.
    ///
    /// Returns whether the volume needs further calls.
    @discardableResult
    static func tick(_ volume: Volume) -> Bool {
        let (isPending, isDue) = volume.state.withLock { state in
            guard var failed = state.failedAppend, failed.isPending else { return (false, false) }
            defer { state.failedAppend = failed }
            guard !failed.isQueued else { return (true, false) }
            failed.secondsLeft -= 1
            failed.isQueued = failed.secondsLeft == 0
            return (true, failed.isQueued)
        }
        if isDue { volume.enqueue(.exclusive { undo(in: volume) }) }
        return isPending
    }

    /// Durably removes everything after `end`; only the commit thread may call this.
    ///
    /// The failed write has included the block in which the file then ends, and may have damaged
    /// it on the disk. `rewritesLastBlock` repairs that, which is safe only on a disk that works.
    static func cut(_ data: DataFile, to end: UInt64, rewritesLastBlock: Bool) throws(Failure) {
        data.preallocation.forget()
        let file = data.localFile
        let length = data.thin?.localOffset(end) ?? end
        let start = length / blockBytes * blockBytes
        do throws(DiskError) {
            try data.file.truncate(to: end)
            if rewritesLastBlock, start < length {
                let bytes = try file.bytes(at: start, count: Int(length - start))
                try unsafe file.write(bytes.span.bytes, at: start)
            }
        } catch {
            throw Failure(error: error, isInSync: false)
        }
        do throws(DiskError) {
            // Without a sync, a power failure could mix the truncated bytes into the next batch.
            try data.file.sync()
        } catch {
            throw Failure(error: error, isInSync: true)
        }
    }

    /// Why a ``cut(_:to:rewritesLastBlock:)`` has failed.
    struct Failure: Error {
        let error: DiskError
        let isInSync: Bool
    }

    private static func undo(in volume: Volume) {
        let (data, end, failed) = volume.state.withLock { state in
            let isOwn = !state.isClosed && state.successor == nil
            return (state.generation.data, state.end, isOwn ? state.failedAppend : nil)
        }
        guard let failed, failed.isPending, !volume.committer.isClosed else { return }
        // On a full copy-on-write file system, even the rewrite needs space.
        volume.environment.space.makeRoom(for: 0)
        do throws(NeedleError) {
            try OwedSyncs.settle(in: volume)
        } catch {
            return record(at: end, in: volume, "fsync failed (\(error))", hasRemains: false)
        }
        do throws(Failure) {
            if failed.hasRemains { try cut(data, to: end, rewritesLastBlock: true) }
        } catch {
            return volume.noteFailure(error, ofAppendAt: end)
        }
        do throws(NeedleError) {
            try volume.rewriteLostReplicaFile()
        } catch {
            return record(at: end, in: volume, "writing failed (\(error))", hasRemains: false)
        }
        let isLifted = volume.state.withLock { state in
            guard state.failedAppend?.isPending == true else { return false }
            assert(state.end == end, "a faulted volume publishes nothing")
            state.failedAppend?.isPending = false
            state.restrictions[.fault] = nil
            return true
        }
        guard isLifted else { return }
        volume.environment.logger.notice("volume \(volume.id) takes changes again")
        volume.environment.onChange()
    }
}

extension Volume {
    /// Stops changes after a failed write or sync of the append at `offset`.
    func noteFailure(_ failure: FailedAppend.Failure, ofAppendAt offset: UInt64) {
        // In the other modes, a failed sync may have dropped changes that were acknowledged.
        guard !failure.isInSync || environment.sync == .always else {
            return noteLostSync(failure.error)
        }
        let call = failure.isInSync ? "fsync" : "writing"
        FailedAppend.record(at: offset, in: self, "\(call) failed (\(failure.error))")
    }
}

extension Volume.State {
    /// Refuses changes until a ``FailedAppend`` is undone, and returns the reason if that is new.
    @discardableResult
    mutating func refuseChanges(untilUndoneAt offset: UInt64, _ cause: String, hasRemains: Bool)
        -> String?
    {
        guard !restrictions.isFaulted || failedAppend?.isPending == true else { return nil }
        let reason = "\(cause); it takes changes again when the disk does"
        failedAppend = FailedAppend(at: offset, after: failedAppend, hasRemains: hasRemains)
        defer { restrictions[.fault] = .init(reason: reason) }
        return restrictions.isFaulted ? nil : reason
    }
}
