import HTTPServer

/// Part of a file: `length` bytes from `start`.
struct ByteRange: Sendable, Hashable {
    var start: UInt64
    /// The number of bytes; at least 1 for a range from a `Range` header.
    var length: UInt64

    /// Formats the range for `Content-Range`, such as `0-4/11`.
    func text(of size: UInt64) -> String { "\(start)-\(start + max(length, 1) - 1)/\(size)" }
}

/// A `Range` header, resolved against the size of a file.
enum RangeHeader: Sendable, Equatable {
    /// The whole file is sent.
    ///
    /// This applies if the header is empty or has an unknown unit, and also if it asks for more
    /// than ``maxRanges`` ranges or for more bytes than the file has.
    case whole
    case single(ByteRange)
    /// Several ranges, in request order.
    case several([ByteRange])
    /// Every range starts past the end of the file: 416.
    case unsatisfiable
    /// The header is malformed: 416.
    case invalid

    /// The maximum number of ranges; a request for more gets the whole file.
    static let maxRanges = 128

    /// Parses a header value such as `bytes=0-4,6-,-5`.
    ///
    /// Ranges past the end are dropped. Ranges that add up to more than the file yield the whole
    /// file, to prevent amplification attacks.
    static func parse(_ header: Span<UInt8>, size: UInt64) -> RangeHeader {
        guard header.count > 6, matches(header, 0..<6, "bytes=") else { return .whole }
        var ranges: [ByteRange] = []
        var isBehind = false
        var sum: UInt64 = 0
        var start = 6
        while start <= header.count {
            var end = start
            while end < header.count, header[end] != 0x2c { end += 1 }
            let item = header.extracting(trimmed(header, start..<end))
            start = end + 1
            guard item.count > 0 else { continue }
            switch parseItem(item, size: size) {
            case .invalid: return .invalid
            case .behind: isBehind = true
            case .range(let range):
                let (total, overflow) = sum.addingReportingOverflow(range.length)
                guard !overflow, ranges.count < maxRanges else { return .whole }
                sum = total
                ranges.append(range)
            }
        }
        guard let first = ranges.first else { return isBehind ? .unsatisfiable : .whole }
        // A suffix range of an empty file has length 0, and selects the whole file.
        guard first.length > 0, sum <= size else { return .whole }
        return ranges.count == 1 ? .single(first) : .several(ranges)
    }

    private enum Item {
        case range(ByteRange)
        case behind
        case invalid
    }

    private static func parseItem(_ item: Span<UInt8>, size: UInt64) -> Item {
        var dash = 0
        while dash < item.count, item[dash] != 0x2d { dash += 1 }
        guard dash < item.count else { return .invalid }
        let from = item.extracting(trimmed(item, 0..<dash))
        let to = item.extracting(trimmed(item, dash + 1..<item.count))
        guard from.count > 0 else {
            guard let suffix = decimal(to) else { return .invalid }
            guard suffix > 0 else { return .behind }
            let length = min(suffix, size)
            return .range(ByteRange(start: size - length, length: length))
        }
        guard let first = decimal(from) else { return .invalid }
        if to.count > 0 {
            guard let last = decimal(to), last >= first else { return .invalid }
            guard first < size else { return .behind }
            return .range(ByteRange(start: first, length: min(last, size - 1) - first + 1))
        }
        return first < size ? .range(ByteRange(start: first, length: size - first)) : .behind
    }

    /// Parses a decimal number, saturating on overflow (RFC 9110, section 14.1.2).
    private static func decimal(_ text: Span<UInt8>) -> UInt64? {
        guard text.count > 0 else { return nil }
        var value: UInt64 = 0
        for i in text.indices {
            guard text[i] >= 0x30, text[i] <= 0x39 else { return nil }
            let (product, high) = value.multipliedReportingOverflow(by: 10)
            let (sum, carry) = product.addingReportingOverflow(UInt64(text[i] - 0x30))
            value = high || carry || value == .max ? .max : sum
        }
        return value
    }
}
