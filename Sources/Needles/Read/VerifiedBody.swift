import Bytes
import Model
import Platform
import Locks

/// The block checksums of a large needle, for verifying a part without reading all the data.
///
/// They are computed while the record's checksum is first verified. Parts are given as ranges
/// relative to the start of the data.
final class VerifiedBody: Sendable {
    /// The block size in bytes.
    static let block: UInt64 = 32 << 10
    /// The largest ``frame`` that is kept.
    private static let frameBytes = 512

    let file: any DiskFile
    /// Where the data lies in the file.
    let range: Range<UInt64>
    private let watch: WriteWatch
    private let volume: VolumeID
    private let id: NeedleKey
    private let record: UInt64
    /// The running CRC-32C at the start of each block and at the end of the data.
    let prefixes: [UInt32]
    /// The bytes around the data of a record in the object store, which saves later reads two requests.
    let frame: (head: ByteBuffer, rest: ByteBuffer)?
    /// Each block's last verification time (``WriteWatch/beginVerifying()``), or 0 if invalidated.
    private let times: Mutex<[UInt64]>
    private let hasFailed = Atomic(false)

    /// Reads all of the needle's data and computes the block checksums.
    ///
    /// The checksums must not be trusted until ``compare(_:)`` has succeeded. `record` is the
    /// offset of the needle's record, for error messages.
    init(
        reading range: Range<UInt64>, of data: DataFile, through window: BaseWindow?, id: NeedleKey,
        record: UInt64, frame: (head: ByteBuffer, rest: ByteBuffer)
    ) throws(NeedleError) {
        var prefixes: [UInt32] = [0]
        var times: [UInt64] = []
        var crc: UInt32 = 0
        var buffer = ByteBuffer()
        let block = Int(VerifiedBody.block)
        for start in stride(from: range.lowerBound, to: range.upperBound, by: DataFile.verifyPiece)
        {
            let count = min(DataFile.verifyPiece, Int(range.upperBound - start))
            let time = data.watch.beginVerifying()
            buffer.clear()
            if let window {
                try window.read(start..<start + UInt64(count), into: &buffer)
            } else {
                try readAppending(&buffer, data.file, at: start, count: count)
            }
            guard buffer.readableBytes == count else {
                throw .damaged(
                    data.volume, offset: record, expected: "needle \(hex(id))",
                    found: "the end of the file")
            }
            for first in stride(from: 0, to: count, by: block) {
                crc = CRC32C.checksum(
                    buffer.readableBytesSpan.extracting(first..<min(first + block, count)),
                    continuing: crc)
                prefixes.append(crc)
                times.append(time)
            }
        }
        file = data.file
        watch = data.watch
        volume = data.volume
        self.range = range
        self.frame = window != nil && frame.rest.readableBytes <= Self.frameBytes ? frame : nil
        self.id = id
        self.record = record
        self.prefixes = prefixes
        self.times = Mutex(times)
    }

    var blocks: Int { prefixes.count - 1 }

    /// CRC-32C of all of the data.
    var checksum: UInt32 { prefixes[blocks] }

    /// Whether any part has failed verification, so that the next read verifies the whole needle.
    var isDamaged: Bool { hasFailed.load(ordering: .relaxed) }

    func distrust() { hasFailed.store(true, ordering: .relaxed) }

    /// Throws unless the data has the checksum that its record stores.
    func compare(_ stored: UInt32) throws(NeedleError) {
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
        let blocks = cover(part)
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
    func verify(_ part: Range<UInt64>) throws(NeedleError) {
        var buffer = ByteBuffer()
        for start in stride(from: part.lowerBound, to: part.upperBound, by: DataFile.verifyPiece) {
            let end = min(start + UInt64(DataFile.verifyPiece), part.upperBound)
            _ = try read(start..<end, into: &buffer, mayBlock: true)
        }
    }

    /// Reads and verifies a part, replacing the contents of `buffer`.
    ///
    /// Returns `false` if `mayBlock` is false and the part is not cached.
    func read(
        _ part: Range<UInt64>, into buffer: inout ByteBuffer, mayBlock: Bool,
        through window: BaseWindow? = nil
    ) throws(NeedleError) -> Bool {
        let blocks = cover(part)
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
        let blocks = cover(part)
        let start = range.lowerBound + UInt64(blocks.lowerBound) * VerifiedBody.block
        return start..<min(start + UInt64(blocks.count) * VerifiedBody.block, range.upperBound)
    }

    /// The blocks that hold a part.
    private func cover(_ part: Range<UInt64>) -> Range<Int> {
        let size = VerifiedBody.block
        return Int(part.lowerBound / size)..<Int((part.upperBound + size - 1) / size)
    }
}
