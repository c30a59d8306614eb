import Model
import Platform
import Locks

/// Decides which deletes of a volume a compaction keeps, so that they can still be undone.
struct YoungDeletes: Sendable {
    /// The Unix second after which deletes are kept.
    let cutoff: UInt64
    /// The bytes that the kept files and their tombstones take at most.
    let bytes: UInt64
    /// The offset before which the ``DeleteLog`` has only older deletes.
    ///
    /// Append times alone would not do, since a clock that was once ahead leaves them in the future.
    private let start: UInt64
    private let trust: ClockTrust?
    private let now: UInt64

    init(after cutoff: UInt64, in volume: Volume) {
        self.cutoff = cutoff
        trust = volume.environment.clock?.state
        now = volume.environment.now()
        let young = volume.datedDeletes(by: trust).after(cutoff)
        bytes = young.bytes
        start = young.groups.first?.offset ?? .max
    }

    /// Returns whether a record is from after the cutoff.
    func includes(_ record: ScannedRecord) -> Bool {
        // Damaged records, and formats before version 3, have no append times.
        guard record.appendedAt > 0, record.appendedAt <= now + Record.toleratedLead else {
            return record.offset >= start
        }
        let second = record.appendedAt / 1_000_000_000
        return (trust?.latestDate(of: second) ?? second) > cutoff
    }

    /// Copies the files whose tombstones are young and lie before `end`, each with its tombstone.
    ///
    /// `checkAbort` throws to end the copy.
    func copy(
        before end: UInt64, with copier: inout CompactionCopier,
        checkAbort: () throws(NeedleError) -> Void
    ) throws(NeedleError) {
        var position = max(start, copier.source.firstLocalRecord)
        try copier.source.skippingBadSectors { data throws(NeedleError) in
            var cursor = RecordCursor(data, from: position, to: end)
            while !cursor.isAtEnd {
                try checkAbort()
                if let step = try cursor.nextUnlessFile(), let record = step.indexed,
                    record.isDelete,
                    includes(record), try copier.copyLastVersion(before: record)
                {
                    if case .record = step {
                        try copier.copyAppended(record)
                    } else {
                        try copier.replaceDamaged(tombstone: record.header, at: now)
                    }
                }
                copier.pay(min(cursor.position - position, UInt64(PositionedBuffer.window)))
                position = cursor.position
            }
        }
    }
}
