internal import Model
internal import Synchronization

/// Follows what is appended to a volume.
public struct VolumeTail: Sendable {
    /// Records in one batch.
    static let recordsPerBatch = 1024
    /// Bytes that are read for one batch, except for a larger record.
    static let bytesPerBatch: UInt64 = 64 << 20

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
        let start = known ?? data.superBlock.firstRecord
        var scanner = RecordScanner(data, from: start, to: end)
        var records: [Range<UInt64>] = []
        var isLast = false
        while !isLast, records.count < VolumeTail.recordsPerBatch,
            scanner.position - start < VolumeTail.bytesPerBatch
        {
            switch try scanner.next() {
            case .end: isLast = true
            case .record(let record):
                guard record.appendedAt > since else { continue }
                records.append(record.offset..<record.end)
                newest = max(newest, record.appendedAt)
            case .damage(let reason):
                try volume.passDamage(&scanner, reason, since: since, in: generation)
            }
        }
        place = (snapshot.revision, scanner.position)
        if isLast { since = newest }
        return Batch(data: snapshot, records: records, isLast: isLast)
    }
}
