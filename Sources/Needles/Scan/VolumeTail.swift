internal import Model
internal import Synchronization

/// Follows what is appended to a volume.
public struct VolumeTail: Sendable {
    /// Some records, oldest first.
    public struct Batch: Sendable {
        /// Where they lie.
        public let data: DataSnapshot
        /// Their places in it, padding included.
        public let records: [Range<UInt64>]
        /// Whether nothing follows for now.
        public let isLast: Bool
    }

    private let volume: Volume
    /// Everything up to this time was handed out, or is not wanted, unix nanoseconds.
    private var since: UInt64
    /// The newest time that was seen.
    private var newest: UInt64
    /// How far the data file was read, and its compaction revision.
    private var place: (revision: UInt16, offset: UInt64)?

    /// Everything that was, or will be, appended after `since`, in unix nanoseconds.
    public init(_ volume: Volume, since: UInt64) {
        self.volume = volume
        self.since = since
        newest = since
    }

    /// The next records.
    ///
    /// Blocks. The first time that there are any, the data file is read from the record appended at `since`
    /// on; from its begin when that is not found quickly, and after a compaction, which mixes old and new.
    /// Damage that may hide a wanted change is an error.
    public mutating func next() throws(NeedleError) -> Batch {
        let (generation, end, latest, isClosed) = volume.state.withLock {
            ($0.generation, $0.end, $0.counts.lastAppend, $0.isClosed)
        }
        if isClosed { throw .closed(volume.id) }
        let data = generation.data
        let snapshot = DataSnapshot(data, length: end)
        guard latest > newest || place?.offset ?? end < end else {
            return Batch(data: snapshot, records: [], isLast: true)
        }
        var known = place.flatMap { $0.revision == snapshot.revision ? $0.offset : nil }
        // a compaction may have put what is newer in front of that record
        if place == nil, snapshot.revision == 0 {
            known = try volume.end(ofRecordAppendedAt: since, in: generation, upTo: end)
        }
        var cursor = RecordCursor(data, from: known, to: end, of: volume)
        let records = try cursor.batch { (step) throws(NeedleError) -> Range<UInt64>? in
            switch step {
            case .record(let record):
                guard record.appendedAt > since else { return nil }
                newest = max(newest, record.appendedAt)
                return record.offset..<record.end
            case .damage(let damage):
                guard try mayHideChange(damage, in: generation) else { return nil }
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

    /// Whether a wanted change may be lost in damage: the follower would keep an older version or a deleted file.
    private func mayHideChange(
        _ damage: RecordCursor.Damage, in generation: Volume.Generation
    ) throws(NeedleError) -> Bool {
        if case .sealed(let frame) = damage.kind {
            guard let entry = try volume.locateRepairing(frame.header.id)?.1 else { return false }
            return !entry.isDeleted && entry.offset == damage.range.lowerBound
                && frame.appendedAt > since
        }
        guard case .unknown(let next?) = damage.kind, next.appendedAt <= since else { return true }
        // times rise, except among the files that a compaction copied
        guard generation.data.superBlock.revision > 0 else { return false }
        var hasFile = false
        try generation.index.forEach { (_, entry) throws(NeedleError) in
            if let entry, !entry.isDeleted, damage.range.contains(entry.offset) { hasFile = true }
        }
        return hasFile
    }
}
