/// A sample TOML options file that lists every flag with its help and default, commented out.
public struct SampleFile {
    /// The width at which help text is wrapped.
    private static let columns = 100

    /// The content of the file.
    public private(set) var text = ""

    /// Generates top-level settings from `whole` (`weed server`), and a table for each of `parts`
    /// (`weed master`, `weed volume`).
    ///
    /// `about` is the header comment, without `#`. A file that `isComplete` also has the settings that
    /// only `whole` knows. They get no table, because TOML forbids one with the name of a setting (`s3`).
    public init(_ about: String, whole: Command, parts: [Command], isComplete: Bool = false) {
        let whole = whole.flags
        let parts = parts.map(\.flags)
        addComment(about)
        let ofParts = parts.map { $0.tableName + "." }
        for entry in whole.entries where isComplete || parts.contains(where: { $0.knows(entry) }) {
            if !ofParts.contains(where: { entry.names.first?.hasPrefix($0) == true }) { add(entry) }
        }
        for part in parts {
            let prefix = part.tableName + "."
            text += "\n[\(part.tableName)]\n"
            for entry in whole.entries where entry.names.first?.hasPrefix(prefix) == true {
                var entry = entry
                entry.names[0].removeFirst(prefix.count)
                add(entry)
            }
            for entry in part.entries
            where !whole.knows(entry) && !whole.knows(entry, behind: prefix) {
                add(entry)
            }
        }
    }

    private mutating func add(_ entry: HelpEntry) {
        guard let name = entry.names.first, entry.section != HelpEntry.foreign else { return }
        let choices = entry.choices.isEmpty ? "" : " (\(entry.choices.joined(separator: ", ")))"
        text += "\n"
        addComment(entry.help + choices)
        let value = entry.standard
        let isBare = value == "true" || value == "false" || Double(value) != nil
        let quoted = value.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"")
        text +=
            "#\(name.contains(".") ? "\"\(name)\"" : name) = \(isBare ? value : "\"\(quoted)\"")\n"
    }

    private mutating func addComment(_ remark: String) {
        for line in HelpText.wrap(remark, SampleFile.columns).split(
            separator: "\n", omittingEmptySubsequences: false)
        { text += line.isEmpty ? "#\n" : "# \(line)\n" }
    }
}

extension FlagReader {
    /// Returns whether this command accepts the primary name of `entry`, with `prefix` prepended.
    fileprivate func knows(_ entry: HelpEntry, behind prefix: String = "") -> Bool {
        entry.names.first.map { fileNames.contains(prefix + $0) } ?? true
    }
}
