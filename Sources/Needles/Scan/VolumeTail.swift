import Model
import Locks

/// Follows the records appended to a volume, like `tail -f`.
package struct VolumeTail: Sendable {
    /// A batch of records in data file order.
    package struct Batch: Sendable {
        /// The data file that contains the records.
        package let data: DataSnapshot
        /// The byte ranges of the records, including padding.
        package let records: [Range<UInt64>]
        /// Whether the batch reaches the current end of the volume.
        package let isLast: Bool
    }

    private let volume: Volume
    /// Records appended at or before this time, in Unix nanoseconds, are skipped.
    private var since: UInt64
    /// The latest append time seen.
    private var newest: UInt64
    /// How far the data file was read, and its compaction revision.
    private var place: (revision: UInt16, offset: UInt64)?

    /// Starts to follow the records appended after `since`, in Unix nanoseconds.
    package init(_ volume: Volume, since: UInt64) {
        self.volume = volume
        self.since = since
        newest = since
    }

    /// Returns the next batch of records.
    ///
    /// Blocks. The first call scans from the record appended at `since`, and later calls resume
    /// where the previous one stopped. The scan starts at the beginning of the data file if the
    /// record at `since` is not found quickly, or if a compaction has reordered the records.
    ///
    /// - Throws: If damage may hide a change after `since`.
    package mutating func next() throws(NeedleError) -> Batch {
        let (generation, end, latest, isClosed) = volume.state.withLock {
            ($0.generation, $0.end, $0.counts.lastAppend, $0.isClosed)
        }
        if isClosed { throw .closed(volume.id) }
        let data = generation.data
        let snapshot = DataSnapshot(data, length: end)
        let isBeforeEnd = place.map { $0.offset < end } ?? false
        guard latest > newest || isBeforeEnd else {
            return Batch(data: snapshot, records: [], isLast: true)
        }
        var known = place.flatMap { $0.revision == snapshot.revision ? $0.offset : nil }
        // In a compacted file, newer records may precede the one appended at `since`.
        if place == nil, snapshot.revision == 0 {
            known = try volume.end(ofRecordAppendedAt: since, in: generation, upTo: end)
        }
        var cursor = RecordCursor(
            data, from: known ?? data.firstRecord(after: since), to: end, of: volume)
        var following: ScannedRecord?
        let records = try cursor.batch { (step) throws(NeedleError) -> Range<UInt64>? in
            switch step {
            case .record(let record):
                guard record.appendedAt > since, try !isOverridden(record, in: data) else {
                    return nil
                }
                newest = max(newest, record.appendedAt)
                return record.offset..<record.end
            case .damage(let damage):
                if damage.record?.verifiedFrame == nil,
                    (following?.offset ?? 0) < damage.range.upperBound
                {
                    following = try firstRecord(of: data, in: damage.range.upperBound..<end)
                }
                guard try mayHideChange(damage, before: following, in: generation) else {
                    return nil
                }
                throw damage.error(
                    in: volume.id,
                    advice:
                        "a change may be lost there: use another replica, or copy the whole volume")
            }
        }
        place = (snapshot.revision, cursor.position)
        if cursor.isAtEnd { since = newest }
        return Batch(data: snapshot, records: records, isLast: cursor.isAtEnd)
    }

    /// Returns whether a record of a base was replaced by a file in the tail.
    ///
    /// The base has the times of another server, so the replacement may look older and be skipped.
    private func isOverridden(_ record: ScannedRecord, in data: DataFile) throws(NeedleError)
        -> Bool
    {
        guard record.offset < data.baseSize,
            let (generation, entry) = try volume.locateRepairing(record.header.id)
        else { return false }
        return generation.data === data && !data.isInBase(entry)
    }

    private func firstRecord(of data: DataFile, in range: Range<UInt64>) throws(NeedleError)
        -> ScannedRecord?
    {
        var cursor = RecordCursor(data, from: range.lowerBound, to: range.upperBound, of: volume)
        while let step = try cursor.next() {
            if case .record(let record) = step { return record }
        }
        return nil
    }

    /// Returns whether `damage` may hide a change after `since`, which the caller would then miss.
    ///
    /// `next` is the first intact record after damage that has no reliable time of its own.
    private func mayHideChange(
        _ damage: DamagedRange, before next: ScannedRecord?, in generation: Volume.Generation
    ) throws(NeedleError) -> Bool {
        if let record = damage.confirmedRecord, !record.isDelete {
            guard let entry = try volume.locateRepairing(record.header.id)?.1, !entry.isDeleted,
                entry.offset == record.offset
            else { return false }
            if let frame = record.verifiedFrame { return frame.appendedAt > since }
        }
        guard let next, next.appendedAt <= since else { return true }
        // The next record is not newer than `since`, so neither is the damaged one, unless a
        // compaction has reordered the records. After a compaction, any live file in the damaged
        // range may be newer than `since`.
        guard generation.data.superBlock.revision > 0 else { return false }
        var hasFile = false
        try generation.index.forEach { (_, entry) throws(NeedleError) in
            if let entry, !entry.isDeleted, damage.range.contains(entry.offset) { hasFile = true }
        }
        return hasFile
    }
}
