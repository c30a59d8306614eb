/// One flag or argument as its help shows it.
struct HelpEntry {
    static let options = "Options"
    static let arguments = "Arguments"
    /// The section for *foreign* flags: those of SeaweedFS that have no effect here.
    static let foreign = "SeaweedFS compatibility flags"

    /// The flag's name and alias without dashes; empty for a positional argument.
    var names: [String]
    /// The usage syntax, such as `-dir <dir>` or `<file>`.
    var value: String
    var help: String
    var choices: [String] = []
    /// The default value, or an empty string if there is none.
    var standard = ""
    var section: String
    var isRequired = false
    /// The value that was set, and its origin.
    var given: (text: String, source: FlagSetting.Source)?
    /// Further names, which are accepted only on the command line.
    var synonyms: [String] = []
    var isSwitch = false

    /// Every name that the command line accepts.
    var spellings: [String] { names + synonyms }

    fileprivate var label: String {
        guard let name = names.first else { return String(value.prefix { $0 != " " }) }
        return spellings.map { "-\($0)" }.joined(separator: ", ") + (isSwitch ? "" : " <\(name)>")
    }

    fileprivate var text: String {
        let facts = [
            choices.isEmpty ? "" : "values: \(choices.joined(separator: ", "))",
            standard.isEmpty ? "" : "default: \(standard)",
        ].filter { !$0.isEmpty }
        return facts.isEmpty ? help : "\(help) (\(facts.joined(separator: "; ")))"
    }
}

/// The help of one command.
struct HelpText {
    /// The column in which explanations begin.
    private static let column = 26
    /// The number of entries above which a usage line lists only the required ones.
    private static let usageLimit = 12

    private let columns: Int
    private(set) var text = ""

    /// Renders the help of `command`, which is invoked as `path`, wrapped at `columns`.
    init(_ command: Command, path: String, _ entries: [HelpEntry], columns: Int) {
        self.columns = columns
        text = HelpText.wrap("OVERVIEW: \(command.summary)", columns)
        if !command.details.isEmpty { text += "\n\n" + HelpText.wrap(command.details, columns) }
        text += "\n\nUSAGE: \(path)\(HelpText.usage(command, entries))\n"
        if let original = command.original { text += "\nALIAS OF: \(original)\n" }
        var heading = ""
        for subcommand in command.listed {
            if subcommand.heading != heading { text += "\n\(subcommand.heading.uppercased()):\n" }
            heading = subcommand.heading
            add(subcommand.name, subcommand.summary)
        }
        var sections: [String] = []
        for entry in entries where !sections.contains(entry.section) {
            sections.append(entry.section)
        }
        // The order is Arguments, the named sections as declared, Options, and the foreign flags.
        // Options is always shown, because it lists `-h`.
        let last = [HelpEntry.options] + sections.filter { $0 == HelpEntry.foreign }
        let first = sections.contains(HelpEntry.arguments) ? [HelpEntry.arguments] : []
        for section in first + sections.filter({ !(first + last).contains($0) }) + last {
            text += "\n\(section.uppercased()):\n"
            let members = entries.filter { $0.section == section }
            if section == HelpEntry.foreign {
                addForeign(members)
            } else {
                for entry in members { add(entry.label, entry.text) }
            }
            guard section == HelpEntry.options else { continue }
            // Every command accepts `-options`, but it is listed only for those with foreign flags,
            // which are mainly the servers.
            if sections.contains(HelpEntry.foreign) {
                add(
                    "-options <options>",
                    """
                    Read flags from a file: TOML if its name ends in .toml (see `weed scaffold`), \
                    otherwise one name=value per line. The environment (WEED_PORT for -port) and \
                    the command line override it.
                    """)
            }
            add("-h, --help", "Show help information.")
        }
        guard !command.commands.isEmpty else { return }
        let words = path.split(separator: " ", maxSplits: 1)
        let deeper = words.count > 1 ? "\(words[1]) " : ""
        text += "\n  See '\(words[0]) help \(deeper)<subcommand>' for detailed help."
    }

    /// Lists only the names of SeaweedFS's flags, because a command explains each one that is used.
    ///
    /// The `help` of a foreign flag says how it is treated, and flags with the same treatment share
    /// one entry.
    private mutating func addForeign(_ entries: [HelpEntry]) {
        for treatment in Set(entries.map(\.help)).sorted() {
            add(
                treatment,
                entries.filter { $0.help == treatment }.map(\.value).joined(separator: ", "))
        }
    }

    private static func usage(_ command: Command, _ entries: [HelpEntry]) -> String {
        guard !command.isGroup else { return " <subcommand>" }
        // List flags before positional arguments.
        let own = entries.filter { $0.section != HelpEntry.foreign }
        var shown = own.filter { !$0.names.isEmpty } + own.filter { $0.names.isEmpty }
        let isLong = shown.count > usageLimit
        if isLong { shown.removeAll { !$0.isRequired } }
        return (isLong ? " <options>" : "")
            + shown.map { $0.isRequired ? " \($0.value)" : " [\($0.value)]" }.joined()
    }

    private mutating func add(_ label: String, _ help: String) {
        let lines = HelpText.wrap(help, columns - HelpText.column).split(
            separator: "\n", omittingEmptySubsequences: false)
        let margin = String(repeating: " ", count: HelpText.column)
        var label = "  \(label)"
        if label.count < HelpText.column {
            label += margin.dropFirst(label.count)
        } else {
            label += "\n\(margin)"
        }
        text += label + lines.joined(separator: "\n\(margin)") + "\n"
    }

    /// Wraps `text` at spaces, without splitting long words.
    ///
    /// All lines but the last reserve one column for a trailing space.
    static func wrap(_ text: String, _ columns: Int) -> String {
        var lines = [""]
        let words = text.split(separator: " ", omittingEmptySubsequences: false)
        for (place, word) in words.enumerated() {
            // Preserve explicit line breaks.
            let pieces = word.split(separator: "\n", omittingEmptySubsequences: false)
            let room = place == words.count - 1 && pieces.count == 1 ? columns : columns - 1
            let last = lines[lines.count - 1]
            if place == 0 {
                lines[0] = String(pieces[0])
            } else if last.count + 1 + pieces[0].count <= room {
                lines[lines.count - 1] += " \(pieces[0])"
            } else {
                lines.append(String(pieces[0]))
            }
            lines += pieces.dropFirst().map(String.init)
        }
        return lines.joined(separator: "\n")
    }
}
