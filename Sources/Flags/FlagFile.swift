/// Flags from a file: TOML, or a line each, `name=value`, `name: value` or `name value`.
///
/// Letter case in names does not count.
struct FlagFile {
    /// What a flag is set to.
    struct Value {
        /// The name as it is written.
        let name: String
        let written: WrittenValue
        /// Where, from 1.
        let line: Int
        /// Whether the name stands alone on its line, as a switch may.
        var isBare = false
    }

    /// Where it is; empty without one.
    let path: String
    /// Whether it is TOML, where a name that nobody knows is an error.
    private(set) var isStrict = false
    /// Values by lowercased name; of several the first counts.
    private(set) var values: [String: Value] = [:]
    /// Lines that may not mean what they seem to, if their lowercased name is that of a flag.
    private(set) var doubts: [(name: String, text: String)] = []

    /// No file.
    static let none = FlagFile()
    private init() { path = "" }

    /// Takes the text of the file at `path` apart.
    ///
    /// It is TOML if its name says so, or if it is valid TOML with a table or a list: a pipe has no name.
    init(_ text: String, path: String) throws(UsageError) {
        self.path = path
        guard !text.utf8.contains(0) else {
            throw UsageError("\(path) is not a text file: save it as UTF-8")
        }
        let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
            .map(\.trimmed)
        let name = path.split(separator: "/").last?.lowercased() ?? ""
        if name.hasSuffix(".toml") || name.contains(".toml.") {
            try read(TOML(text, path: path))
        } else if lines.contains(where: { $0.firstMatch(of: /^([^#=]*=\s*)?\[/) != nil }),
            let toml = try? TOML(text, path: path)
        {
            try read(toml)
        } else {
            read(lines)
        }
    }

    private mutating func read(_ toml: TOML) throws(UsageError) {
        isStrict = true
        for entry in toml.entries {
            let place = "\(path):\(entry.line): \(entry.name)"
            if let first = values[entry.name.lowercased()] {
                throw UsageError("\(place) is already set on line \(first.line)")
            }
            let text = try FlagFile.argument(entry.value, place)
            values[entry.name.lowercased()] = Value(
                name: entry.name, written: WrittenValue(exactly: text), line: entry.line)
        }
    }

    private mutating func read(_ lines: [Substring]) {
        var dashed: [Value] = []
        for (index, line) in lines.enumerated() {
            if line.isEmpty || ["#", ";", "//"].contains(where: line.hasPrefix) { continue }
            let end = line.firstIndex { "=:".contains($0) || $0.isWhitespace } ?? line.endIndex
            let name = String(line[..<end].drop { $0 == "-" })
            let rest = line[end...].trimmed
            let hasSign = rest.hasPrefix("=") || rest.hasPrefix(":")
            let written = WrittenValue(String(hasSign ? rest.dropFirst().trimmed : rest))
            let isQuoted = rest.hasPrefix("\"") || rest.hasPrefix("'")
            let isBare = !hasSign && !isQuoted && (written.text.isEmpty || rest == "\\")
            let value = Value(name: name, written: written, line: index + 1, isBare: isBare)
            if !line.hasPrefix("--") {
                add(value)
            } else if rest.hasPrefix("=") {
                dashed.append(value)
            } else {
                doubt(value, "--\(name) is a comment here; to set it, write \(name)=<value>")
            }
        }
        // SeaweedFS takes these for comments, so they must not override a line that it reads.
        for value in dashed where !value.name.isEmpty {
            if values[value.name.lowercased()] == nil {
                doubt(value, "--\(value.name) is read as a setting; start a comment with #")
            }
            add(value)
        }
    }

    private mutating func add(_ value: Value) {
        guard let first = values[value.name.lowercased()] else {
            values[value.name.lowercased()] = value
            return
        }
        guard first.written.text != value.written.text else { return }
        doubt(value, "\(value.name) is already set on line \(first.line), which counts")
    }

    private mutating func doubt(_ value: Value, _ text: String) {
        doubts.append((value.name.lowercased(), "\(path):\(value.line): \(text)"))
    }

    /// A value as the command line has it: lists with commas.
    private static func argument(
        _ value: TOML.Value, _ place: String
    ) throws(UsageError) -> String {
        switch value {
        case .text(let text), .number(let text): return text
        case .flag(let isOn): return "\(isOn)"
        case .date(let text):
            throw UsageError("\(place): no flag takes a date; quote it as a string: \"\(text)\"")
        case .list(let values):
            var parts: [String] = []
            for value in values {
                if case .list = value {
                    throw UsageError("\(place): nested lists are not supported")
                }
                let part = try argument(value, place)
                guard !part.contains(",") else {
                    throw UsageError(
                        "\(place): list items must not contain commas, found \"\(part)\"")
                }
                parts.append(part)
            }
            return parts.joined(separator: ",")
        }
    }
}
