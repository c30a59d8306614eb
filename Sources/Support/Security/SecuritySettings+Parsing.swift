import Flags
import Model

extension SecuritySettings {
    /// Parses the text of a file: JSON if `path` ends in `.json`, otherwise TOML.
    package init(
        text: String, path: String, environment: [String: String] = [:]
    ) throws(SecurityError) {
        let found = path.hasSuffix(".json") ? try Self.json(text, path) : try Self.toml(text, path)
        var entries: [String: Entry] = [:]
        for (spelled, entry) in found {
            let name = spelled.lowercased().replacing(/\[\d+\]/, with: "")
            if let first = entries[name], first.values != entry.values {
                throw SecurityError(
                    "\(entry.source): \(name) is already set at \(first.source) (names ignore case)"
                )
            }
            // U+FFFD means that the file had invalid UTF-8. Reject the value, because a secret
            // altered by decoding would not match the secret on other servers.
            guard !entry.values.contains(where: { $0.unicodeScalars.contains("\u{FFFD}") }) else {
                throw SecurityError("\(entry.source): \(name) is not UTF-8: save the file as UTF-8")
            }
            entries[name] = entry
        }
        self.init(path: path, entries: entries, environment: environment)
    }

    private static func toml(
        _ text: String, _ path: String
    ) throws(SecurityError) -> [(String, Entry)] {
        func texts(_ value: TOML.Value) -> [String] {
            switch value {
            case .text(let text), .number(let text), .date(let text): [text]
            case .flag(let isOn): ["\(isOn)"]
            case .list(let values): values.flatMap(texts)
            }
        }
        guard !text.utf8.contains(0) else {
            throw SecurityError("\(path) is not UTF-8: save the file as UTF-8")
        }
        // Convert bare CR line endings, or the first `#` comment would run to the end of the file.
        let text = String(text.map { $0 == "\r" ? "\n" : $0 })
        do throws(UsageError) {
            return try TOML(text, path: path, hasSecrets: true).entries.map { found in
                var entry = Entry(values: texts(found.value), source: "\(path):\(found.line)")
                if case .list = found.value { entry.isArray = true }
                return (found.name, entry)
            }
        } catch {
            throw SecurityError(error.message)
        }
    }

    private static func json(
        _ text: String, _ path: String
    ) throws(SecurityError) -> [(String, Entry)] {
        guard let root = try? JSON(Array(text.utf8)), root.fields != nil else {
            throw SecurityError("\(path) is not a valid JSON object")
        }
        return entries(in: root, named: nil, source: path)
    }

    /// Returns the scalars and arrays in a value, by their dotted names.
    private static func entries(in json: JSON, named name: String?, source: String)
        -> [(String, Entry)]
    {
        if let members = json.members {
            return members.sorted { $0.key < $1.key }.flatMap { key, value in
                entries(in: value, named: name.map { "\($0).\(key)" } ?? key, source: source)
            }
        }
        guard let items = json.items else {
            return [(name ?? "", Entry(values: [json.scalarText ?? ""], source: source))]
        }
        let all = items.flatMap { entries(in: $0, named: name, source: source) }
        let values = all.filter { $0.0 == name }.flatMap(\.1.values)
        return [(name ?? "", Entry(values: values, isArray: true, source: source))]
            + all.filter { $0.0 != name }
    }
}
