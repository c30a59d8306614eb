import FoundationEssentials
import Locks

/// A JSON value of a key file, whose objects keep every field, also a repeated or unknown one.
enum KeyFileValue: Decodable, Equatable {
    case null
    case flag(Bool)
    case number(Double)
    case text(String)
    case list([KeyFileValue])
    case object([Field])
    /// A value that is nested too deeply, or that the decoder cannot represent.
    case unreadable

    /// One field of an object.
    struct Field: Equatable {
        /// The name as the file spells it.
        let name: String
        let value: KeyFileValue

        /// The name in camel case, because SeaweedFS also accepts `access_key` for `accessKey`.
        var camelName: String {
            let words = name.split(separator: "_")
            guard words.count > 1, name.first != "_", name.last != "_" else { return name }
            return words[0].lowercased()
                + words.dropFirst().map { $0.prefix(1).uppercased() + $0.dropFirst().lowercased() }
                .joined()
        }
    }

    /// The name of a field with its position in the file.
    ///
    /// The decoder keeps only the first of several fields with one name, so a second `disabled`
    /// would go unseen. The position makes each name unique.
    private struct NumberedName: CodingKey {
        let stringValue: String
        let intValue: Int? = nil

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }

        init(_ name: String, at position: Int) { stringValue = "\(position) \(name)" }

        private var digits: Substring.UTF8View { stringValue[...].utf8.prefix { $0 != 0x20 } }
        var position: Int { Int(Substring(digits)) ?? 0 }
        var name: String {
            String(decoding: stringValue.utf8.dropFirst(digits.count + 1), as: UTF8.self)
        }
    }

    private static let depthLimit = 16

    /// Returns `nil` unless the text is JSON.
    init?(parsing text: String) {
        let count = Atomic(0)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .custom { path in
            NumberedName(
                path[path.count - 1].stringValue, at: count.add(1, ordering: .relaxed).newValue)
        }
        guard let value = try? decoder.decode(Self.self, from: Data(text.utf8)),
            value != .unreadable
        else { return nil }
        self = value
    }

    init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        if decoder.codingPath.count >= Self.depthLimit {
            self = .unreadable
        } else if value.decodeNil() {
            self = .null
        } else if let text = try? value.decode(String.self) {
            self = .text(text)
        } else if let flag = try? value.decode(Bool.self) {
            self = .flag(flag)
        } else if let number = try? value.decode(Double.self) {
            self = .number(number)
        } else if let fields = try? decoder.container(keyedBy: NumberedName.self) {
            self = .object(
                try fields.allKeys.sorted { $0.position < $1.position }.map {
                    Field(name: $0.name, value: try fields.decode(Self.self, forKey: $0))
                })
        } else {
            self = (try? value.decode([Self].self)).map(Self.list) ?? .unreadable
        }
    }

    var text: String? { if case .text(let text) = self { text } else { nil } }
    var items: [KeyFileValue]? { if case .list(let items) = self { items } else { nil } }
    var fields: [Field]? { if case .object(let fields) = self { fields } else { nil } }
}
