package import Bytes
package import Model
import Locks

/// The records of a volume in the order of its data file, overwritten and deleted ones included.
///
/// A log keeps to the data file that the volume had when the log was made. Its methods block.
package struct VolumeLog {
    package enum Content {
        case file(NeedleKey)
        case delete(NeedleKey)
        case mark(HistoryMark)
        /// A write whose data is damaged.
        case damagedFile(NeedleKey)
        /// Damage that may hide changes of any key.
        case gap
    }

    package struct Step {
        package let content: Content
        package let offset: UInt64
        /// The append time in Unix nanoseconds, or 0 for a gap.
        package let time: UInt64
        fileprivate var record: ScannedRecord?
    }

    /// The number of the data file, which changes with each compaction while the volume is open.
    package let file: UInt64
    /// The append time of the newest record.
    package let lastAppend: UInt64
    /// The time since which no compaction has dropped a record, as far as that shows without marks.
    package let completeSince: UInt64
    private let data: DataFile
    private var cursor: RecordCursor

    /// Begins at an earlier ``next`` offset, or with 0 at the first record.
    package init(_ volume: Volume, from offset: UInt64 = 0) {
        let (generation, end, lastAppend) = volume.state.withLock {
            ($0.generation, $0.end, $0.counts.lastAppend)
        }
        file = generation.number
        data = generation.data
        self.lastAppend = lastAppend
        completeSince = data.superBlock.revision == 0 ? 0 : max(volume.openedAt, lastAppend)
        let start = min(max(offset & ~7, data.superBlock.firstRecord), end)
        cursor = RecordCursor(data, from: start, to: end, of: volume)
    }

    /// The offset of the next step, or `nil` at the end.
    package var next: UInt64? { cursor.isAtEnd ? nil : cursor.position }

    package mutating func read() throws(NeedleError) -> Step? {
        switch try cursor.next() {
        case nil: return nil
        case .record(let record) where record.doubt != nil:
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
            let frame = damage.record?.verifiedFrame
            return Step(
                content: frame.map { .damagedFile($0.header.id) } ?? .gap,
                offset: damage.range.lowerBound, time: frame?.appendedAt ?? 0)
        }
    }

    /// Returns the data of the last step's file, if that is still in memory.
    package func data(of step: Step) -> ByteBuffer? {
        guard let record = step.record, let bytes = cursor.bytes(of: record) else { return nil }
        return bytes.getSlice(
            at: bytes.readerIndex + RecordHeader.length + 4, length: Int(record.dataLength))
    }

    /// Reads the file of an earlier step, or returns `nil` if no intact one of at most `limit` bytes is there.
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
