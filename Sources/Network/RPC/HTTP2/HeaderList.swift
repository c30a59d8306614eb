import CNGHTTP2
import Model

/// The fields of outgoing headers or trailers.
struct HeaderList {
    private var bytes: [UInt8] = []
    /// The offsets in `bytes` at which each field's name and value end.
    private var ends: [(name: Int, value: Int)] = []

    /// Adds a field, whose name must be lower case, as HTTP/2 requires.
    mutating func add(_ name: String, _ value: String) {
        bytes += name.utf8
        let end = bytes.count
        bytes += value.utf8
        ends.append((end, bytes.count))
    }

    /// Calls `body` with the fields as an nghttp2 array, which is valid only during the call.
    func withFields<R>(_ body: (UnsafePointer<nghttp2_nv>?, Int) -> R) -> R {
        unsafe bytes.withUnsafeBufferPointer { bytes in
            let base = unsafe UnsafeMutablePointer(mutating: bytes.baseAddress)
            return unsafe withUnsafeTemporaryAllocation(
                of: nghttp2_nv.self, capacity: ends.count
            ) { fields in
                var start = 0
                for (index, end) in ends.enumerated() {
                    unsafe fields.initializeElement(
                        at: index,
                        to: nghttp2_nv(
                            name: base.map { unsafe $0 + start },
                            value: base.map { unsafe $0 + end.name },
                            namelen: end.name - start, valuelen: end.value - end.name, flags: 0))
                    start = end.value
                }
                return unsafe body(fields.baseAddress, ends.count)
            }
        }
    }
}

/// The encoding of gRPC statuses and timeouts in HTTP/2.
enum Framing {
    /// The size of a message's prefix: a compression flag and a 32-bit length.
    static let prefixBytes = 5
    static let responseHead: HeaderList = [":status": "200", "content-type": "application/grpc"]
    /// The trailers of a successful call.
    static let success: HeaderList = ["grpc-status": "0"]
    /// The response to a request whose content type is not gRPC.
    static let unsupported: HeaderList = [":status": "415"]

    /// Writes a message's length into the prefix at the start of `bytes`.
    static func setLength(_ length: Int, in bytes: inout [UInt8]) {
        let length = UInt32(length)
        for index in 0..<4 {
            bytes[1 + index] = UInt8(truncatingIfNeeded: length >> (24 - 8 * index))
        }
    }

    /// Returns the trailers of a failed call, preceded by the response headers if `isFirst` is set.
    static func trailers(_ error: RPCError, isFirst: Bool) -> HeaderList {
        var fields = isFirst ? responseHead : HeaderList()
        fields.add("grpc-status", String(error.code.rawValue))
        if !error.message.isEmpty { fields.add("grpc-message", percentEncoded(error.message)) }
        return fields
    }

    /// Encodes a `grpc-message`, escaping `%` and all bytes outside printable ASCII as `%XX`.
    ///
    /// The text is truncated to 2 KiB, because it may quote a request and clients drop trailers
    /// above 8 KiB.
    static func percentEncoded(_ text: String) -> String {
        let start = text.utf8.prefix(2048)
        let text =
            start.count == text.utf8.count ? text : String(decoding: start, as: UTF8.self) + "..."
        func isPlain(_ byte: UInt8) -> Bool {
            (0x20...0x7e).contains(byte) && byte != UInt8(ascii: "%")
        }
        if text.utf8.allSatisfy(isPlain) { return text }
        return PercentEncoding.encode(text.utf8, keeping: isPlain)
    }

    /// Decodes a `grpc-message`, leaving invalid escapes unchanged.
    static func percentDecoded(_ text: String) -> String {
        guard text.utf8.contains(UInt8(ascii: "%")) else { return text }
        let bytes = Array(text.utf8)
        return String(decoding: PercentEncoding.decode(bytes.span), as: UTF8.self)
    }

    /// Formats a `grpc-timeout`: at most eight digits and a unit, rounded up.
    static func timeout(_ duration: Duration) -> String {
        let (seconds, attoseconds) = duration.components
        guard seconds < 99_999 else { return "\(min(seconds / 60 + 1, 99_999_999))M" }
        return
            "\(max(0, seconds * 1000 + (attoseconds + 999_999_999_999_999) / 1_000_000_000_000_000))m"
    }

    /// Parses a `grpc-timeout`; returns `nil` if it is malformed.
    static func duration(_ timeout: String) -> Duration? {
        let digits = timeout.utf8.dropLast()
        guard (1...8).contains(digits.count), digits.allSatisfy({ (0x30...0x39).contains($0) }),
            let count = Int64(timeout.dropLast())
        else { return nil }
        switch timeout.last {
        case "H": return .seconds(count * 3600)
        case "M": return .seconds(count * 60)
        case "S": return .seconds(count)
        case "m": return .milliseconds(count)
        case "u": return .microseconds(count)
        case "n": return .nanoseconds(count)
        default: return nil
        }
    }
}

extension HeaderList: ExpressibleByDictionaryLiteral {
    init(dictionaryLiteral fields: (String, String)...) {
        self.init()
        for (name, value) in fields { add(name, value) }
    }
}
