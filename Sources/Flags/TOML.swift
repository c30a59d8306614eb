/// What a TOML file sets, as a flat list: each value by its full name and with its line.
///
/// `[master]` and `port = 9333` are `master.port`; a table in a list is `hosts[0].name`. Names with dots may be
/// quoted or not, and a name may have a value and names below it: flags are called so (`port`, `port.grpc`).
public struct TOML {
    /// A value.
    public enum Value: Equatable {
        /// A text.
        case text(String)
        /// A number, as Swift reads it: decimal, without underscores.
        case number(String)
        /// `true` or `false`.
        case flag(Bool)
        /// A date, a time or both, as it stands there.
        case date(String)
        /// Several values; tables among them are entries of their own.
        case list([Value])
    }

    /// One value and where it stands.
    public struct Entry: Equatable {
        /// Its table and its key, separated by dots.
        public let name: String
        /// What it is set to.
        public let value: Value
        /// The line it begins on, from 1.
        public let line: Int
    }

    /// Every value, in the order of the file.
    public private(set) var entries: [Entry] = []

    /// Tables and lists inside each other.
    static let depthLimit = 100

    private let path: String
    private let hasSecrets: Bool
    private let text: [Unicode.Scalar]
    private var place = 0
    private var line = 1
    private var depth = 0
    /// The lines of names that are taken.
    private var lines: [String: Int] = [:]

    /// Reads the text of the file at `path`, which errors name; with `hasSecrets` they quote no value.
    public init(_ text: String, path: String, hasSecrets: Bool = false) throws(UsageError) {
        self.path = path
        self.hasSecrets = hasSecrets
        // With carriage returns alone as line ends, the first comment would hide the whole file.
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
    /// `[name]`, or `[[name]]`, which is a new element of a list each time; returns what its names begin with.
    private mutating func header(_ counts: inout [String: Int]) throws(UsageError) -> String {
        let isElement = peek(1) == "["
        place += isElement ? 2 : 1
        var name = try key()
        // a table below a list belongs to the last element of that list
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

    /// A name, or several with dots between them, and the blanks around it.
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
    /// The value of `name`; `nil` for a table, whose values become entries.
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

    /// A value without quotes.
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

    /// A number as Swift reads it; `nil` for what is none.
    private static func number(_ word: String) -> String? {
        guard word.wholeMatch(of: /[+-]?[0-9a-zA-Z.+-]+(_[0-9a-zA-Z.+-]+)*/) != nil else {
            return nil
        }
        let plain = word.filter { $0 != "_" }
        for (prefix, radix) in [("0x", 16), ("0o", 8), ("0b", 2)] where plain.hasPrefix(prefix) {
            return Int(plain.dropFirst(2), radix: radix).map(String.init)
        }
        // leading zeros count in a replication setting or the name of a rack
        if let whole = Int(plain) { return plain.hasPrefix("0") ? plain : String(whole) }
        let isNumber =
            plain.wholeMatch(of: /[+-]?(\d+(\.\d+)?([eE][+-]?\d+)?|inf|nan)/) != nil
        return isNumber ? String(plain.drop { $0 == "+" }) : nil
    }
}

// MARK: - Text in quotes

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
                // quotes may stand right before the three that end it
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

    /// What stands behind a backslash.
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
            // a line that goes on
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

// MARK: - Letters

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

    /// Passes over blanks and remarks, and over ends of lines too if asked.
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

    /// An error at this place.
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
