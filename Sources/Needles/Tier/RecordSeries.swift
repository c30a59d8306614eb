import Bytes
package import Model

/// Reads the records of many keys for a peer, with one download for neighbors in the object store.
///
/// A run is the range of the base that the last download has loaded.
package struct RecordSeries {
    /// The size of the longest run.
    private static let runBytes: UInt64 = 1 << 20
    /// The widest gap between two records that a run bridges.
    private static let bridgedBytes: UInt64 = 64 << 10
    /// The number of downloads after which the peer should get the records that were read so far.
    private static let downloadLimit = 16

    private let volume: Volume
    private var run: (data: DataFile, start: UInt64, bytes: ByteBuffer)?
    private var downloads = 0

    package init(in volume: Volume) { self.volume = volume }

    /// Whether further reads could take so long that the peer times out.
    package var isSlow: Bool { downloads >= Self.downloadLimit }

    /// Returns the record of a key, like `Volume.storedRecord`; blocks.
    ///
    /// `following` are the keys that will be asked for next, whose records may be downloaded with
    /// this one.
    package mutating func record(_ key: NeedleKey, before following: ArraySlice<NeedleKey>)
        throws(NeedleError) -> StoredRecord.Lookup
    {
        guard var record = try volume.unverifiedRecord(key) else { return .absent }
        if record.data.isInObjects(record.entry), record.length <= Self.runBytes {
            if bytes(of: record) == nil { try load(from: record, following) }
            record.loaded = bytes(of: record)
        }
        return try volume.verified(record, of: key)
    }

    /// Returns a record's bytes, if the current run contains them.
    private func bytes(of record: StoredRecord) -> ByteBuffer? {
        guard let run, run.data === record.data, run.start <= record.entry.offset else {
            return nil
        }
        return run.bytes.getSlice(
            at: Int(record.entry.offset - run.start), length: Int(record.length))
    }

    /// Downloads a new run with the record `first`, and with as many of the following ones as lie
    /// near it.
    private mutating func load(from first: StoredRecord, _ following: ArraySlice<NeedleKey>)
        throws(NeedleError)
    {
        let start = first.entry.offset
        var end = start + first.length
        // Concurrent uploads arrive slightly out of order, so a key may lie before its predecessor.
        var lowest = start
        for key in following {
            guard let next = try volume.unverifiedRecord(key), first.data.isInObjects(next.entry)
            else { continue }
            let low = min(lowest, next.entry.offset)
            let high = max(end, next.entry.offset + next.length)
            guard high - low <= min(Self.runBytes, end - lowest + next.length + Self.bridgedBytes)
            else { break }
            lowest = low
            end = high
        }
        downloads += 1
        run = (
            first.data, lowest,
            try readBuffer(first.data.file, at: lowest, count: Int(end - lowest))
        )
    }
}
