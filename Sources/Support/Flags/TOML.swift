/// A TOML parser that produces a flat list of values with dotted names and line numbers.
///
/// `port = 9333` under `[master]` becomes `master.port`, and a key in an array of tables becomes
/// `hosts[0].name`. Unlike in standard TOML, quoting a dotted key makes no difference, and a key
/// can have both a value and subkeys. Flags such as `port` and `port.grpc` require this.
public struct TOML {
    /// A parsed value.
    public enum Value: Equatable {
        /// A string.
        case text(String)
        /// A number, normalized to decimal without underscores.
        case number(String)
        /// `true` or `false`.
        case flag(Bool)
        /// A date, time or date-time, unparsed.
        case date(String)
        /// An array, without its inline tables, whose values become separate entries.
        case list([Value])
    }

    /// A key-value pair and its position.
    public struct Entry: Equatable {
        /// The table name and key, joined with dots.
        public let name: String
        /// The value.
        public let value: Value
        /// The line on which the pair begins, starting at 1.
        public let line: Int
    }

    /// Every value, in the order of the file.
    public private(set) var entries: [Entry] = []

    /// The maximum nesting depth of tables and arrays.
    static let depthLimit = 100

    private let path: String
    private let hasSecrets: Bool
    private let text: [Unicode.Scalar]
    private var place = 0
    private var line = 1
    private var depth = 0
    /// The line on which each name was defined, for reporting duplicates.
    private var lines: [String: Int] = [:]

    /// Parses `text`; errors mention `path`, and omit values if `hasSecrets` is true.
    public init(_ text: String, path: String, hasSecrets: Bool = false) throws(UsageError) {
        self.path = path
        self.hasSecrets = hasSecrets
        // Accept CR-only line endings, or the first comment would extend to the end of the file.
        let lineEnd: Unicode.Scalar = text.unicodeScalars.contains("\n") ? "\n" : "\r"
        self.text = text.unicodeScalars.map { $0 == lineEnd ? "\n" : $0 }
        if self.text.first == "\u{FEFF}" { place = 1 }
        var table = ""
        var counts: [String: Int] = [:]
        while true {
            skip(lines: true)
            guard let next = peek() else { return }
            if next == "[" {
                table = try header(&counts)
            } else {
                try pair(in: table)
            }
            skip(lines: false)
            if let more = peek(), more != "\n" { throw wrong("the end of the line") }
        }
    }
}

// MARK: - Names

extension TOML {
    /// Parses a `[name]` or `[[name]]` header and returns the prefix for the keys below it.
    private mutating func header(_ counts: inout [String: Int]) throws(UsageError) -> String {
        let isElement = peek(1) == "["
        place += isElement ? 2 : 1
        var name = try key()
        // A subtable of an array of tables belongs to the array's last element.
        for list in counts.keys.sorted(by: { $0.count < $1.count }) where name.hasPrefix(list + ".")
        {
            name = "\(list)[\(counts[list, default: 1] - 1)]\(name.dropFirst(list.count))"
        }
        for end in isElement ? "]]" : "]" {
            guard peek().map(Character.init) == end else {
                throw wrong("\"]\" after the table name")
            }
            place += 1
        }
        if isElement {
            let count = counts[name, default: 0]
            counts[name] = count + 1
            name += "[\(count)]"
        }
        return name + "."
    }

    private mutating func pair(in table: String) throws(UsageError) {
        let start = line
        let name = try table + key()
        guard peek() == "=" else { throw wrong("\"=\" after \(hasSecrets ? "the name" : name)") }
        place += 1
        skip(lines: false)
        if let first = lines[name] {
            throw UsageError("\(path):\(start): \(name) is already set on line \(first)")
        }
        lines[name] = start
        guard let value = try value(name) else { return }
        entries.append(Entry(name: name, value: value, line: start))
    }

    /// Parses a simple or dotted key and skips the whitespace around it.
    private mutating func key() throws(UsageError) -> String {
        var name = ""
        while true {
            skip(lines: false)
            switch peek() {
            case "\"", "'": name += try quoted()
            default:
                let start = place
                while let next = peek(), TOML.isBare(next) { place += 1 }
                guard place > start else { throw wrong("a name") }
                name += string(start..<place)
            }
            skip(lines: false)
            guard peek() == "." else { return name }
            place += 1
            name += "."
        }
    }

    private static func isBare(_ letter: Unicode.Scalar) -> Bool {
        switch letter {
        case "a"..."z", "A"..."Z", "0"..."9", "_", "-": true
        default: false
        }
    }
}

// MARK: - Values

extension TOML {
    /// Parses the value of `name`; returns `nil` for an inline table, whose values become entries.
    private mutating func value(_ name: String) throws(UsageError) -> Value? {
        switch peek() {
        case "\"", "'": return .text(try quoted())
        case "[", "{":
            depth += 1
            defer { depth -= 1 }
            guard depth <= TOML.depthLimit else {
                throw UsageError(
                    "\(path):\(line): lists or tables are nested more than \(TOML.depthLimit) deep"
                )
            }
            if peek() == "[" { return .list(try list(name)) }
            try table(name)
            return nil
        default: return try word()
        }
    }

    private mutating func list(_ name: String) throws(UsageError) -> [Value] {
        place += 1
        var values: [Value] = []
        var count = 0
        while true {
            skip(lines: true)
            if peek() == "]" { break }
            if let value = try value("\(name)[\(count)]") { values.append(value) }
            count += 1
            skip(lines: true)
            if peek() == "]" { break }
            guard peek() == "," else { throw wrong("\",\" or \"]\" in the list \(name)") }
            place += 1
        }
        place += 1
        return values
    }

    private mutating func table(_ name: String) throws(UsageError) {
        place += 1
        skip(lines: false)
        if peek() == "}" { place += 1; return }
        while true {
            try pair(in: name + ".")
            skip(lines: false)
            let next = peek()
            guard next == "," || next == "}" else {
                throw wrong("\",\" or \"}\" in the table \(name)")
            }
            place += 1
            if next == "}" { return }
        }
    }

    /// Parses an unquoted value: a Boolean, number or date.
    private mutating func word() throws(UsageError) -> Value {
        let start = place
        func isPart(_ letter: Unicode.Scalar) -> Bool {
            !" \t\r\n,]}#".unicodeScalars.contains(letter)
        }
        while let next = peek(), isPart(next) { place += 1 }
        var word = string(start..<place)
        if word.wholeMatch(of: /\d{4}-\d\d-\d\d/) != nil, peek() == " ",
            let next = peek(1), ("0"..."9").contains(next)
        {
            place += 1
            while let next = peek(), isPart(next) { place += 1 }
            word = string(start..<place)
        }
        if word == "true" || word == "false" { return .flag(word == "true") }
        if let number = TOML.number(word) { return .number(number) }
        if word.wholeMatch(of: /\d{4}-\d\d-\d\d([Tt ]\d\d:\S+)?|\d\d:\d\d:\S+/) != nil {
            return .date(word)
        }
        place = start
        if hasSecrets { throw wrong("a value in straight quotes, a number, true or false") }
        if let first = word.unicodeScalars.first, "“”„‘’‚«»".unicodeScalars.contains(first) {
            throw UsageError("\(path):\(line): \(word) has typographic quotes: use straight ones")
        }
        throw word.isEmpty || word.first?.isWhitespace == true
            ? wrong("a value")
            : UsageError(
                "\(path):\(line): expected a value, found \(word): strings must be quoted, as in "
                    + "\"\(word)\""
            )
    }

    /// Returns `word` as a normalized decimal number, or `nil` if it is not a number.
    private static func number(_ word: String) -> String? {
        guard word.wholeMatch(of: /[+-]?[0-9a-zA-Z.+-]+(_[0-9a-zA-Z.+-]+)*/) != nil else {
            return nil
        }
        let plain = word.filter { $0 != "_" }
        for (prefix, radix) in [("0x", 16), ("0o", 8), ("0b", 2)] where plain.hasPrefix(prefix) {
            return Int(plain.dropFirst(2), radix: radix).map(String.init)
        }
        // Keep leading zeros, which are significant in a replication setting or rack name.
        if let whole = Int(plain) { return plain.hasPrefix("0") ? plain : String(whole) }
        let isNumber =
            plain.wholeMatch(of: /[+-]?(\d+(\.\d+)?([eE][+-]?\d+)?|inf|nan)/) != nil
        return isNumber ? String(plain.drop { $0 == "+" }) : nil
    }
}

// MARK: - Strings

extension TOML {
    private mutating func quoted() throws(UsageError) -> String {
        let start = line
        guard let quote = peek() else { throw wrong("a quoted string") }
        let isLong = peek(1) == quote && peek(2) == quote
        place += isLong ? 3 : 1
        if isLong {
            if peek() == "\r", peek(1) == "\n" { place += 1 }
            if peek() == "\n" { advanceLine() }
        }
        var text = String.UnicodeScalarView()
        while let next = peek(), isLong || next != "\n" {
            if next == quote {
                guard isLong else {
                    place += 1
                    return String(text)
                }
                let run = (0..<5).prefix { peek($0) == quote }.count
                place += run
                // Up to two quotes before the closing delimiter belong to the string.
                if run >= 3 {
                    text.append(contentsOf: repeatElement(quote, count: run - 3))
                    return String(text)
                }
                text.append(contentsOf: repeatElement(quote, count: run))
            } else if next == "\\", quote == "\"" {
                place += 1
                try escape(isLong, &text)
            } else {
                text.append(next)
                if next == "\n" { advanceLine() } else { place += 1 }
            }
        }
        let end = String(repeating: Character(quote), count: isLong ? 3 : 1)
        throw UsageError(
            "\(path):\(start): expected \(end) to close the string, found the end of the "
                + "\(isLong ? "file" : "line")"
        )
    }

    /// Parses the escape sequence after a backslash and appends the result to `text`.
    private mutating func escape(
        _ isLong: Bool, _ text: inout String.UnicodeScalarView
    ) throws(UsageError) {
        let short: [Unicode.Scalar: Unicode.Scalar] = [
            "b": "\u{8}", "t": "\t", "n": "\n", "f": "\u{C}", "r": "\r", "\"": "\"", "\\": "\\",
        ]
        guard let letter = peek() else { return }
        if let meant = short[letter] {
            place += 1
            text.append(meant)
        } else if let count = ["u": 4, "U": 8][letter] {
            let end = min(place + 1 + count, self.text.count)
            let digits = string(place + 1..<end)
            guard digits.count == count, let code = UInt32(digits, radix: 16),
                let meant = Unicode.Scalar(code)
            else { throw wrong("\(count) hexadecimal digits after \\\(letter)") }
            place = end
            text.append(meant)
        } else if isLong, " \t\r\n".unicodeScalars.contains(letter) {
            // A line continuation removes all the whitespace that follows it.
            while let next = peek(), " \t\r\n".unicodeScalars.contains(next) {
                if next == "\n" { advanceLine() } else { place += 1 }
            }
        } else {
            let shown = hasSecrets ? "" : " \\\(letter)"
            throw UsageError(
                "\(path):\(line): invalid escape sequence\(shown): write \\\\ for a "
                    + "backslash, or use single quotes")
        }
    }
}

// MARK: - Scanning

extension TOML {
    private func peek(_ distance: Int = 0) -> Unicode.Scalar? {
        place + distance < text.count ? text[place + distance] : nil
    }

    private func string(_ range: Range<Int>) -> String {
        var view = String.UnicodeScalarView()
        view.append(contentsOf: text[range])
        return String(view)
    }

    private mutating func advanceLine() {
        place += 1
        line += 1
    }

    /// Skips whitespace and comments, and also newlines if `lines` is true.
    private mutating func skip(lines: Bool) {
        while let next = peek() {
            switch next {
            case " ", "\t": place += 1
            case "\r" where peek(1) == "\n": place += 1
            case "#": while let next = peek(), next != "\n", next != "\r" { place += 1 }
            case "\n" where lines: advanceLine()
            default: return
            }
        }
    }

    /// Returns a syntax error for the current position.
    private func wrong(_ expected: String) -> UsageError {
        if let odd = peek(), odd != "\n",
            [.control, .format, .spaceSeparator].contains(odd.properties.generalCategory),
            odd != " "
        {
            let code = String(odd.value, radix: 16, uppercase: true)
            return UsageError(
                "\(path):\(line): expected \(expected), found the invisible character U+"
                    + String(repeating: "0", count: max(0, 4 - code.count)) + code)
        }
        if hasSecrets { return UsageError("\(path):\(line): expected \(expected)") }
        let rest = string(place..<min(place + 20, text.count)).prefix { !$0.isNewline }
        let found =
            place == text.count
            ? "the end of the file" : rest.isEmpty ? "the end of the line" : "\(rest)"
        return UsageError("\(path):\(line): expected \(expected), found \(found)")
    }
}
