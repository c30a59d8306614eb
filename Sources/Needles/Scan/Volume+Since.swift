import Model
import Locks

extension Volume {
    /// The maximum number of index entries sampled for a binary search by append time.
    static let sampledRecords = 16_384
    /// The maximum number of records scanned from the nearest sample.
    static let maximumScannedRecords = 65_536

    /// Returns the end offset of the record appended at `time`, or `nil` if a binary search fails.
    ///
    /// The search assumes that records are in time order. Compaction reorders them, so it can miss
    /// a record that exists. Blocks.
    func end(
        ofRecordAppendedAt time: UInt64, in generation: Generation, upTo end: UInt64
    ) throws(NeedleError) -> UInt64? {
        let data = generation.data
        guard data.version == 3, time > 0 else { return nil }
        let first = data.firstRecord(after: time)
        var places = Sample(limit: Volume.sampledRecords)
        try generation.index.forEach { (_, entry) throws(NeedleError) in
            if let entry, entry.offset >= first { places.add(entry) }
        }
        let found = places.sorted
        var reader = HeaderReader(data: data, length: end)
        var low = 0
        var high = found.count
        while low < high {
            let middle = (low + high) / 2
            let place = found[middle]
            let appended = try reader.appendTime(at: place.offset, size: place.size) ?? .max
            if appended <= time { low = middle + 1 } else { high = middle }
        }
        let start = low > 0 ? found[low - 1].offset : first
        var cursor = RecordCursor(data, from: start, to: end, of: self)
        for _ in 0..<Volume.maximumScannedRecords {
            guard case .record(let record) = try cursor.next() else { return nil }
            if record.appendedAt == time { return record.end }
            if record.appendedAt > time, record.offset > start { return nil }
        }
        return nil
    }

    /// Returns the byte range of the data file that another replica needs in order to catch up.
    ///
    /// `since` is the append time of the other replica's newest record. The range is empty if no
    /// local record is newer. Otherwise its start is found by a binary search or, if that fails, by
    /// a scan from the beginning of the file. Blocks. Throws if the range contains damage that
    /// cannot be attributed to a file.
    package func missing(
        since: UInt64
    ) throws(NeedleError) -> (data: DataSnapshot, range: Range<UInt64>) {
        let (generation, end, latest, isClosed) = state.withLock {
            ($0.generation, $0.end, $0.counts.lastAppend, $0.isClosed)
        }
        if isClosed { throw .closed(id) }
        let data = generation.data
        let snapshot = DataSnapshot(data, length: end)
        guard latest > since else { return (snapshot, end..<end) }
        let range = try min(start(after: since, in: generation, upTo: end), end)..<end
        var cursor = RecordCursor(data, from: range.lowerBound, to: end, of: self)
        while let step = try cursor.next() {
            guard case .damage(let damage) = step else { continue }
            // The other replica builds its index from these bytes. Damage is therefore acceptable
            // only in a record whose metadata CRC still confirms its key.
            if damage.record?.verifiedFrame != nil { continue }
            throw damage.error(in: id, advice: "use another replica, or compact the volume first")
        }
        return (snapshot, range)
    }

    private func start(
        after since: UInt64, in generation: Generation, upTo end: UInt64
    ) throws(NeedleError) -> UInt64 {
        let data = generation.data
        guard since > 0 else { return data.superBlock.firstRecord }
        if let start = try self.end(ofRecordAppendedAt: since, in: generation, upTo: end) {
            return start
        }
        var cursor = RecordCursor(data, from: data.firstRecord(after: since), to: end, of: self)
        var start: UInt64?
        // If no record was appended exactly at `since`, the range must cover the first newer
        // record. It also covers any damaged bytes just before that record, because they may hide
        // another newer one.
        var behind = cursor.position
        while let step = try cursor.next() {
            guard case .record(let record) = step else { continue }
            if record.appendedAt == since { return record.end }
            if record.appendedAt > since { start = start ?? behind }
            behind = record.end
        }
        return start ?? behind
    }
}

/// A bounded sample of index entries, spread evenly over the data file.
private struct Sample {
    private let limit: Int
    private var mask: UInt64 = 0
    private var entries: [IndexEntry] = []

    init(limit: Int) { self.limit = limit }

    /// The entries in ascending order of offset.
    var sorted: [IndexEntry] { entries.sorted { $0.offset < $1.offset } }

    private func isChosen(_ entry: IndexEntry) -> Bool {
        (entry.offset >> 3 &* 0x9e37_79b9_7f4a_7c15) >> 32 & mask == 0
    }

    mutating func add(_ entry: IndexEntry) {
        guard isChosen(entry) else { return }
        entries.append(entry)
        guard entries.count > limit else { return }
        mask = mask << 1 | 1
        entries = entries.filter(isChosen)
    }
}
