import S3
import BucketMessages
import Bytes
import Model

/// Writes one of S3's response documents.
struct XMLWriter {
    /// The one account that owns everything.
    static let owner = "weed"

    private var buffer = ByteBuffer(capacity: 1024)
    /// Whether names are percent-encoded, by which a client can list those that XML cannot hold.
    var encodesNames = false

    static func document(
        _ root: StaticString, hasNamespace: Bool = true, _ body: (inout XMLWriter) -> Void
    ) -> ByteBuffer {
        var xml = XMLWriter()
        let namespace = hasNamespace ? " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"" : ""
        xml.buffer.writeString("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<\(root)\(namespace)>")
        body(&xml)
        xml.tag("</", root)
        return xml.buffer
    }

    private mutating func tag(_ start: StaticString, _ name: StaticString) {
        buffer.writeStaticString(start)
        buffer.writeStaticString(name)
        buffer.writeStaticString(">")
    }

    mutating func group(_ name: StaticString, _ body: (inout XMLWriter) -> Void) {
        tag("<", name)
        body(&self)
        tag("</", name)
    }

    mutating func text(_ text: [UInt8]) {
        func isSpecial(_ byte: UInt8) -> Bool {
            byte < 0x20 || byte == UInt8(ascii: "&") || byte == UInt8(ascii: "<")
                || byte == UInt8(ascii: ">")
        }
        guard text.contains(where: isSpecial) else { return buffer.writeBytes(text) }
        for byte in text {
            switch byte {
            case UInt8(ascii: "&"): buffer.writeStaticString("&amp;")
            case UInt8(ascii: "<"): buffer.writeStaticString("&lt;")
            case UInt8(ascii: ">"): buffer.writeStaticString("&gt;")
            case ..<0x20: buffer.writeString("&#\(byte);")
            default: buffer.writeInteger(byte)
            }
        }
    }

    /// Adds an element, unless its value is `nil`.
    mutating func add(_ name: StaticString, _ value: (some CustomStringConvertible)?) {
        if let value { group(name) { $0.text(Array(value.description.utf8)) } }
    }

    mutating func add(_ name: StaticString, number: UInt64) {
        group(name) { $0.buffer.writeString(String(number)) }
    }

    mutating func add(markup: StaticString) { buffer.writeStaticString(markup) }

    /// Adds a name that the client knows, and encodes it if it would make the document unreadable.
    mutating func add(_ element: StaticString, readable name: [UInt8]) {
        let isPlain = String(decoding: name, as: UTF8.self).unicodeScalars.allSatisfy {
            $0.value >= 0x20 && $0.value | 1 != 0xffff
        }
        group(element) { $0.text(isPlain ? name : Array(PercentEncoding.path(name).utf8)) }
    }

    /// Adds an element of a client's document, whose names have been checked.
    mutating func add(_ element: XMLTree) {
        buffer.writeString("<\(element.name)>")
        if element.children.isEmpty { text(element.bytes) }
        for child in element.children { add(child) }
        buffer.writeString("</\(element.name)>")
    }

    mutating func add(_ element: StaticString, name: [UInt8]) {
        guard encodesNames, !name.allSatisfy(\.isPlainInPath) else {
            return group(element) { $0.text(name) }
        }
        add(element, PercentEncoding.path(name))
    }

    mutating func add(_ etag: ETag) {
        add(markup: "<ETag>\"")
        buffer.writeString(etag.description)
        add(markup: "\"</ETag>")
    }

    /// Adds a time in Unix milliseconds, cut to the second so that it equals `Last-Modified`.
    mutating func add(_ name: StaticString, time: UInt64) {
        let (days, second) = Int(time / 1000).quotientAndRemainder(dividingBy: 86_400)
        let date = CivilDate(daysSince1970: days)
        func put(_ value: Int, _ suffix: StaticString) {
            buffer.writeInteger(UInt16(0x3030 + (value / 10 % 10) << 8 + value % 10))
            buffer.writeStaticString(suffix)
        }
        tag("<", name)
        put(date.year / 100, "")
        put(date.year, "-")
        put(date.month, "-")
        put(date.day, "T")
        put(second / 3600, ":")
        put(second / 60 % 60, ":")
        put(second % 60, ".000Z")
        tag("</", name)
    }

    mutating func addOwner(_ name: StaticString = "Owner") {
        group(name) { $0.addOwnerFields() }
    }

    mutating func addOwnerFields() {
        group("ID") { $0.buffer.writeString(Self.owner) }
        group("DisplayName") { $0.buffer.writeString(Self.owner) }
    }
}

extension ETag {
    var quoted: String { "\"\(self)\"" }
}

extension PercentEncoding {
    static func path(_ bytes: [UInt8]) -> String {
        bytes.allSatisfy(\.isPlainInPath)
            ? String(decoding: bytes, as: UTF8.self) : encode(bytes, keeping: \.isPlainInPath)
    }
}

extension UInt8 {
    fileprivate var isPlainInPath: Bool { isUnreserved || self == UInt8(ascii: "/") }
}
