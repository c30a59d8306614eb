import Bytes
import Model
import Platform
import Locks

/// The block checksums of a large needle, for verifying a part without reading all the data.
///
/// Parts are given as ranges relative to the start of the data.
final class VerifiedBody: Sendable {
    /// The largest fields with which a ``remoteRecord`` is kept.
    private static let keptFieldBytes = 512

    let file: any DiskFile
    /// Where the data lies in the file.
    let range: Range<UInt64>
    private let watch: WriteWatch
    private let volume: VolumeID
    private let id: NeedleKey
    private let record: UInt64
    let checksums: BlockChecksums
    /// Whether the checksums come from reading the data, and not from the index.
    let wasReadWhole: Bool
    /// The metadata of a record in the object store, which saves later reads two requests.
    let remoteRecord: LargeRecord?
    /// Each block's last verification time (``WriteWatch/beginVerifying()``), or 0 if invalidated.
    private let times: Mutex<[UInt64]>
    private let hasFailed = Atomic(false)

    /// Creates a body whose checksums must not be trusted until ``compare(_:)`` has succeeded.
    init(
        _ record: LargeRecord, in data: DataFile, _ checksums: BlockChecksums,
        verifiedAt times: [UInt64]? = nil
    ) {
        file = data.file
        watch = data.watch
        volume = data.volume
        range = record.range
        let size = record.header.size
        let isRemote = data.isInObjects(IndexEntry(offset: record.offset, size: size))
        remoteRecord =
            isRemote && Int(size) - record.range.count <= Self.keptFieldBytes ? record : nil
        id = record.header.id
        self.record = record.offset
        self.checksums = checksums
        wasReadWhole = times != nil
        self.times = Mutex(times ?? Array(repeating: 0, count: checksums.count))
    }

    /// Whether the first block was read so lately that the record is probably in the page cache.
    var wasVerifiedLately: Bool { WriteWatch.isRecent(times.withLock { $0[0] }) }

    /// Whether any part has failed verification, so that the next read verifies the whole needle.
    var isDamaged: Bool { hasFailed.load(ordering: .relaxed) }

    func distrust() { hasFailed.store(true, ordering: .relaxed) }

    /// Throws unless the data has the checksum that its record stores.
    func compare(_ stored: UInt32) throws(NeedleError) {
        let checksum = checksums.checksum
        guard Record.isRight(stored: stored, for: checksum) else {
            throw .damaged(
                volume, offset: record, expected: "checksum \(hex(stored)) of needle \(hex(id))",
                found: hex(checksum))
        }
    }

    /// Returns whether a part can be sent without verifying it again.
    ///
    /// The part must have been verified recently and still be in the page cache, and ``WriteWatch``
    /// must have detected no change since.
    func isFresh(_ part: Range<UInt64>) -> Bool {
        let blocks = BlockChecksums.blocks(of: part)
        let oldest = times.withLock { $0[blocks].min() ?? 0 }
        guard !isDamaged, watch.isFresh(oldest) else { return false }
        if file.isCached(at: range.lowerBound + part.lowerBound, length: UInt64(part.count)) {
            return true
        }
        // The pages were evicted. Another read may load them from disk without verification, so
        // invalidate the blocks' verification times.
        note(0, blocks)
        return false
    }

    /// Reads a part in pieces and verifies it, blocking on the disk.
    func verify(_ part: Range<UInt64>, avoidsReadAhead: Bool) throws(NeedleError) {
        var buffer = ByteBuffer()
        for start in stride(from: part.lowerBound, to: part.upperBound, by: DataFile.verifyPiece) {
            let end = min(start + UInt64(DataFile.verifyPiece), part.upperBound)
            if avoidsReadAhead { loadExactly(start..<end) }
            _ = try read(start..<end, into: &buffer, mayBlock: true)
        }
    }

    func loadExactly(_ part: Range<UInt64>) {
        let place = place(of: part)
        file.loadExactly(at: place.lowerBound, count: place.count)
    }

    /// Reads and verifies a part, replacing the contents of `buffer`.
    ///
    /// Returns `false` if `mayBlock` is false and the part is not cached.
    func read(
        _ part: Range<UInt64>, into buffer: inout ByteBuffer, mayBlock: Bool,
        through window: BaseWindow? = nil
    ) throws(NeedleError) -> Bool {
        let blocks = BlockChecksums.blocks(of: part)
        let place = place(of: part)
        let offset = place.lowerBound
        let count = place.count
        let start = place.lowerBound - range.lowerBound
        let time = watch.beginVerifying()
        buffer.clear()
        if let window {
            guard
                try window.read(offset..<offset + UInt64(count), into: &buffer, mayBlock: mayBlock)
            else { return false }
        } else if mayBlock {
            do throws(NeedleError) {
                try readAppending(&buffer, file, at: offset, count: count)
            } catch .io(let reason) {
                distrust()
                throw .damaged(
                    volume, offset: record, expected: "the data of needle \(hex(id))", found: reason
                )
            }
        } else if try !readAppendingCached(&buffer, file, at: offset, count: count) {
            return false
        }
        let prefixes = checksums.prefixes
        let crc = CRC32C.checksum(buffer.readableBytesSpan, continuing: prefixes[blocks.lowerBound])
        guard buffer.readableBytes == count, crc == prefixes[blocks.upperBound] else {
            distrust()
            buffer.clear()
            let found = "other bytes between offsets \(offset) and \(offset + UInt64(count))"
            throw .damaged(
                volume, offset: record, expected: "the data of needle \(hex(id))", found: found)
        }
        note(time, blocks)
        buffer.moveReaderIndex(forwardBy: Int(part.lowerBound - start))
        buffer.moveWriterIndex(to: buffer.readerIndex + part.count)
        return true
    }

    private func note(_ time: UInt64, _ blocks: Range<Int>) {
        times.withLock { for block in blocks { $0[block] = time } }
    }

    /// Returns where the blocks that hold a part lie in the file.
    func place(of part: Range<UInt64>) -> Range<UInt64> {
        let blocks = BlockChecksums.blocks(of: part)
        let start = range.lowerBound + UInt64(blocks.lowerBound * BlockChecksums.blockBytes)
        return
            start..<min(start + UInt64(blocks.count * BlockChecksums.blockBytes), range.upperBound)
    }

}
