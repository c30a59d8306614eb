import S3Client
import BucketMessages
import Bytes
import Model

/// Writes one of S3's response documents.
///
/// A listing writes thousands of elements, so ETags and times go into the buffer without a `String`.
struct XMLWriter {
    /// The one account that owns everything.
    static let owner = "weed"
    static let declaration = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"

    private var buffer = ByteBuffer(capacity: 1024)
    /// Whether names are percent-encoded, by which a client can list those that XML cannot hold.
    var encodesNames = false

    static func document(
        _ root: StaticString, hasNamespace: Bool = true, _ body: (inout XMLWriter) -> Void
    ) -> ByteBuffer {
        var xml = XMLWriter()
        let namespace = hasNamespace ? " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"" : ""
        xml.buffer.writeString("\(declaration)<\(root)\(namespace)>")
        body(&xml)
        xml.tag("</", root)
        return xml.buffer
    }

    @inline(__always)
    private mutating func tag(_ start: StaticString, _ name: StaticString) {
        add(markup: start)
        add(markup: name)
        buffer.writeInteger(UInt8(ascii: ">"))
    }

    mutating func reserve(_ count: Int) { buffer.reserveCapacity(minimumWritableBytes: count) }

    @inline(__always)
    mutating func group(_ name: StaticString, _ body: (inout XMLWriter) -> Void) {
        tag("<", name)
        body(&self)
        tag("</", name)
    }

    /// Adds text, with escapes for the characters that XML would take for markup or drop.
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

    /// Adds a literal, whose length the compiler knows once this is inlined.
    @inline(__always)
    mutating func add(markup: StaticString) {
        guard markup.hasPointerRepresentation else { return buffer.writeStaticString(markup) }
        let count = markup.utf8CodeUnitCount
        unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { memory in
            unsafe memory.baseAddress?.copyMemory(from: markup.utf8Start, byteCount: count)
            return count
        }
    }

    /// Adds a name that the client knows, and encodes it if it would make the document unreadable.
    mutating func add(_ element: StaticString, readable name: [UInt8]) {
        let isPlain = String(decoding: name, as: UTF8.self).unicodeScalars.allSatisfy {
            $0.value >= 0x20 && $0.value != 0xfffe && $0.value != 0xffff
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

    /// Adds an element that is named after a stored header, unless XML cannot hold its name or text.
    mutating func addIfPossible(_ name: String, _ value: String) {
        guard name.utf8.allSatisfy({ $0.isUnreserved && $0 != UInt8(ascii: "~") }),
            !value.unicodeScalars.contains(where: { $0.value == 0xfffe || $0.value == 0xffff })
        else { return }
        buffer.writeString("<\(name)>")
        text(Array(value.utf8))
        buffer.writeString("</\(name)>")
    }

    /// Adds a name in a listing, percent-encoded if ``encodesNames`` says so.
    mutating func add(_ element: StaticString, name: [UInt8]) {
        guard encodesNames, !name.allSatisfy(\.isPlainInPath) else {
            return group(element) { $0.text(name) }
        }
        add(element, PercentEncoding.path(name))
    }

    mutating func add(_ etag: ETag) {
        add(markup: "<ETag>\"")
        // The offsets lead to the characters 0 to 9, and a to f.
        func digit(_ value: UInt8) -> UInt8 { value &+ (value < 10 ? 0x30 : 0x57) }
        unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: 2 * etag.md5.count) {
            memory in
            for (index, byte) in etag.md5.enumerated() {
                unsafe memory[2 * index] = digit(byte >> 4)
                unsafe memory[2 * index + 1] = digit(byte & 15)
            }
            return 2 * etag.md5.count
        }
        if etag.parts > 0 { buffer.writeString("-\(etag.parts)") }
        add(markup: "\"</ETag>")
    }

    /// Adds a time in Unix milliseconds, cut to the second so that it equals `Last-Modified`.
    mutating func add(_ name: StaticString, time: UInt64) {
        let (days, second) = Int(time / 1000).quotientAndRemainder(dividingBy: 86_400)
        let date = CivilDate(daysSince1970: days)
        // This gives a value's last two digits as the bytes at `place` and after it in a big-endian word.
        func pair(_ value: Int, at place: UInt64) -> UInt64 {
            UInt64(((value / 10 % 10) << 8) + value % 10) << (48 - 8 * place)
        }
        tag("<", name)
        // The constants are the texts `0000-00-`, `00T00:00` and `:00.000Z`.
        buffer.writeInteger(
            0x3030_3030_2d30_302d | pair(date.year / 100, at: 0) | pair(date.year, at: 2)
                | pair(date.month, at: 5))
        buffer.writeInteger(
            0x3030_5430_303a_3030 | pair(date.day, at: 0) | pair(second / 3600, at: 3)
                | pair(second / 60 % 60, at: 6))
        buffer.writeInteger(0x3a30_302e_3030_305a | pair(second % 60, at: 1))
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
