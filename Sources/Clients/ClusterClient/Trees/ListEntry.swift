import Model

/// One line of the list of an uploaded tree; `docs/using.md` has the format.
///
/// No field looks like a number, a date or a formula, and all are ASCII without separators. So they
/// survive whatever encoding, separator and quotes a spreadsheet saves them with.
struct ListEntry: Sendable, Equatable {
    struct Problem: Error { let reason: String }

    static let header = "fid\tpath\tversion\tsize\tmodified\tmode"
    private static let slash = UInt8(ascii: "/")

    /// The file; `nil` for a directory.
    var id: FileID?
    /// The path below the tree's root.
    var path: [UInt8]
    /// The number of lines that this path has had, so that its latest line is known even after the
    /// list is sorted.
    var version: UInt32 = 0
    /// The attributes, which a line of `weed upload -o text` does not have.
    var attributes: FileAttributes?

    var components: [ArraySlice<UInt8>] {
        path.split(separator: Self.slash, omittingEmptySubsequences: false)
    }

    /// The entry as a line, without a line end.
    var line: String {
        guard let attributes, let mode = attributes.mode else {
            preconditionFailure("an entry lacks its attributes")
        }
        let escaped = PercentEncoding.encode(path) { byte in
            (0x21...0x7e).contains(byte) && !Self.isFiller(byte) && !"%#\\".utf8.contains(byte)
        }
        return [
            id.map { "/\($0)" } ?? "dir", "./\(escaped)", "v\(version)", "\(attributes.size)B",
            Timestamp(seconds: attributes.seconds, nanoseconds: Int(attributes.nanoseconds))
                .utcText(Self.timeLayout),
            "0o" + String(0o10000 + mode, radix: 8).dropFirst(),
        ].joined(separator: "\t")
    }

    private static let timeLayout = "YYYY-MM-DDThh:mm:ss.fffffffffZ"

    /// Whether a byte separates or quotes fields.
    private static func isFiller(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "\t", " ", ",", ";", "|", "\"", "'": true
        default: false
        }
    }

    /// Splits off the first field of a line, or returns `nil` for a blank line, a comment or a
    /// header.
    static func firstField(of line: [UInt8]) -> (field: String, rest: ArraySlice<UInt8>)? {
        let rest = line.drop(while: isFiller)
        var field = rest.prefix { !isFiller($0) }
        // A comma after a number belongs to a file id, as in `3,01637037d6`, and is no separator.
        if let last = field.last, (0x30...0x39).contains(last),
            rest[field.endIndex...].first == UInt8(ascii: ",")
        {
            field = rest[..<rest[(field.endIndex + 1)...].prefix { !isFiller($0) }.endIndex]
        }
        let text = String(decoding: field, as: UTF8.self)
        guard !["", "fid", "sep="].contains(text.lowercased()), field.first != UInt8(ascii: "#")
        else { return nil }
        return (text, rest[field.endIndex...])
    }

    /// Parses a line, or returns `nil` for a blank line, a comment or the header.
    static func parse(_ line: [UInt8]) throws(Problem) -> ListEntry? {
        guard let (first, rest) = firstField(of: line) else { return nil }
        guard String(validating: line, as: UTF8.self) != nil else {
            throw Problem(reason: "it is not UTF-8 or UTF-16; save the list as UTF-8")
        }
        let isFull = first.utf8.first == slash
        var entry = ListEntry(id: try? FileID(isFull ? String(first.dropFirst()) : first), path: [])
        guard entry.id != nil || first == "dir" else {
            throw expected("a file id such as /3,01637037d6", first.utf8)
        }
        if isFull || entry.id == nil {
            try entry.readFields(rest)
        } else {
            // Nothing is escaped in this form, so only an untouched line is unambiguous.
            guard rest.first == 0x09, !rest.dropFirst().contains(0x09) else {
                throw expected("a tab and a path, as from weed upload -o text", rest)
            }
            entry.path = Array(rest.dropFirst())
        }
        guard !entry.path.contains(0),
            entry.components.allSatisfy({ $0.count > 2 || $0.contains { $0 != 0x2e } })
        else { throw expected("a path within the directory, without . or ..", entry.path) }
        return entry
    }

    /// Parses the fields after the id: path, version, size, time and mode.
    private mutating func readFields(_ rest: ArraySlice<UInt8>) throws(Problem) {
        let words = rest.split(whereSeparator: Self.isFiller)
        guard words.count >= 5, words[0].starts(with: "./".utf8) else {
            throw Self.expected(
                "./path, version, size, time and mode", rest.drop(while: Self.isFiller))
        }
        // The path may contain spaces, so the other fields are counted from the end.
        let versionField = words[words.count - 4]
        let sizeField = words[words.count - 3]
        let timeField = words[words.count - 2]
        let modeField = words[words.count - 1]
        func number(
            _ word: ArraySlice<UInt8>, _ prefix: String, _ suffix: String = "", radix: Int = 10
        ) -> UInt64? {
            guard word.starts(with: prefix.utf8),
                word.suffix(suffix.utf8.count).elementsEqual(suffix.utf8)
            else { return nil }
            return UInt64(
                String(
                    decoding: word.dropFirst(prefix.utf8.count).dropLast(suffix.utf8.count),
                    as: UTF8.self), radix: radix)
        }
        guard modeField.count == 6, let mode = number(modeField, "0o", radix: 8) else {
            throw Self.expected("a mode such as 0o0644", modeField)
        }
        let timeText = String(decoding: timeField, as: UTF8.self)
        guard let time = Timestamp(utc: timeText, layout: Self.timeLayout) else {
            throw Self.expected("a time such as 2026-01-31T14:05:00.000000000Z", timeField)
        }
        guard let size = number(sizeField, "", "B") else {
            throw Self.expected("a size such as 100B", sizeField)
        }
        guard let count = number(versionField, "v"), count < Int32.max else {
            throw Self.expected("a version such as v1", versionField)
        }
        // A path that was edited by hand may have spaces, but a tab means that lines were joined.
        let name = rest[words[0].startIndex + 2..<words[words.count - 5].endIndex]
        guard !name.contains(where: { $0 != 0x20 && Self.isFiller($0) }) else {
            throw Self.expected("one path, with separators and quotes written like %2C", name)
        }
        path = try Self.unescaped(name)
        version = UInt32(count)
        attributes = FileAttributes(
            size: size, seconds: Int(time.seconds), nanoseconds: Int32(time.nanoseconds),
            mode: UInt16(mode))
    }

    private static func unescaped(_ text: ArraySlice<UInt8>) throws(Problem) -> [UInt8] {
        guard let bytes = PercentEncoding.decodeStrictly(Array(text)) else {
            throw expected("two hexadecimal digits after each %, and %25 for the sign itself", text)
        }
        return bytes
    }

    private static func expected(_ wanted: String, _ found: some Collection<UInt8>) -> Problem {
        Problem(
            reason:
                "expected \(wanted), found \(String(decoding: found.prefix(100), as: UTF8.self).debugDescription)"
        )
    }
}
