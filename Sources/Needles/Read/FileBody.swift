public import Bytes
internal import Platform

/// A range of an open data file; keeps the file open, also after compaction replaced it.
///
/// What is read through it is verified.
public struct FileBody: Sendable {
    private let body: VerifiedBody
    /// Where the body begins in the file.
    public let offset: UInt64
    /// Bytes in the body.
    public let length: UInt64

    init(_ body: VerifiedBody) {
        self.body = body
        offset = body.range.lowerBound
        length = UInt64(body.range.count)
    }

    /// The open file as the system knows it, and who keeps it open, for sending parts of it without a
    /// copy; `nil` when there is none.
    ///
    /// Bytes that are taken from it directly are not verified.
    public var source: (descriptor: CInt, owner: AnyObject)? {
        body.file.systemDescriptor.map { ($0, body.file) }
    }

    /// Whether memory holds part of the body; `false` also when nobody knows.
    public func isCached(at start: UInt64, count: Int) -> Bool {
        body.file.isCached(at: offset + start, length: UInt64(count))
    }

    /// Whether part of the body may be sent from ``source`` now: it was verified a moment ago and has stayed
    /// in memory.
    package func isVerified(at start: UInt64, count: Int) -> Bool {
        count == 0 || body.isFresh(part(start, count))
    }

    /// Brings part of the body into memory and verifies it.
    ///
    /// Blocks.
    package func verify(at start: UInt64, count: Int) throws(NeedleError) {
        try body.verify(part(start, count))
    }

    /// Reads part of the body; `start` counts from its begin.
    ///
    /// Fewer bytes at its end. Blocks.
    public func read(at start: UInt64, count: Int) throws(NeedleError) -> ByteBuffer {
        var buffer = ByteBuffer()
        guard start < length, count > 0 else { return buffer }
        _ = try body.read(part(start, count), into: &buffer, mayBlock: true)
        return buffer
    }

    /// Reads `count` bytes behind what `buffer` has, if memory holds all of them.
    ///
    /// `false`, and nothing read, when that would wait for the disk or runs past the end.
    public func readCached(
        into buffer: inout ByteBuffer, at start: UInt64, count: Int
    ) throws(NeedleError) -> Bool {
        guard count > 0, start <= length, UInt64(count) <= length - start else { return false }
        if buffer.readableBytes == 0 {
            return try body.read(part(start, count), into: &buffer, mayBlock: false)
        }
        var piece = ByteBuffer()
        guard try body.read(part(start, count), into: &piece, mayBlock: false) else { return false }
        buffer.writeImmutableBuffer(piece)
        return true
    }

    private func part(_ start: UInt64, _ count: Int) -> Range<UInt64> {
        let start = min(start, length)
        return start..<start + min(UInt64(count), length - start)
    }
}
