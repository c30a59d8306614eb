/// Reads the flags of one command: each is asked for once, by name, with its help.
///
/// The same calls make the help, the hints about misspelled names, and the errors. So nothing is thrown while
/// a command asks: when something was wrong, what it got is never used.
public final class FlagReader {
    /// One word of the command line.
    private struct Word {
        let text: String
        /// Its name and value if it is a flag.
        let flag: (name: String, value: String?)?
        var isTaken = false
    }

    /// A flag that was given.
    struct Found {
        let name: String
        let value: String?
        /// How a file or the environment spells the value.
        var written: WrittenValue?
        /// Which word it is; behind all of them when it comes from elsewhere.
        var place = Int.max
        var source = FlagSetting.Source.commandLine

        /// What a message begins with.
        var origin: String { source == .commandLine ? "" : "\(source): " }
    }

    private var words: [Word] = []
    /// Words from here on are no flags: they stand behind `--`.
    private var flagEnd: Int
    private var section = HelpEntry.options
    /// What was asked for, in this order.
    private(set) var entries: [HelpEntry] = []
    /// Whether somebody asked for help.
    private(set) var asksForHelp = false
    private var notesFound: [(place: Int, text: String)] = []
    private var refusals: [(place: Int, text: String)] = []
    private var wrongValues: [(place: Int, text: String)] = []
    var missing: [String] = []
    let sources: FlagSources
    private(set) var file = FlagFile.none
    /// Names that were asked for, lowercased.
    private(set) var asked: Set<String> = []
    /// The table of a TOML file that is for this command, and flags that are called otherwise there.
    private(set) var table: (name: String, spellings: [String: String]) = ("", [:])
    /// What a TOML file may call the flags that were asked for.
    private(set) var fileNames: [String] = []
    /// The table's name; empty without one.
    var tableName: String { table.name }
    var derivations: [String: Derivation] = [:]
    private var isFileClosed = false
    /// Whether flags are read without the environment, and whether that named the options file.
    private var isLocal = false, isFileInherited = false

    /// A reader of the words behind the command, and of what `sources` have beside them.
    init(_ arguments: [String], _ sources: FlagSources = .none) {
        self.sources = sources
        let end = arguments.firstIndex(of: "--")
        flagEnd = end ?? arguments.count
        for (place, text) in arguments.enumerated() {
            if place == end { continue }
            let isHelp = place < flagEnd && FlagReader.isHelp(text)
            if isHelp { asksForHelp = true }
            words.append(
                Word(
                    text: text, flag: place < flagEnd ? FlagReader.flag(text) : nil,
                    isTaken: isHelp))
        }
        for found in take(["options"], alone: nil) {
            guard let path = resolve(found, isList: false) else { continue }
            isFileInherited = found.source != .commandLine
            let text: String
            do {
                text = try sources.text(path)
            } catch {
                wrongValues.append((found.place, "cannot read -options=\(path): \(error)"))
                continue
            }
            do throws(UsageError) {
                file = try FlagFile(text, path: path)
            } catch {
                wrongValues.append((found.place, error.message))
            }
        }
        fileNames = []
    }

    /// The path of the `-options` file; `nil` if there is none.
    public var optionsPath: String? { file.path.isEmpty ? nil : file.path }

    /// Whether a word asks for help.
    static func isHelp(_ word: String) -> Bool {
        ["-h", "--h", "-help", "--help"].contains(word)
    }

    /// Takes `-name`, `--name`, `-name=value` apart; `nil` for anything else, negative numbers included.
    private static func flag(_ word: String) -> (name: String, value: String?)? {
        guard word.hasPrefix("-") else { return nil }
        let body = word.dropFirst(word.hasPrefix("--") ? 2 : 1)
        guard let first = body.first, first.isLetter else { return nil }
        let parts = body.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        return (String(parts[0]), parts.count > 1 ? String(parts[1]) : nil)
    }
}

// MARK: - Asking

extension FlagReader {
    /// Puts the flags that follow under a title of their own in the help.
    public func section(_ title: String) { section = title }

    /// Looks for the flags that follow in this table of a TOML file first; `spellings` has those that are called
    /// otherwise there.
    public func table(_ name: String, _ spellings: [String: String] = [:]) {
        table = (name, spellings)
    }

    /// What every flag is set to that was asked for so far; the file has nothing to say of those that follow.
    public func settings() -> [FlagSetting] {
        isFileClosed = true
        return entries.compactMap(FlagSetting.init)
    }

    /// Reads flags that must not be inherited, because servers give their names another meaning: only the
    /// command line and an options file that it names count.
    public func local<Value>(_ read: (FlagReader) -> Value) -> Value {
        isLocal = true
        defer { isLocal = false }
        return read(self)
    }

    /// A flag that has a value when it is not given.
    ///
    /// Given twice, the last one counts.
    public func value<Value: FlagValue>(
        _ name: String, or alias: String? = nil, default value: Value, _ help: String
    ) -> Value {
        let entry = add(name, alias, Value.self, value.argument, help)
        return read(entry) ?? value
    }

    /// A flag that may be left out.
    public func optional<Value: FlagValue>(
        _ name: String, or alias: String? = nil, as type: Value.Type = Value.self, _ help: String
    ) -> Value? {
        read(add(name, alias, type, "", help))
    }

    /// A flag that has to be given.
    public func required<Value: RequiredFlagValue>(
        _ name: String, as type: Value.Type = Value.self, _ help: String
    ) -> Value {
        let entry = add(name, nil, type, "", help, isRequired: true)
        if let value: Value = read(entry) { return value }
        missing.append(entry.value)
        return Value()
    }

    /// A switch: it stands alone, or has `true` or `false` as its value.
    public func isOn(_ name: String, default value: Bool = false, _ help: String) -> Bool {
        let entry = add(name, nil, Bool.self, value.argument, help, isSwitch: true)
        return read(entry, alone: "true") ?? value
    }

    /// A flag of the Go original that is taken and does nothing here.
    public func ignored(_ name: String, isSwitch: Bool = false, _ reason: String) {
        addForeign(name, "No effect: \(reason).")
        for found in take([name], alone: isSwitch ? "" : nil) {
            notesFound.append((found.place, "\(found.origin)-\(name) has no effect: \(reason)"))
        }
    }

    /// A switch of the Go original for something that is not here: only `=false` is taken.
    public func refused(_ name: String, _ reason: String) {
        addForeign(name, "Only =false is accepted: \(reason).")
        for found in take([name], alone: "")
        where found.value.flatMap(Bool.init(argument:)) != false {
            refusals.append((found.place, "\(found.origin)-\(name) is not supported: \(reason)"))
        }
    }

    private func addForeign(_ name: String, _ help: String) {
        entries.append(
            HelpEntry(names: [name], value: "-\(name)", help: help, section: HelpEntry.foreign))
    }

    /// The words that belong to no flag; ask for them last.
    public func arguments(_ name: String, isRequired: Bool, _ help: String) -> [String] {
        entries.append(
            HelpEntry(
                names: [], value: "<\(name)> ...", help: help, section: HelpEntry.arguments,
                isRequired: isRequired))
        let found = takeArguments(limit: .max)
        if found.isEmpty, isRequired { missing.append("<\(name)> ...") }
        return found
    }

    /// A word that belongs to no flag and has to be there; ask for it last.
    public func argument(_ name: String, _ help: String) -> String {
        let found = optionalArgument(name, isRequired: true, help)
        if found == nil { missing.append("<\(name)>") }
        return found ?? ""
    }

    /// A word that belongs to no flag and may be left out; ask for it last.
    public func optionalArgument(_ name: String, _ help: String) -> String? {
        optionalArgument(name, isRequired: false, help)
    }

    private func optionalArgument(_ name: String, isRequired: Bool, _ help: String) -> String? {
        entries.append(
            HelpEntry(
                names: [], value: "<\(name)>", help: help, section: HelpEntry.arguments,
                isRequired: isRequired))
        return takeArguments(limit: 1).first
    }
}

// MARK: - Reading

extension FlagReader {
    func add<Value: FlagValue>(
        _ name: String, _ alias: String?, _ type: Value.Type, _ standard: String, _ help: String,
        isRequired: Bool = false, isSwitch: Bool = false
    ) -> HelpEntry {
        let entry = HelpEntry(
            names: [name] + (alias.map { [$0] } ?? []),
            value: isSwitch ? "-\(name)" : "-\(name) <\(name)>", help: help,
            choices: Value.choices, standard: standard, section: section, isRequired: isRequired)
        entries.append(entry)
        return entry
    }

    /// The last value of a flag; `nil` when there is none, or none that makes sense.
    private func read<Value: FlagValue>(_ entry: HelpEntry, alone: String? = nil) -> Value? {
        read(entry, alone: alone) { found in
            found.written.map { accept($0, found) } == false ? nil : found.value
        }
    }

    /// The same; `interpret` gives the text of a value, or reports why it has none.
    func read<Value: FlagValue>(
        _ entry: HelpEntry, alone: String? = nil, interpret: (Found) -> String?
    ) -> Value? {
        var last: Value?
        for found in take(entry.names, alone: alone) {
            let form = alone == nil ? " <\(entry.names[0])>" : "=<true|false>"
            let flag = "'-\(found.name)\(form)'"
            guard found.value != nil else {
                reject("\(found.origin)Missing value for \(flag)", found)
                continue
            }
            guard let text = interpret(found) else { continue }
            last = Value(argument: text)
            // switches and choices are shown as they were understood
            let understood = alone == nil && Value.choices.isEmpty ? nil : last?.argument
            entries[entries.count - 1].given = (understood ?? text, found.source)
            guard last == nil else { continue }
            var problem = "\(found.origin)The value '\(text)' is invalid for \(flag)"
            if let end = Value.choices.last {
                let others = Value.choices.dropLast().map { "'\($0)'" }.joined(separator: ", ")
                problem += ". Please provide one of \(others) or '\(end)'."
            }
            reject(problem, found)
        }
        return last
    }

    /// Takes a flag out of the command line, wherever it stands.
    ///
    /// What follows it is its value, unless it says `=`. One that may stand alone means `alone` then, and takes
    /// only `true` or `false` from the next word: `-readonly 1` names a volume.
    private func take(_ names: [String], alone: String?) -> [Found] {
        let lowercased = names.map { $0.lowercased() }
        asked.formUnion(lowercased)
        var found: [Found] = []
        for place in words.indices {
            guard let flag = words[place].flag, !words[place].isTaken,
                lowercased.contains(flag.name.lowercased())
            else { continue }
            words[place].isTaken = true
            var value = flag.value
            if value == nil, place + 1 < flagEnd, FlagReader.isArgument(words[place + 1].text),
                alone == nil || ["true", "false"].contains(words[place + 1].text.lowercased())
            {
                value = words[place + 1].text
                words[place + 1].isTaken = true
            }
            found.append(Found(name: flag.name, value: value ?? alone, place: place))
        }
        let keys = isFileClosed ? [] : names.flatMap(inTable) + names
        fileNames += keys
        guard found.isEmpty else { return found }
        if !isLocal, let found = inEnvironment(names) { return [found] }
        guard !(isLocal && isFileInherited) else { return [] }
        let written = file.isStrict || isFileClosed ? keys : names
        return inFile(names[0], keys: written, alone: alone).map { [$0] } ?? []
    }

    /// What a flag is called in the command's own table of a TOML file.
    private func inTable(_ name: String) -> [String] {
        guard !table.name.isEmpty else { return [] }
        let spellings = [name] + (table.spellings[name].map { [$0] } ?? [])
        return spellings.map { "\(table.name).\($0)" }
    }

    private func takeArguments(limit: Int) -> [String] {
        var found: [String] = []
        for place in words.indices where found.count < limit && isFreeArgument(place) {
            words[place].isTaken = true
            found.append(words[place].text)
        }
        return found
    }

    private func isFreeArgument(_ place: Int) -> Bool {
        !words[place].isTaken && (place >= flagEnd || FlagReader.isArgument(words[place].text))
    }

    /// Whether a word before `--` can be a value or an argument; `-` alone often means standard input.
    private static func isArgument(_ word: String) -> Bool { !word.hasPrefix("-") || word == "-" }
}

// MARK: - Problems

extension FlagReader {
    func note(_ text: String, _ found: Found) { notesFound.append((found.place, text)) }

    func reject(_ text: String, _ found: Found) { wrongValues.append((found.place, text)) }

    /// What was taken but has no effect, one line each, in the order of the command line.
    var notes: [String] {
        var notes = notesFound.sorted { $0.place < $1.place }.map(\.text)
        notes += strangers.filter { !$0.isWrong }.map(\.text)
        notes += file.doubts.filter { asked.contains($0.name) }.map(\.text)
        // what is started by hand is not told of the settings of others
        guard entries.contains(where: { $0.section == HelpEntry.foreign }) else { return notes }
        let known = Set(asked.map(FlagSources.variableName))
        let idle = sources.names().filter { !known.contains($0) && sources.setting($0) != nil }
            .sorted()
        if !idle.isEmpty {
            notes.append(
                "these environment variables have no effect: \(idle.joined(separator: ", "))")
        }
        return notes
    }

    /// What is wrong with the flags that were given.
    var problem: String? {
        if let first = refusals.min(by: { $0.place < $1.place }) { return first.text }
        // those without effect are no advice
        let known =
            entries.filter { $0.section != HelpEntry.foreign }.flatMap(\.names)
            + ["h", "help", "options"]
        for word in words where !word.isTaken {
            if let flag = word.flag { return Spelling.hint(unknown: flag.name, known: known) }
        }
        return wrongValues.min { $0.place < $1.place }?.text
            ?? strangers.first(where: \.isWrong)?.text
    }

    /// What is missing on the command line, or too much.
    var mismatch: String? {
        if let first = missing.first { return "Missing expected argument '\(first)'" }
        let rest = words.indices.filter { !words[$0].isTaken }
        if let odd = rest.first(where: { !isFreeArgument($0) }) {
            return "Unknown option '\(words[odd].text)'"
        }
        let names = rest.map { "'\(words[$0].text)'" }
        return switch names.count {
        case 0: nil
        case 1: "Unexpected argument \(names[0])"
        default: "\(names.count) unexpected arguments: \(names.joined(separator: ", "))"
        }
    }
}
