import HTTPServer

/// The encodings that a client's `Accept-Encoding` header allows (RFC 9110, section 12.5.3).
struct AcceptedCodings: Sendable, Equatable {
    /// Whether gzip is acceptable and weighted at least as high as `identity`.
    var acceptsGzip = false
    /// Whether the client accepts uncompressed data (`identity`).
    ///
    /// A client that rejects both gzip and `identity` gets uncompressed data anyway.
    var acceptsIdentity = true

    /// Creates the default for a request without the header.
    init() {}

    init(_ request: HTTPRequest) {
        self.init((request.list("accept-encoding") ?? "").utf8.span)
    }

    /// Parses a header value such as `gzip;q=0.5, identity`.
    init(_ list: Span<UInt8>) {
        var gzip: Int?
        var plain: Int?
        var others: Int?
        var start = 0
        while start < list.count {
            var end = start
            while end < list.count, list[end] != 0x2c { end += 1 }
            let item = list.extracting(start..<end)
            start = end + 1
            var nameEnd = 0
            while nameEnd < item.count, item[nameEnd] != 0x3b { nameEnd += 1 }
            let name = trimmed(item, 0..<nameEnd)
            let weight = AcceptedCodings.weight(item.extracting(nameEnd..<item.count))
            if ContentCoding.isGzip(item.extracting(name)) {
                gzip = max(gzip ?? 0, weight)
            } else if matches(item, name, "identity") {
                plain = weight
            } else if matches(item, name, "*") {
                others = weight
            }
        }
        acceptsIdentity = (plain ?? others ?? 1) > 0
        // A wildcard alone selects `identity`, which every client can read.
        let quality = gzip ?? (acceptsIdentity ? 0 : others ?? 0)
        acceptsGzip = quality > 0 && (!acceptsIdentity || quality >= (plain ?? 0))
    }

    /// Parses a weight such as `;q=0.5` into thousandths; a missing or invalid weight is 1000.
    private static func weight(_ parameter: Span<UInt8>) -> Int {
        var text: [UInt8] = []
        for i in parameter.indices where parameter[i] != 0x20 && parameter[i] != 0x09 {
            text.append(parameter[i] | 0x20)
        }
        guard text.starts(with: ";q=0".utf8) else { return 1000 }
        var weight = 0
        var unit = 100
        for digit in text.dropFirst(5).prefix(3) where (0x30...0x39).contains(digit) {
            weight += Int(digit - 0x30) * unit
            unit /= 10
        }
        return weight
    }
}
