import Model

/// The bytes of a key file, of which an edit changes only those that it must.
///
/// The layout, the order of fields, the spelling of values and the encoding thus stay as their author
/// saved them. Positions are those of ``JSON``, so after each edit the values must be found anew.
struct JSONSource {
    private(set) var bytes: [UInt8]
    private let form: UnicodeForm

    init(_ bytes: [UInt8]) {
        self.bytes = bytes
        form = UnicodeForm(of: bytes)
    }

    /// The whole text, without a byte order mark.
    var text: String {
        let text = String(decoding: form.utf8(bytes), as: UTF8.self)
        return String(text.unicodeScalars.drop { $0 == "\u{FEFF}" })
    }

    var root: JSON? { JSON.keyFile(bytes) }

    /// Returns a text in the file's encoding.
    func encoded(_ text: String) -> [UInt8] { form.encoded(text.utf8) }

    /// The file's own bytes at these positions.
    subscript(range: Range<Int>) -> [UInt8] {
        get { Array(bytes[offsets(of: range)]) }
        set { bytes.replaceSubrange(offsets(of: range), with: newValue) }
    }

    private func offsets(of range: Range<Int>) -> Range<Int> {
        let utf8 = form.utf8(bytes)
        let start = form.encoded(utf8[..<range.lowerBound]).count
        return start..<start + form.encoded(utf8[range]).count
    }

    /// Returns the positions of a list's items, or of an object's fields with their names.
    private func parts(of node: JSON) -> [Range<Int>] {
        node.items?.map(\.range) ?? (node.fields ?? []).map { $0.start..<$0.value.range.upperBound }
    }

    /// Adds a last item or field, after the same line break and indentation as the one before it.
    mutating func append(_ part: [UInt8], to node: JSON) {
        guard let last = parts(of: node).last else {
            let inside = node.range.lowerBound + 1
            self[inside..<inside] = part
            return
        }
        let before = form.utf8(bytes)[..<last.lowerBound]
        let blanks = before.reversed().prefix { " \t\r\n".utf8.contains($0) }.count
        let addition = encoded(",") + self[last.lowerBound - blanks..<last.lowerBound] + part
        self[last.upperBound..<last.upperBound] = addition
    }

    /// Removes one of several items or fields, with one comma.
    mutating func remove(_ index: Int, from node: JSON) {
        let parts = parts(of: node)
        if index > 0 {
            self[parts[index - 1].upperBound..<parts[index].upperBound] = []
        } else {
            self[parts[0].lowerBound..<parts[1].lowerBound] = []
        }
    }
}
