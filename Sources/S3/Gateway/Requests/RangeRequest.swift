import BucketMessages

/// A header with one range of bytes; without `first`, it asks for the `last` so many.
struct RangeRequest {
    let first, last: UInt64?

    /// Returns `nil` for a malformed header, or one with several ranges.
    init?(_ text: String) {
        let parts = text.dropFirst(6).split(separator: "-", omittingEmptySubsequences: false)
        guard text.hasPrefix("bytes="), parts.count == 2,
            parts.allSatisfy({ $0.isEmpty || UInt64($0) != nil })
        else { return nil }
        first = UInt64(parts[0])
        last = UInt64(parts[1])
        guard first != nil || last != nil, (first ?? 0) <= (last ?? .max) else { return nil }
    }

    func resolve(in size: UInt64) throws -> Range<UInt64> {
        let start = first ?? size - min(size, last ?? 0)
        guard start < size else {
            var error = S3Error(.invalidRange, "the object has \(size) bytes")
            error.objectSize = size
            error.headers = [ObjectHeader("Content-Range", "bytes */\(size)")]
            throw error
        }
        return start..<(first == nil ? size : min(last ?? .max, size - 1) + 1)
    }
}
