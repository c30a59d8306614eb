/// One entry of the legacy index, SeaweedFS's `.idx` file.
///
/// The file is a log of entries of 16 or 17 bytes; see "index rows" in `docs/internals/format.md`.
package struct IndexRow: Sendable, Equatable {
    package var key: NeedleKey
    /// Where the record begins in the data file; 0 for a delete without a record.
    package var offset: UInt64
    /// The size field of the record; below 0 for a delete.
    package var size: Int32

    package var isDelete: Bool { offset == 0 || size < 0 }

    package init(key: NeedleKey, offset: UInt64, size: Int32) {
        self.key = key
        self.offset = offset
        self.size = size
    }

    /// Decodes an entry of `width` bytes at `start`, or returns `nil` if `bytes` is too short.
    package init?(_ bytes: RawSpan, at start: Int, width: Int) {
        guard start >= 0, bytes.byteCount - start >= width, width >= 16 else { return nil }
        key = unsafe bytes.unsafeLoadUnaligned(fromByteOffset: start, as: UInt64.self).bigEndian
        let low = unsafe bytes.unsafeLoadUnaligned(fromByteOffset: start + 8, as: UInt32.self)
        let high = unsafe bytes.unsafeLoadUnaligned(fromByteOffset: start + 12, as: UInt8.self)
        offset = ((width == 17 ? UInt64(high) << 32 : 0) | UInt64(low.bigEndian)) << 3
        size =
            unsafe bytes.unsafeLoadUnaligned(fromByteOffset: start + width - 4, as: Int32.self)
            .bigEndian
    }
}
