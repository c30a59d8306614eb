package import Model
package import Platform
import Locks

/// What a volume reports about the age and expiry of its files.
extension Volume {
    /// How long ``mayHaveExpiredFiles()`` spends on an unfinished census.
    private static let censusPatience = Duration.seconds(2)

    /// The Unix second of the volume's first file, and its largest size before a compaction.
    ///
    /// Each is 0 if there is none. A compaction keeps both, unless it leaves no file.
    package var history: (firstWrite: UInt64, formerSize: UInt64) {
        state.withLock { ($0.counts.ages.firstWrite, $0.counts.ages.formerSize) }
    }

    /// Returns the deletes as a server reports them.
    package func recentDeletes(by trust: ClockTrust) -> DeleteLog {
        datedDeletes(by: trust).within(DeleteLog.reportedSeconds, of: trust.time.seconds).reported
    }

    /// Returns the deletes, each with the latest time that it may have had.
    ///
    /// A delete that is dated in the future counts from now on, or a clock that was once ahead
    /// would hold back vacuums until that date.
    func datedDeletes(by trust: ClockTrust?) -> DeleteLog {
        let latest = wallSeconds + UInt64(ClockTrust.tolerance)
        let log = state.withLock { state in
            if state.deleteLog.groups.contains(where: { $0.second > latest }) {
                state.deleteLog = state.deleteLog.redated { min($0, latest) }
                state.hasUnsavedChange = true
            }
            // Only a wrong clock has set such a cutoff, which says nothing about a lack of room.
            if state.deleteLog.finalThrough > latest {
                state.deleteLog.finalThrough = 0
                state.hasUnsavedChange = true
            }
            return state.deleteLog
        }
        return trust.map { log.redated($0.latestDate) } ?? log
    }

    /// The volume's TTL, or none if only its superblock tells of one, where a bit may have flipped.
    package var confirmedTTL: TimeToLive {
        state.withLock { $0.counts.isTTLConfirmed ? $0.generation.data.superBlock.ttl : .none }
    }

    /// The number of overwritten and deleted records, which does not change with time.
    package var supersededRecords: UInt64 { state.withLock { $0.counts.deletes } }

    /// Returns the Unix second from which ``info`` counts further files as expired.
    package func nextExpiry(after time: TrustedTime) -> UInt64? {
        state.withLock { $0.counts.ages.expiring }.nextChange(after: time)
    }

    /// Returns whether a compaction may find expired files, even if ``info`` counts none yet.
    ///
    /// Blocks.
    package func mayHaveExpiredFiles() -> Bool {
        try? AgeCensus(volume: self).run(until: .now + Self.censusPatience)
        let ages = state.withLock { $0.counts.ages }
        return ages.firstUncountedKey != nil
            || ages.expiring.mayHaveExpired(at: environment.trustedTime)
    }

    /// The key at which the ``AgeCensus`` continues, or `nil` if every file is counted.
    var firstUncountedKey: UInt64? { state.withLock { $0.counts.ages.firstUncountedKey } }

    /// Returns the number and size of the records that a compaction would drop.
    func garbage(in state: borrowing State) -> (records: UInt64, bytes: UInt64) {
        let records = state.counts.deletes
        let bytes = state.counts.deletedBytes
        guard !state.counts.ages.expiring.isEmpty else { return (records, bytes) }
        let expired = state.counts.ages.expiring.expired(at: environment.trustedTime)
        // The upper bounds matter only if a damaged record could not be removed from the table.
        let size = state.end - min(state.generation.data.superBlock.firstRecord, state.end)
        return (
            max(records, min(records + expired.files, state.counts.files)),
            max(bytes, min(bytes + expired.bytes, size))
        )
    }
}

extension ClockTrust {
    /// Returns the latest time that a delete which the clock has dated `second` may have had.
    func latestDate(of second: UInt64) -> UInt64 {
        // A jump that is not trusted yet may turn out to be a correction too.
        time.latest(second) + UInt64(jump)
    }
}
