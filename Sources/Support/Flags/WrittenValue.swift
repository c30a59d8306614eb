import Model

/// A value from a settings file or the environment, without the quotes and the comment around it.
struct WrittenValue {
    /// The value without quotes or comment, as it would be passed on the command line.
    private(set) var text: String
    /// The value with its quotes and comment, as SeaweedFS reads it.
    let literal: String
    /// The error message, if the value is invalid.
    private(set) var problem: String?
    /// A warning, if the value is ambiguous.
    private(set) var warning: String?
    /// The elements, if ``text`` was joined from a TOML list.
    private(set) var items: [String]?

    /// Takes `text` as it is, without removing quotes or comments.
    init(exactly text: String, isList: Bool = false) {
        self.text = text
        literal = text
        if isList { items = text.split(separator: ",").map(String.init) }
        checkEncoding()
    }

    /// Parses the raw text that follows `name=`.
    init(_ written: String) {
        literal = written
        let written = written[...].trimmed
        text = String(written)
        if let quote = written.first, "\"'".contains(quote) {
            unquote(written.dropFirst(), quote)
        } else if let first = written.first, "“”„‘’‚«»".contains(first) {
            problem = "\(written) has typographic quotes: use straight ones, or none"
        } else if written.firstMatch(of: /^\[\s*["']/) != nil {
            problem = "\(written) is a TOML list: write the items with commas only, as in a,b"
        } else {
            removeComment(written)
        }
        checkEncoding()
    }

    private mutating func unquote(_ rest: Substring, _ quote: Character) {
        guard let end = rest.firstIndex(of: quote) else {
            problem = "the quote in \(text) is not closed"
            return
        }
        let after = rest[end...].dropFirst().trimmed
        guard after.isEmpty || after == "\\" || WrittenValue.startsComment(after) else {
            problem = "unexpected \(after) after the closing quote: quote the whole value"
            return
        }
        text = String(rest[..<end])
    }

    /// Removes a trailing comment, which must follow whitespace so that `a#b` stays whole.
    private mutating func removeComment(_ written: Substring) {
        let start = written.indices.first { index in
            let isFirst = index == written.startIndex
            guard isFirst || written[written.index(before: index)].isWhitespace else {
                return false
            }
            return isFirst ? written.hasPrefix("#") : WrittenValue.startsComment(written[index...])
        }
        var value = written[..<(start ?? written.endIndex)].trimmed
        // Remove the trailing backslash of a line that was pasted from a shell command.
        if value.hasSuffix(" \\") { value = value.dropLast().trimmed }
        text = String(value)
        if let start, written[start...].drop(while: "#;/-".contains).first?.isWhitespace == false {
            warning = "\(written[start...]) is a comment; quote the value if it is part of it"
        } else if text.firstMatch(of: /\s--?[a-zA-Z][\w.]*=/) != nil {
            warning = "all of \"\(text)\" is one value; write one setting per line"
        }
    }

    private static func startsComment(_ text: Substring) -> Bool {
        ["#", ";", "// ", "-- "].contains(where: text.hasPrefix)
    }

    private mutating func checkEncoding() {
        guard problem == nil, text.unicodeScalars.contains("\u{FFFD}") else { return }
        problem = "\(text) is not valid UTF-8: save the settings as UTF-8"
    }
}

extension Substring {
    /// The substring without leading and trailing whitespace and invisible characters.
    var trimmed: Substring {
        trimming { $0.isWhitespace || ["\u{FEFF}", "\u{200B}", "\u{1A}"].contains($0) }
    }
}

extension FlagReader {
    /// Records the warning and error of `written`, and returns false if the value is invalid.
    func accept(_ written: WrittenValue, _ found: Found) -> Bool {
        let flag = "\(found.origin)-\(found.name)"
        if let warning = written.warning { note("\(flag): \(warning)", found) }
        if let problem = written.problem { reject("\(flag): \(problem)", found) }
        return written.problem == nil
    }
}
