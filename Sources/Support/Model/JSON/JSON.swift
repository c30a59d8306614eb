import Bytes

/// A JSON value with its place in the document.
///
/// Unlike `JSONDecoder`, the tree keeps the order of an object's fields, and every field of a repeated
/// name. Two values are equal regardless of their places.
package struct JSON: Sendable, Equatable {
    package enum Value: Sendable, Equatable {
        case null
        case flag(Bool)
        /// A number without a fraction, in any spelling.
        case integer(Int64)
        case number(Double)
        case text(String)
        case list([JSON])
        case object([Field])
        /// A value that is nested too deeply, or a malformed string or number.
        case unreadable

        var integer: Int64? { if case .integer(let integer) = self { integer } else { nil } }
    }

    /// One field of an object.
    package struct Field: Sendable, Equatable {
        package let name: String
        package let value: JSON
        /// The position of the quotation mark before the name.
        package let start: Int

        package static func == (left: Self, right: Self) -> Bool {
            left.name == right.name && left.value == right.value
        }
    }

    /// The bytes are not JSON.
    package struct Invalid: Error {
        /// The line of the first fault, from 1.
        package let line: Int
    }

    package let content: Value
    /// The value's bytes in the UTF-8 form of the document.
    package let range: Range<Int>

    /// Parses a document in any ``UnicodeForm``; bytes that are invalid in it become U+FFFD.
    ///
    /// A comma may precede a closing bracket. A value inside `depthLimit` arrays and objects is a fault,
    /// which bounds all recursion over the tree. With `keepsUnreadable`, a faulty value whose end is clear
    /// becomes ``Value/unreadable``, and the rest of the document still counts.
    package init(_ bytes: [UInt8], depthLimit: Int = 32, keepsUnreadable: Bool = false)
        throws(Invalid)
    {
        let utf8 = UnicodeForm(of: bytes).utf8(bytes)
        var scanner = JSONScanner(ByteBuffer(bytes: utf8), isLenient: true)
        do {
            try self.init(from: &scanner, levels: depthLimit, keepsUnreadable)
            try scanner.end()
        } catch {
            let position = (error as? JSONScanner.Invalid)?.position ?? 0
            throw Invalid(line: utf8.prefix(position).count { $0 == UInt8(ascii: "\n") } + 1)
        }
    }

    private init(from scanner: inout JSONScanner, levels: Int, _ keepsUnreadable: Bool) throws {
        _ = scanner.next()
        let start = scanner
        var content = Value.unreadable
        do {
            guard levels > 0 else { throw scanner.invalid }
            content = try Self.value(from: &scanner) {
                try JSON(from: &$0, levels: levels - 1, keepsUnreadable)
            }
        } catch  where keepsUnreadable {
            scanner = start
            try scanner.skip()
        }
        self.content = content
        range = start.position..<scanner.position
    }

    private static func value(
        from scanner: inout JSONScanner, inner: (inout JSONScanner) throws -> JSON
    ) throws -> Value {
        switch scanner.next() {
        case UInt8(ascii: "["):
            var items: [JSON] = []
            try scanner.array { items.append(try inner(&$0)) }
            return .list(items)
        case UInt8(ascii: "{"):
            var fields: [Field] = []
            try scanner.list(between: "{", "}") { scanner in
                _ = scanner.next()
                let start = scanner.position
                let name = try scanner.name()
                fields.append(Field(name: name, value: try inner(&scanner), start: start))
            }
            return .object(fields)
        default: return try scanner.scalar()
        }
    }

    package static func == (left: Self, right: Self) -> Bool { left.content == right.content }

    package var text: String? { if case .text(let text) = content { text } else { nil } }
    package var items: [JSON]? { if case .list(let items) = content { items } else { nil } }
    package var fields: [Field]? { if case .object(let fields) = content { fields } else { nil } }

    /// An object's values by their names; of a repeated name, the first counts.
    package var members: [String: JSON]? {
        fields.map { Dictionary($0.map { ($0.name, $0.value) }) { first, _ in first } }
    }

    /// The text of a string, or else the plain spelling of a number or flag.
    package var scalarText: String? {
        switch content {
        case .text(let text): text
        case .flag(let flag): "\(flag)"
        case .integer(let integer): "\(integer)"
        case .number(let number): "\(number)"
        case .null, .list, .object, .unreadable: nil
        }
    }
}
