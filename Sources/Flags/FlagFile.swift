/// Flags from a file: TOML if its name ends in `.toml`, else a line each, `name=value`, `name: value` or
/// `name value`, where `#`, `//` and `--` begin remarks.
struct FlagFile {
    /// What a flag is set to.
    struct Value {
        /// As it would stand on the command line.
        let text: String
        /// Where, from 1.
        let line: Int
        /// Whether the name stands alone on its line, as a switch may.
        var isBare = false
    }

    /// Where it is; empty without one.
    let path: String
    /// Values by name; of several the first counts.
    private(set) var values: [String: Value] = [:]

    /// No file.
    static let none = FlagFile()
    private init() { path = "" }

    /// Whether a name that nobody knows is an error.
    var isStrict: Bool { path.hasSuffix(".toml") }

    /// Takes the text of the file at `path` apart.
    init(_ text: String, path: String) throws(UsageError) {
        self.path = path
        guard !isStrict else {
            for entry in try TOML(text, path: path).entries {
                let place = "\(path):\(entry.line): \(entry.name)"
                values[entry.name] = Value(
                    text: try FlagFile.argument(entry.value, place), line: entry.line)
            }
            return
        }
        let text = text.trimmingPrefix("\u{FEFF}")
        for (index, line) in text.split(
            omittingEmptySubsequences: false, whereSeparator: \.isNewline
        )
        .enumerated() {
            let line = FlagFile.trimmed(line)
            if line.isEmpty || ["#", "//", "--"].contains(where: line.hasPrefix) { continue }
            let end = line.firstIndex { "=: ".contains($0) } ?? line.endIndex
            let name = String(line[..<end].drop { $0 == "-" })
            guard values[name] == nil else { continue }
            let rest = line[end...].drop(while: \.isWhitespace)
            values[name] = Value(
                text: FlagFile.trimmed(
                    rest.first.map { "=:".contains($0) } == true ? rest.dropFirst() : rest),
                line: index + 1, isBare: rest.isEmpty)
        }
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

    private static func trimmed(_ text: Substring) -> String {
        String(text.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
    }
}
