/// The bytes of a valid JSON file, of which an edit changes only those that it must.
///
/// The layout, the order of fields, the spelling of values and the encoding thus stay as their author
/// saved them. All positions count code units.
struct JSONSource {
    /// A value, with the position of each of its parts.
    struct Node {
        let value: KeyFileValue
        let range: Range<Int>
        /// Where the name of a field begins; an item of a list begins with its value.
        let start: Int
        /// The name of a field in camel case.
        var name = ""
    }

    private(set) var bytes: [UInt8]
    /// The bytes of a code unit in UTF-8, UTF-16 or UTF-32.
    private let width: Int
    private let isLittleEndian: Bool

    init(_ bytes: [UInt8]) {
        self.bytes = bytes
        // JSON has no character 0, so zero bytes can only be the padding of wider units.
        width = bytes.firstRange(of: [0, 0, 0]) != nil ? 4 : bytes.contains(0) ? 2 : 1
        isLittleEndian = bytes.first != 0 && bytes.first != 0xFE
    }

    private var positions: Range<Int> { 0..<bytes.count / width }

    private func unit(_ position: Int) -> UInt32 {
        (0..<width).reduce(0) {
            $0 << 8 | UInt32(bytes[position * width + (isLittleEndian ? width - 1 - $1 : $1)])
        }
    }

    private func has(_ characters: String, at position: Int) -> Bool {
        UInt8(exactly: unit(position)).map { characters.utf8.contains($0) } ?? false
    }

    private func isBlank(_ position: Int) -> Bool { has(" \t\r\n", at: position) }

    /// The whole text, without a byte order mark.
    var text: String {
        let text =
            switch width {
            case 1: String(decoding: bytes, as: UTF8.self)
            case 2: String(decoding: positions.map { UInt16(unit($0)) }, as: UTF16.self)
            default: String(decoding: positions.map(unit), as: UTF32.self)
            }
        return String(text.unicodeScalars.drop { $0 == "\u{FEFF}" })
    }

    /// The outermost object, or `nil` if the text is none.
    var root: Node? {
        guard let value = KeyFileValue(parsing: text), value.fields != nil,
            let first = positions.first(where: { has("{", at: $0) }),
            let last = positions.last(where: { has("}", at: $0) })
        else { return nil }
        return Node(value: value, range: first..<last + 1, start: first)
    }

    /// Returns the items of a list, or the fields of an object.
    func parts(of node: Node) -> [Node] {
        guard node.value.items != nil || node.value.fields != nil else { return [] }
        let fields =
            node.value.fields ?? (node.value.items ?? []).map { .init(name: "", value: $0) }
        let ranges = split(node.range.dropFirst().dropLast(), at: ",")
        return zip(fields, ranges).map { field, range in
            Node(
                value: field.value, range: split(range, at: ":").last ?? range,
                start: range.lowerBound, name: field.camelName)
        }
    }

    /// Returns the first field of this name, which is the one that the gateway reads.
    func field(_ name: String, of node: Node) -> Node? { parts(of: node).first { $0.name == name } }

    /// Splits a range at the separators outside of strings and brackets, and trims the parts.
    private func split(_ range: Range<Int>, at separator: String) -> [Range<Int>] {
        var ends: [Int] = []
        var depth = 0
        var quoting = JSONQuoting()
        for position in range where quoting.isOutside(after: unit(position)) {
            if has("[{", at: position) { depth += 1 }
            if has("]}", at: position) { depth -= 1 }
            if depth == 0, has(separator, at: position) { ends.append(position) }
        }
        return zip([range.lowerBound] + ends.map { $0 + 1 }, ends + [range.upperBound]).compactMap {
            start, end in
            guard let first = (start..<end).first(where: { !isBlank($0) }),
                let last = (start..<end).last(where: { !isBlank($0) })
            else { return nil }
            return first..<last + 1
        }
    }

    // MARK: Edits, after each of which the nodes must be found anew

    /// Returns the bytes of an ASCII text in the file's encoding.
    func encoded(_ text: String) -> [UInt8] {
        let padding = [UInt8](repeating: 0, count: width - 1)
        return text.utf8.flatMap { isLittleEndian ? [$0] + padding : padding + [$0] }
    }

    subscript(range: Range<Int>) -> [UInt8] {
        get { Array(bytes[range.lowerBound * width..<range.upperBound * width]) }
        set {
            bytes.replaceSubrange(
                range.lowerBound * width..<range.upperBound * width, with: newValue)
        }
    }

    /// Adds a last item or field, after the same line break and indentation as the one before it.
    mutating func append(_ part: [UInt8], to node: Node) {
        guard let last = parts(of: node).last else {
            let inside = node.range.lowerBound + 1
            self[inside..<inside] = part
            return
        }
        let gap = ((0..<last.start).last { !isBlank($0) } ?? 0) + 1..<last.start
        let end = last.range.upperBound
        let addition = encoded(",") + self[gap] + part
        self[end..<end] = addition
    }

    /// Removes one of several items or fields, with one comma.
    mutating func remove(_ index: Int, from list: Node) {
        let items = parts(of: list)
        if index > 0 {
            self[items[index - 1].range.upperBound..<items[index].range.upperBound] = []
        } else {
            self[items[0].start..<items[1].start] = []
        }
    }

    /// Returns a JSON string in ASCII, which fits into a file of any encoding.
    static func quoted(_ text: String) -> String {
        let escaped = text.utf16.map { unit -> String in
            guard (0x20..<0x7F).contains(unit) else {
                return "\\u" + String(0x10000 + Int(unit), radix: 16).dropFirst()
            }
            return ([0x22, 0x5C].contains(unit) ? "\\" : "") + String(Unicode.Scalar(UInt8(unit)))
        }
        return "\"\(escaped.joined())\""
    }
}
