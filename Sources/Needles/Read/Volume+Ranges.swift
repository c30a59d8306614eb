package import Bytes
package import Model
import Platform

/// The positions of a needle's fields in the buffer that holds its record.
///
/// Covers only the common case: a non-empty needle that has no TTL or custom headers and is not a
/// chunk manifest.
package struct NeedleRanges: Sendable, Equatable {
    /// The data as stored, its checksum verified.
    package let data: Range<Int>
    /// The stored file name; empty for none.
    package let name: Range<Int>
    /// The stored content type; empty for none.
    package let mime: Range<Int>
    /// The modification time in Unix seconds; 0 for none.
    package let lastModified: UInt64
    /// CRC-32C of the stored data: the ETag.
    package let checksum: UInt32
    /// Whether the data is gzip.
    package let isCompressed: Bool
}

extension Volume {
    /// Reads a small, cached needle into `buffer` without waiting for the disk.
    ///
    /// The buffer is overwritten. The record starts after `headroom` free bytes, so that a response
    /// head can be prepended (``ByteBuffer/prependBuffer(_:)``) without copying the data.
    ///
    /// Returns `nil` if this fast path does not apply for any reason. The caller then falls back to
    /// ``readCached(_:cookie:includeDeleted:extent:)``.
    ///
    /// `isOnItsWay` is set if the record was not cached, in which case the kernel has started to
    /// read it.
    package func readRanges(
        _ key: NeedleKey, cookie: UInt32, into buffer: inout ByteBuffer, headroom: Int,
        isOnItsWay: inout Bool
    ) -> NeedleRanges? {
        guard let (generation, entry) = try? locate(key, mayBlock: false, onlyCurrent: true),
            !entry.isDeleted,
            entry.size > 4,
            entry.size <= UInt32(Volume.largeBodyBytes), generation.data.version > 1
        else { return nil }
        let count = Int(generation.data.length(size: entry.size))
        buffer.clear(minimumCapacity: headroom + count)
        buffer.moveWriterIndex(to: headroom)
        buffer.moveReaderIndex(forwardBy: headroom)
        let isRead = try? readAppendingCached(
            &buffer, generation.data.file, at: entry.offset, count: count)
        isOnItsWay = isRead == false && !generation.data.isInBase(entry)
        guard isRead == true, let header = RecordHeader(buffer, at: headroom), header.id == key,
            header.cookie == cookie, header.size == entry.size,
            let ranges = NeedleRanges(buffer, size: Int(entry.size))
        else { return nil }
        let data = generation.data
        switch MetaCRCFault.check(
            record: buffer, size: entry.size, indexed: entry.check, dataLength: ranges.data.count,
            version: data.version)
        {
        case .confirmed: return ranges
        case .broken, .changed: return nil
        case .unknown:
            guard isSummaryInMemory(key) else { return nil }
            let summary = { [buffer] in
                (try? data.decode(buffer, key, entry)).map { data.summary(of: $0) }
            }
            return matchesIndex(key, entry, in: data, summary()) ? ranges : nil
        }
    }
}

extension NeedleRanges {
    /// Finds the parts of the record that `buffer` begins with, and verifies its data.
    ///
    /// Parses like `RecordFields`, but returns `nil` for a needle that this type does not cover.
    fileprivate init?(_ buffer: ByteBuffer, size: Int) {
        let start = buffer.readerIndex + RecordHeader.length + 4
        let end = start - 4 + size
        guard let length = buffer.getInteger(at: start - 4, as: UInt32.self), length > 0,
            Int(length) < end - start, let stored = buffer.getInteger(at: end, as: UInt32.self),
            let bits = buffer.getInteger(at: start + Int(length), as: UInt8.self)
        else { return nil }
        let flags = Record.Flags(rawValue: bits)
        guard flags.isDisjoint(with: [.ttl, .pairs, .chunkManifest]),
            size != Int(Record.emptyFileSize) || flags != .compressed
        else { return nil }
        data = start..<start + Int(length)
        var place = data.upperBound + 1
        func text(_ flag: Record.Flags) -> Range<Int>? {
            guard flags.contains(flag) else { return place..<place }
            guard place < end, let count = buffer.getInteger(at: place, as: UInt8.self),
                place + 1 + Int(count) <= end
            else { return nil }
            defer { place += 1 + Int(count) }
            return place + 1..<place + 1 + Int(count)
        }
        guard let name = text(.name), let mime = text(.mime) else { return nil }
        self.name = name
        self.mime = mime
        if flags.contains(.lastModified) {
            guard place + 5 <= end, let high = buffer.getInteger(at: place, as: UInt8.self),
                let low = buffer.getInteger(at: place + 1, as: UInt32.self)
            else { return nil }
            lastModified = UInt64(high) << 32 | UInt64(low)
        } else {
            lastModified = 0
        }
        isCompressed = flags.contains(.compressed)
        checksum = CRC32C.checksum(
            buffer.readableBytesSpan.extracting(
                RecordHeader.length + 4..<RecordHeader.length + 4 + Int(length)))
        guard Record.isRight(stored: stored, for: checksum) else { return nil }
    }
}
