package import Bytes
package import Model
import Locks

/// Reads the records of a volume in the order of its data file, including those of overwritten and
/// deleted files.
///
/// A log goes on reading the data file that the volume had when the log was created, even after a
/// compaction has replaced that file. Its methods block.
package struct VolumeLog {
    /// What one step of the log has found.
    package enum Content {
        case file(NeedleKey)
        case delete(NeedleKey)
        case mark(HistoryMark)
        /// A write whose data is damaged.
        case damagedFile(NeedleKey)
        /// Damage that may hide changes of any key.
        case gap
    }

    /// One record, or one damaged range.
    package struct Step {
        package let content: Content
        package let offset: UInt64
        /// The append time in Unix nanoseconds, or 0 for a gap.
        package let time: UInt64
        fileprivate var record: ScannedRecord?
    }

    /// Identifies the data file.
    ///
    /// Each compaction changes the number, which makes earlier offsets
    /// invalid. Numbers can be compared only while the volume stays open.
    package let file: UInt64
    /// The append time of the newest record.
    package let lastAppend: UInt64
    /// The time from which the log certainly has every record, even if it has no ``HistoryMark``.
    ///
    /// It is 0 if the volume was never compacted. Otherwise the time of the compaction is unknown,
    /// so it is the time of the volume's opening or of its newest record, whichever is later.
    package let completeSince: UInt64
    private let data: DataFile
    private var cursor: RecordCursor

    /// Creates a log that starts at the first record, or at an `offset` that ``next`` has returned.
    package init(_ volume: Volume, from offset: UInt64 = 0) {
        let (generation, end, lastAppend) = volume.state.withLock {
            ($0.generation, $0.end, $0.counts.lastAppend)
        }
        file = generation.number
        data = generation.data
        self.lastAppend = lastAppend
        completeSince = data.superBlock.revision == 0 ? 0 : max(volume.openedAt, lastAppend)
        // The offset can come from a request, so it is aligned and kept inside the file.
        let aligned = offset - offset % 8
        let start = min(max(aligned, data.superBlock.firstRecord), end)
        cursor = RecordCursor(data, from: start, to: end, of: volume)
    }

    /// The offset of the next step, or `nil` at the end.
    package var next: UInt64? { cursor.isAtEnd ? nil : cursor.position }

    /// Returns the next step, or `nil` at the end.
    package mutating func read() throws(NeedleError) -> Step? {
        switch try cursor.next() {
        case nil: return nil
        case .record(let record) where record.doubt != nil:
            // The key of this record may be wrong, so it could be a change of any file.
            return Step(content: .gap, offset: record.offset, time: 0)
        case .record(let record):
            let key = record.header.id
            var content = record.isDelete ? Content.delete(key) : .file(key)
            if key == HistoryMark.key {
                content = HistoryMark(rawValue: record.header.cookie).map { .mark($0) } ?? .gap
            }
            return Step(
                content: content, offset: record.offset, time: record.appendedAt, record: record)
        case .damage(let damage):
            // If only the data is damaged, the record's verified frame still tells its key and time.
            let frame = damage.record?.verifiedFrame
            return Step(
                content: frame.map { .damagedFile($0.header.id) } ?? .gap,
                offset: damage.range.lowerBound, time: frame?.appendedAt ?? 0)
        }
    }

    /// Returns the data of the file that ``read()`` has just returned, or `nil` if that data is not
    /// in the log's buffer.
    package func data(of step: Step) -> ByteBuffer? {
        guard let record = step.record, let bytes = cursor.bytes(of: record) else { return nil }
        // The data follows the header and its own length, which takes four bytes.
        let start = bytes.readerIndex + RecordHeader.length + 4
        return bytes.getSlice(at: start, length: Int(record.dataLength))
    }

    /// Reads the file at the offset of an earlier step.
    ///
    /// Returns `nil` if no file begins there, or if its record is damaged or larger than `limit` bytes.
    package func file(at offset: UInt64, limit: UInt64) throws(NeedleError) -> StoredNeedle? {
        guard offset < cursor.end, offset.isMultiple(of: 8),
            let header = try data.header(at: offset), (1...limit).contains(UInt64(header.size))
        else { return nil }
        do {
            return try data.read(
                header.id, IndexEntry(offset: offset, size: header.size), inMemory: true)
        } catch {
            guard case .damaged = error else { throw error }
            return nil
        }
    }
}
