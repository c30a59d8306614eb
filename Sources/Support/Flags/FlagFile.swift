/// A parsed options file: TOML, or lines of `name=value`, `name: value` or `name value`.
///
/// Names are case-insensitive.
struct FlagFile {
    /// One setting in the file.
    struct Value {
        /// The name with its letter case preserved.
        let name: String
        let written: WrittenValue
        /// The line number, starting at 1.
        let line: Int
        /// Whether the line has a name but no value, which is valid for a Boolean flag.
        var isBare = false
    }

    /// The path of the file, or an empty string if there is none.
    let path: String
    /// Whether the file is TOML, in which an unknown name is an error.
    private(set) var isStrict = false
    /// The settings by lowercased name.
    private(set) var values: [String: Value] = [:]
    /// Warnings about ambiguous lines, each shown only if `name` is a declared flag.
    private(set) var warnings: [(name: String, text: String)] = []
    /// The later values of the names that are set again, by lowercased name.
    private(set) var repetitions: [String: [String]] = [:]

    static let none = FlagFile()
    private init() { path = "" }

    /// Parses `text`, the content of the file at `path`.
    ///
    /// The format is TOML if the name has a `.toml` extension. Text that is valid TOML and contains
    /// a table or list is also read as TOML, because `path` may be a pipe such as `/dev/stdin`.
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
            let isList = if case .list = entry.value { true } else { false }
            values[entry.name.lowercased()] = Value(
                name: entry.name, written: WrittenValue(exactly: text, isList: isList),
                line: entry.line)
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
                warn(value, "--\(name) is a comment here; to set it, write \(name)=<value>")
            }
        }
        // Add the `--name=value` lines last, so that they cannot override a regular line. SeaweedFS
        // treats them as comments.
        for value in dashed where !value.name.isEmpty {
            if values[value.name.lowercased()] == nil {
                warn(value, "--\(value.name) is read as a setting; start a comment with #")
            }
            add(value, isDashed: true)
        }
    }

    private mutating func add(_ value: Value, isDashed: Bool = false) {
        guard let first = values[value.name.lowercased()] else {
            values[value.name.lowercased()] = value
            return
        }
        guard first.written.text != value.written.text else { return }
        // A line that begins with two dashes may be meant as a comment.
        if !isDashed {
            repetitions[value.name.lowercased(), default: []].append(value.written.text)
        }
        warn(value, "\(value.name) is already set on line \(first.line), which counts")
    }

    private mutating func warn(_ value: Value, _ text: String) {
        warnings.append((value.name.lowercased(), "\(path):\(value.line): \(text)"))
    }

    /// Converts a TOML value to command-line form, joining lists with commas.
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
