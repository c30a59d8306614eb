import FoundationEssentials

/// A JSON document of a client, whose numbers are kept as text.
enum JSONTree: Decodable, Equatable {
    case text(String)
    case list([JSONTree])
    case object([String: JSONTree])

    private static let depthLimit = 8

    /// Returns `nil` also if an object has a name twice, of which the decoder would drop one.
    init?(parsing bytes: [UInt8]) {
        guard String(validating: bytes, as: UTF8.self) != nil,
            let tree = try? JSONDecoder().decode(Self.self, from: Data(bytes)),
            tree.fieldCount == Self.colons(in: bytes)
        else { return nil }
        self = tree
    }

    init(from decoder: any Decoder) throws {
        guard decoder.codingPath.count < Self.depthLimit else {
            throw S3Error(.invalidArgument, "the document is too deep")
        }
        let value = try decoder.singleValueContainer()
        if let text = (try? value.decode(String.self))
            ?? (try? value.decode(Int64.self).description)
            ?? (try? value.decode(Bool.self).description)
        {
            self = .text(text)
        } else if let list = try? value.decode([Self].self) {
            self = .list(list)
        } else {
            self = .object(try value.decode([String: Self].self))
        }
    }

    /// Counts the colons outside of strings, of which the text has one for each field.
    private static func colons(in bytes: [UInt8]) -> Int {
        var quoting = JSONQuoting()
        return bytes.count { quoting.isOutside(after: UInt32($0)) && $0 == UInt8(ascii: ":") }
    }

    private var fieldCount: Int {
        switch self {
        case .text: 0
        case .list(let items): items.reduce(0) { $0 + $1.fieldCount }
        case .object(let fields): fields.values.reduce(fields.count) { $0 + $1.fieldCount }
        }
    }

    var text: String? { if case .text(let text) = self { text } else { nil } }

    /// The items of a list, or else the value itself.
    var items: [JSONTree] { if case .list(let items) = self { items } else { [self] } }

    var fields: [String: JSONTree] { if case .object(let fields) = self { fields } else { [:] } }
}
