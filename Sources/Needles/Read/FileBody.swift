public import Bytes
import Model
import Platform

/// The data of a large needle, as a range of an open data file.
///
/// The value keeps the data file open, even after a compaction has replaced that file. The read
/// methods verify checksums.
public struct FileBody: Sendable {
    /// The number of bytes by which a file's content type is recognized.
    package static let frontBytes = 512
    /// The number of bytes at the end of a gzip stream that state its unpacked size.
    static let backBytes = 4

    /// `nil` after a read of ``ReadExtent/metadata``, which leaves only the unverified `front`.
    private let body: VerifiedBody?
    private var front: ByteBuffer?
    /// The last, unverified bytes of a tiered file whose content was not read.
    var back: ByteBuffer?
    /// Where the body begins in the file.
    public let offset: UInt64
    /// The length of the body in bytes.
    public let length: UInt64
    /// Called with a description when a part fails verification.
    private let onDamage: @Sendable (String) -> Void
    /// Lets reads continue after a rebase; `nil` unless the body lies in a base.
    var relocation: BodyRelocation?
    /// `nil` unless the body lies in the object store.
    var window: BaseWindow?
    /// Whether the caller wants only ranges, beyond which the disk should not read.
    var avoidsReadAhead = false

    init(_ body: VerifiedBody, onDamage: @escaping @Sendable (String) -> Void) {
        self.onDamage = onDamage
        self.body = body
        offset = body.range.lowerBound
        length = UInt64(body.range.count)
    }

    init(unread range: Range<UInt64>, front: ByteBuffer) {
        onDamage = { _ in }
        body = nil
        self.front = front
        offset = range.lowerBound
        length = UInt64(range.count)
    }

    var hasContent: Bool { body != nil }
    var wasReadWhole: Bool { body?.wasReadWhole == true }

    private static let unread = NeedleError.invalid("only the file's metadata has been read")

    /// The file descriptor for zero-copy sends and the object that keeps it open, if available.
    ///
    /// Bytes read directly from the descriptor are not verified.
    public var source: (descriptor: CInt, owner: AnyObject)? {
        guard let file = body?.file else { return nil }
        return file.systemDescriptor.map { ($0, file) }
    }

    /// Whether the body lies in the base of a thin replica, so that reads wait for other servers.
    package var isInBase: Bool { offset < ((body?.file as? ThinFile)?.base.encoding.baseSize ?? 0) }

    /// Keeps a body in the object store from downloading more than these parts in advance.
    package func expectReads(of parts: @autoclosure () -> [Range<UInt64>]) {
        window?.expect(parts().compactMap { body?.place(of: $0.clamped(to: 0..<length)) })
    }

    /// Returns whether a part of the body is known to be in the page cache.
    public func isCached(at start: UInt64, count: Int) -> Bool {
        body?.file.isCached(at: offset + start, length: UInt64(count)) == true
    }

    /// Returns whether a part was verified recently and is still in the page cache, so that it can
    /// be sent directly from ``source``.
    package func isVerified(at start: UInt64, count: Int) -> Bool {
        count == 0 || body?.isFresh(part(start, count)) == true
    }

    /// Brings part of the body into memory and verifies it.
    ///
    /// Blocks.
    package func verify(at start: UInt64, count: Int) throws(NeedleError) {
        guard let body else { throw Self.unread }
        do {
            try body.verify(part(start, count), avoidsReadAhead: avoidsReadAhead)
        } catch {
            throw reporting(error)
        }
    }

    /// Reads up to `count` bytes at offset `start` within the body.
    ///
    /// Blocks.
    public func read(at start: UInt64, count: Int) throws(NeedleError) -> ByteBuffer {
        var buffer = ByteBuffer()
        guard start < length, count > 0 else { return buffer }
        _ = try read(part(start, count), into: &buffer, mayBlock: true)
        return buffer
    }

    /// Appends `count` bytes to `buffer` if all of them are in the page cache.
    ///
    /// Returns `false` and appends nothing if the read would block or pass the end of the body.
    public func readCached(
        into buffer: inout ByteBuffer, at start: UInt64, count: Int
    ) throws(NeedleError) -> Bool {
        guard count > 0, start <= length, UInt64(count) <= length - start else { return false }
        if buffer.readableBytes == 0 {
            return try read(part(start, count), into: &buffer, mayBlock: false)
        }
        var piece = ByteBuffer()
        guard try read(part(start, count), into: &piece, mayBlock: false) else { return false }
        buffer.writeImmutableBuffer(piece)
        return true
    }

    private func read(
        _ part: Range<UInt64>, into buffer: inout ByteBuffer, mayBlock: Bool
    ) throws(NeedleError) -> Bool {
        if let moved = relocation?.body {
            return try moved.read(part, into: &buffer, mayBlock: mayBlock)
        }
        guard let body else {
            guard let bytes = front?.getSlice(at: Int(part.lowerBound), length: part.count) else {
                throw Self.unread
            }
            buffer = bytes
            return true
        }
        if avoidsReadAhead {
            // Even a read that does not wait would start the kernel's read-ahead.
            guard mayBlock || window != nil || isCached(at: part.lowerBound, count: part.count)
            else { return false }
            if mayBlock { body.loadExactly(part) }
        }
        do {
            return try body.read(part, into: &buffer, mayBlock: mayBlock, through: window)
        } catch {
            guard mayBlock, error.isBaseUnreachable, let moved = relocation?.find(self) else {
                throw reporting(error)
            }
            return try moved.read(part, into: &buffer, mayBlock: true)
        }
    }

    /// Returns whether the lengths and the checksums of all blocks are equal.
    func hasSameContent(as other: FileBody) -> Bool {
        hasContent && body?.checksums == other.body?.checksums
    }

    private func reporting(_ error: NeedleError) -> NeedleError {
        if case .damaged(_, _, _, let found) = error { onDamage(found) }
        return error
    }

    private func part(_ start: UInt64, _ count: Int) -> Range<UInt64> {
        let start = min(start, length)
        return start..<start + min(UInt64(count), length - start)
    }
}
