public import Bytes

extension HTTPRequest {
    /// Returns the trimmed first value of the header `name`, which must be lower case.
    @inlinable @inline(__always)
    public func header(_ name: StaticString) -> String? {
        mayHave(name) ? findText(name) : nil
    }

    /// Returns all values of the lower-case header `name`, joined with commas (RFC 9110, 5.3).
    public func list(_ name: StaticString) -> String? {
        guard mayHave(name) else { return nil }
        let bytes = head.readableBytesUInt8Span
        var lines = HeaderLines(layout.headersRange)
        var all: String?
        while let line = lines.next(bytes) {
            guard matches(bytes, line.name, name) else { continue }
            let value = text(bytes, line.value)
            all = all.map { "\($0), \(value)" } ?? value
        }
        return all
    }

    /// Calls `body` with the first value of the lower-case header `name`, without allocating.
    @inlinable @inline(__always)
    public func withHeader<R, E: Error>(
        _ name: StaticString, _ body: (Span<UInt8>?) throws(E) -> R
    ) throws(E) -> R {
        guard mayHave(name), let range = find(name) else { return try body(nil) }
        let bytes = head.readableBytesUInt8Span
        return try body(bytes.extracting(range))
    }

    /// Returns whether the header `name`, which must be lower case, is present.
    @inlinable @inline(__always)
    public func hasHeader(_ name: StaticString) -> Bool { mayHave(name) && find(name) != nil }

    /// Returns whether any header name begins with the lower-case `prefix`, without allocating.
    public func hasHeader(prefix: StaticString) -> Bool {
        // In bounds: a prefix has at least one byte.
        guard unsafe layout.initials & Self.initialBit(prefix.utf8Start[0]) != 0 else {
            return false
        }
        let bytes = head.readableBytesUInt8Span
        var lines = HeaderLines(layout.headersRange)
        while let line = lines.next(bytes) {
            guard line.name.count >= prefix.utf8CodeUnitCount else { continue }
            let isEqual = prefix.withUTF8Buffer { wanted in
                for index in wanted.indices {
                    guard unsafe bytes[line.name.lowerBound + index] | 0x20 == wanted[index] | 0x20
                    else { return false }
                }
                return true
            }
            if isEqual { return true }
        }
        return false
    }

    /// Every header in order of arrival, names as sent.
    public var headers: [(name: String, value: String)] {
        let bytes = head.readableBytesUInt8Span
        var lines = HeaderLines(layout.headersRange)
        var all: [(name: String, value: String)] = []
        while let line = lines.next(bytes) {
            // A file name must survive being relayed, even if it is not UTF-8.
            let value =
                matches(bytes, line.name, "content-disposition")
                ? HeaderCharset.guess(line.value.map { bytes[$0] }) : text(bytes, line.value)
            all.append((text(bytes, line.name), value))
        }
        return all
    }

    /// Calls `body` with the name and the value of every header, without allocating.
    package func forEachHeader(_ body: (Span<UInt8>, Span<UInt8>) -> Void) {
        let bytes = head.readableBytesUInt8Span
        var lines = HeaderLines(layout.headersRange)
        while let line = lines.next(bytes) {
            body(bytes.extracting(line.name), bytes.extracting(line.value))
        }
    }

    /// Returns the first value of the HTTP cookie `name` (case-sensitive), without its quotes.
    public func cookie(_ name: String) -> String? {
        guard mayHave("cookie") else { return nil }
        let bytes = head.readableBytesUInt8Span
        var lines = HeaderLines(layout.headersRange)
        while let line = lines.next(bytes) {
            guard matches(bytes, line.name, "cookie") else { continue }
            for pair in text(bytes, line.value).utf8.split(separator: 0x3b) {
                let parts = pair.split(
                    separator: 0x3d, maxSplits: 1, omittingEmptySubsequences: false)
                guard parts.count == 2,
                    parts[0].drop(while: { $0 == blank }).elementsEqual(name.utf8)
                else { continue }
                var value = parts[1]
                while value.last == blank { value.removeLast() }
                if value.count >= 2, value.first == 0x22, value.last == 0x22 {
                    value = value.dropFirst().dropLast()
                }
                return String(decoding: value, as: UTF8.self)
            }
        }
        return nil
    }

    // MARK: - Looking a name up

    /// Returns the byte range of a header's first value.
    @usableFromInline
    func find(_ name: StaticString) -> Range<Int>? {
        let bytes = head.readableBytesUInt8Span
        return findHeader(name, bytes, layout.headersRange)
    }

    @usableFromInline
    func findText(_ name: StaticString) -> String? {
        find(name).map { text(head.readableBytesUInt8Span, $0) }
    }

    /// Returns `false` if the header is certainly absent, by testing `names`, a Bloom filter of the
    /// request's header names.
    ///
    /// After inlining, the filter bit of a literal name is a constant, so an absent header costs
    /// one bit test.
    @inlinable @inline(__always)
    func mayHave(_ name: StaticString) -> Bool { names & Self.nameBit(name) != 0 }

    /// Hashes the length and first letter of a header name to one filter bit.
    ///
    /// The hash keeps frequently looked-up headers from colliding with commonly sent ones.
    @inlinable @inline(__always)
    static func nameBit(length: Int, first: UInt8) -> UInt64 {
        1 &<< UInt64(truncatingIfNeeded: (length &* 27 &+ Int(first | 0x20)) & 63)
    }

    /// Returns the bit in `layout.initials` for the first letter of a header name, ignoring case.
    static func initialBit(_ first: UInt8) -> UInt32 { 1 &<< UInt32(first & 31) }

    /// Returns the bit in the `names` filter for a header name.
    @inlinable @inline(__always)
    static func nameBit(_ name: StaticString) -> UInt64 {
        guard name.hasPointerRepresentation, name.utf8CodeUnitCount > 0 else { return .max }
        // In bounds: the literal has at least one byte.
        return unsafe nameBit(length: name.utf8CodeUnitCount, first: name.utf8Start[0])
    }
}

/// Returns the range of the trimmed first value of a header within the header `lines`.
///
/// `name` must be lower case. Lines end in LF or CRLF.
package func findHeader(
    _ name: StaticString, _ bytes: borrowing Span<UInt8>, _ lines: Range<Int>
) -> Range<Int>? {
    var start = lines.lowerBound
    while start < lines.upperBound {
        let end = bytes.position(of: lineFeed, in: start..<lines.upperBound)
        let colon = start + name.utf8CodeUnitCount
        if colon < end, bytes[colon] == 0x3a, matches(bytes, start..<colon, name) {
            return trimmed(bytes, colon + 1..<(bytes[end - 1] == carriageReturn ? end - 1 : end))
        }
        start = end + 1
    }
    return nil
}

/// Walks over header lines that the parser has accepted.
struct HeaderLines {
    private var index: Int
    private let end: Int

    init(_ range: Range<Int>) {
        index = range.lowerBound
        end = range.upperBound
    }

    /// Returns the ranges of the next header's name and trimmed value.
    mutating func next(
        _ bytes: borrowing Span<UInt8>
    ) -> (name: Range<Int>, value: Range<Int>)? {
        guard index < end else { return nil }
        let start = index
        let colon = bytes.position(of: 0x3a, in: start..<end)
        let stop = bytes.position(of: carriageReturn, in: colon..<end)
        guard colon < stop else { return nil }
        index = stop + 2
        return (start..<colon, trimmed(bytes, colon + 1..<stop))
    }
}
