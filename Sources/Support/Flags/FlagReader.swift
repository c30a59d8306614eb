/// Declares and parses the flags of one command.
///
/// A command reads each flag with one call, passing the flag's name and help text. The same call
/// declares the flag for the help output and for spelling suggestions, so every call must run even
/// after an invalid value. The reader therefore collects errors instead of throwing, and the
/// command runs only if there are no errors.
public final class FlagReader {
    /// One word of the command line.
    private struct Word {
        let text: String
        /// The name and value, if the word is a flag.
        let flag: (name: String, value: String?)?
        var isTaken = false
    }

    /// One occurrence of a flag on the command line, in the environment or in a file.
    struct Found {
        let name: String
        let value: String?
        /// The value as written in a file or the environment; `nil` for the command line.
        var written: WrittenValue?
        /// The index on the command line, or `Int.max` for other sources.
        var place = Int.max
        var source = FlagSetting.Source.commandLine

        /// The prefix that names the source in a message.
        var origin: String { source == .commandLine ? "" : "\(source): " }
    }

    private var words: [Word] = []
    /// The index of the first word after `--`, where flag parsing stops.
    private var flagEnd: Int
    private var section = HelpEntry.options
    /// The declared flags and arguments, in declaration order.
    private(set) var entries: [HelpEntry] = []
    /// Whether the command line contains a help flag.
    private(set) var asksForHelp = false
    private var notesFound: [(place: Int, text: String)] = []
    private var refusals: [(place: Int, text: String)] = []
    private var wrongValues: [(place: Int, text: String)] = []
    var missing: [String] = []
    let sources: FlagSources
    private(set) var file = FlagFile.none
    /// The lowercased names of the declared flags.
    private(set) var asked: Set<String> = []
    /// The command's TOML table, and the alternative names of flags in that table.
    private(set) var table: (name: String, spellings: [String: String]) = ("", [:])
    /// The TOML keys that can set the declared flags.
    private(set) var fileNames: [String] = []
    /// The name of the TOML table, or an empty string if there is none.
    var tableName: String { table.name }
    var derivations: [String: Derivation] = [:]
    private var isFileClosed = false
    /// The state that restricts where flags are read from.
    ///
    /// `isLocal` is true while `local(_:)` runs. `isFileInherited` is true if the options file was
    /// named by an environment variable instead of on the command line.
    private var isLocal = false
    private var isFileInherited = false
    private var isCommandLineOnly = false
    private var synonyms: [String: [String]] = [:]
    /// The flags that ``lists(_:)`` has declared.
    var listNames: Set<String> = []
    private(set) var advice: [String: String] = [:]

    /// Creates a reader for the arguments after the command name, and loads the options file.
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

    /// The lowercased names of the flags on the command line, as they are spelled there.
    public var commandLineFlags: Set<String> {
        Set(words.compactMap { $0.flag?.name.lowercased() })
    }

    /// Whether `name` is a declared flag that needs a value.
    func takesValue(_ name: String) -> Bool {
        name.lowercased() == "options" || entry(name)?.isSwitch == false
    }

    /// Returns the declaration of a supported flag.
    func entry(_ name: String) -> HelpEntry? {
        entries.first {
            $0.section != HelpEntry.foreign
                && $0.spellings.contains { $0.lowercased() == name.lowercased() }
        }
    }

    static func isHelp(_ word: String) -> Bool {
        ["-h", "--h", "-help", "--help"].contains(word)
    }

    /// Splits `-name`, `--name` or `-name=value`; returns `nil` for other words, such as `-1`.
    static func flag(_ word: String) -> (name: String, value: String?)? {
        guard word.hasPrefix("-") else { return nil }
        let body = word.dropFirst(word.hasPrefix("--") ? 2 : 1)
        guard let first = body.first, first.isLetter else { return nil }
        let parts = body.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        return (String(parts[0]), parts.count > 1 ? String(parts[1]) : nil)
    }
}

// MARK: - Declaring flags

extension FlagReader {
    /// Starts a help section for the flags declared after this call.
    public func section(_ title: String) { section = title }

    /// Sets the TOML table in which subsequent flags are looked up first.
    ///
    /// `spellings` maps flag names to alternative keys in that table.
    public func table(_ name: String, _ spellings: [String: String] = [:]) {
        table = (name, spellings)
    }

    /// Returns the effective settings of the flags declared so far.
    ///
    /// Flags declared after this call are not read from the options file.
    public func settings() -> [FlagSetting] {
        isFileClosed = true
        return entries.compactMap(FlagSetting.init)
    }

    /// Calls `read`, ignoring the environment for the flags that it reads.
    ///
    /// An options file applies only if the command line names it. This keeps a server's setting,
    /// such as `WEED_DIR`, from affecting a client command.
    public func local<Value>(_ read: (FlagReader) -> Value) -> Value {
        isLocal = true
        defer { isLocal = false }
        return read(self)
    }

    /// Calls `read`, ignoring the environment and the options file for the flags that it reads.
    public func commandLineOnly<Value>(_ read: (FlagReader) -> Value) -> Value {
        isCommandLineOnly = true
        defer { isCommandLineOnly = false }
        return read(self)
    }

    /// Accepts `synonym` for the flag `name`; call this before reading the flag.
    ///
    /// A synonym applies only to the command line, because a variable or setting of that name may
    /// be meant for another command.
    public func accept(_ synonym: String, for name: String) {
        synonyms[name, default: []].append(synonym)
    }

    /// Accepts the switch `word` for `-name=value`; call this before reading the flag.
    public func accept(_ word: String, for name: String, value: String) {
        for place in words.indices
        where words[place].flag?.name == word && words[place].flag?.value == nil {
            words[place] = Word(text: words[place].text, flag: (name, value))
        }
    }

    /// Adds a sentence to the error for an invalid value of the flag `name`, or for that missing argument.
    ///
    /// The advice on `<command>` follows the error for an unknown subcommand.
    public func advise(on name: String, _ text: String) { advice[name] = text }

    /// Returns this machine's own default for a flag, or `nil` if it has none.
    ///
    /// An options file replaces the machine's configuration, since it may describe another cluster.
    /// If the default cannot be determined, the command runs with a warning.
    public func machineDefault<Value: FlagValue>(_ name: String, isAnnounced: Bool) -> Value? {
        do {
            guard optionsPath == nil, let found = try sources.machineDefault(name) else {
                return nil
            }
            if isAnnounced { warn("using -\(name)=\(found.value) from \(found.path)") }
            return Value(argument: found.value)
        } catch {
            warn("\(error)")
            return nil
        }
    }

    /// Adds a warning to print before the command runs.
    public func warn(_ text: String) { notesFound.append((.max, text)) }

    /// Reads a flag that has a default; if it is repeated and no list, the last value wins.
    public func value<Value: FlagValue>(
        _ name: String, or alias: String? = nil, default value: Value, _ help: String
    ) -> Value {
        let entry = add(name, alias, Value.self, value.argument, help)
        return read(entry) ?? value
    }

    /// Returns whether a flag that has been read was set, even if only to its default.
    package func isSet(_ name: String) -> Bool { entry(name)?.given != nil }

    /// Reads an optional flag.
    public func optional<Value: FlagValue>(
        _ name: String, or alias: String? = nil, as type: Value.Type = Value.self, _ help: String
    ) -> Value? {
        read(add(name, alias, type, "", help))
    }

    /// Reads a required flag.
    public func required<Value: RequiredFlagValue>(
        _ name: String, as type: Value.Type = Value.self, _ help: String
    ) -> Value {
        let entry = add(name, nil, type, "", help, isRequired: true)
        if let value: Value = read(entry) { return value }
        missing.append(entry.value)
        return Value()
    }

    /// Reads a Boolean flag, which is true if given without a value.
    public func isOn(_ name: String, default value: Bool = false, _ help: String) -> Bool {
        let entry = add(name, nil, Bool.self, value.argument, help, isSwitch: true)
        return read(entry, alone: "true") ?? value
    }

    /// Declares a SeaweedFS flag that is accepted with a warning and has no effect.
    ///
    /// Set `isSwitch` for a Boolean flag, which may be given without a value.
    public func ignored(_ name: String, isSwitch: Bool = false, _ reason: String) {
        addForeign(name, "Ignored")
        for found in take([name], alone: isSwitch ? "" : nil) {
            notesFound.append((found.place, "\(found.origin)-\(name) has no effect: \(reason)"))
        }
    }

    /// Declares a Boolean SeaweedFS flag for an unsupported feature; only `=false` is accepted.
    public func refused(_ name: String, _ reason: String) {
        addForeign(name, "Unsupported")
        for found in take([name], alone: "")
        where found.value.flatMap(Bool.init(argument:)) != false {
            refusals.append((found.place, "\(found.origin)-\(name) is not supported: \(reason)"))
        }
    }

    private func addForeign(_ name: String, _ help: String) {
        entries.append(
            HelpEntry(names: [name], value: "-\(name)", help: help, section: HelpEntry.foreign))
    }

    /// Reads all positional arguments; call this after reading the flags.
    ///
    /// Arguments that do not satisfy `isWanted` are left for a later call.
    public func arguments(
        _ name: String, isRequired: Bool, _ help: String,
        where isWanted: (String) -> Bool = { _ in true }
    ) -> [String] {
        entries.append(
            HelpEntry(
                names: [], value: "<\(name)> ...", help: help, section: HelpEntry.arguments,
                isRequired: isRequired))
        let found = takeArguments(limit: .max, where: isWanted)
        if found.isEmpty, isRequired { missing.append("<\(name)> ...") }
        return found
    }

    /// Reads a required positional argument; call this after reading the flags.
    public func argument(_ name: String, _ help: String) -> String {
        let found = optionalArgument(name, isRequired: true, help)
        if found == nil { missing.append("<\(name)>") }
        return found ?? ""
    }

    /// Reads an optional positional argument; call this after reading the flags.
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
            choices: Value.choices, standard: standard, section: section, isRequired: isRequired,
            synonyms: synonyms[name] ?? [], isSwitch: isSwitch)
        entries.append(entry)
        return entry
    }

    /// Returns the last value of a flag, or `nil` if it is unset or invalid.
    ///
    /// For a Boolean flag, `alone` is the value to use if the flag is given without one.
    private func read<Value: FlagValue>(_ entry: HelpEntry, alone: String? = nil) -> Value? {
        read(entry, alone: alone) { found in
            found.written.map { accept($0, found) } == false ? nil : found.value
        }
    }

    /// Like `read(_:alone:)`, but passes each occurrence of the flag through `interpret` first.
    ///
    /// `interpret` returns the text to parse, or records an error and returns `nil`.
    func read<Value: FlagValue>(
        _ entry: HelpEntry, alone: String? = nil, interpret: (Found) -> String?
    ) -> Value? {
        var last: Value?
        let all = take(entry.names, alone: alone)
        if Value.isList || listNames.contains(entry.names[0]) { refuseRepetition(of: all) }
        for found in all {
            let form = alone == nil ? " <\(entry.names[0])>" : "=<true|false>"
            let flag = "'-\(found.name)\(form)'"
            guard found.value != nil else {
                reject("\(found.origin)Missing value for \(flag)", found)
                continue
            }
            guard let text = interpret(found) else { continue }
            last = Value(argument: text)
            // Record Booleans and enumerations in their canonical spelling.
            let understood = alone == nil && Value.choices.isEmpty ? nil : last?.argument
            entries[entries.count - 1].given = (understood ?? text, found.source)
            guard last == nil else { continue }
            var problem = "\(found.origin)The value '\(text)' is invalid for \(flag)"
            if let end = Value.choices.last {
                let others = Value.choices.dropLast().map { "'\($0)'" }.joined(separator: ", ")
                problem += ". Please provide one of \(others) or '\(end)'."
            }
            if let text = advice[entry.names[0]] {
                problem += (problem.hasSuffix(".") ? " " : ". ") + text
            }
            reject(problem, found)
        }
        return last
    }

    /// Consumes all occurrences of a flag, falling back to the environment and then the options
    /// file.
    ///
    /// Without `=`, the next word is the value. For a Boolean flag, `alone` is the implied value,
    /// and the next word is consumed only if it is `true` or `false`: in `-readonly 1`, 1 is a
    /// volume id.
    private func take(_ names: [String], alone: String?) -> [Found] {
        let lowercased = (names + synonyms[names[0], default: []]).map { $0.lowercased() }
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
        guard !isCommandLineOnly else { return found }
        asked.formUnion(names.map { $0.lowercased() })
        let keys = isFileClosed ? [] : names.flatMap(inTable) + names
        fileNames += keys
        guard found.isEmpty else { return found }
        if !isLocal, let found = inEnvironment(names) { return [found] }
        guard !(isLocal && isFileInherited) else { return [] }
        let written = file.isStrict || isFileClosed ? keys : names
        return inFile(names[0], keys: written, alone: alone).map { [$0] } ?? []
    }

    /// Returns the keys of a flag in the command's TOML table.
    private func inTable(_ name: String) -> [String] {
        guard !table.name.isEmpty else { return [] }
        let spellings = [name] + (table.spellings[name].map { [$0] } ?? [])
        return spellings.map { "\(table.name).\($0)" }
    }

    private func takeArguments(limit: Int, where isWanted: (String) -> Bool = { _ in true })
        -> [String]
    {
        var found: [String] = []
        for place in words.indices
        where found.count < limit && isFreeArgument(place) && isWanted(words[place].text) {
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

    /// Warnings about ignored or ambiguous settings, one line each, in command-line order.
    var notes: [String] {
        var notes = notesFound.sorted { $0.place < $1.place }.map(\.text)
        notes += unknownKeys.filter { !$0.isError }.map(\.text)
        notes += file.warnings.filter { asked.contains($0.name) }.map(\.text)
        // Only servers should warn about unused environment variables; a client may simply share a
        // server's environment. Declaring unsupported SeaweedFS flags, which mainly the servers do,
        // is taken as the sign of a server.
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

    /// The first error about an unsupported, unknown or invalid flag.
    var problem: String? {
        if let first = refusals.min(by: { $0.place < $1.place }) { return first.text }
        // Do not suggest SeaweedFS flags that are ignored or refused.
        let known =
            entries.filter { $0.section != HelpEntry.foreign }.flatMap(\.spellings)
            + ["h", "help", "options"]
        for word in words where !word.isTaken {
            if let flag = word.flag { return Spelling.hint(unknown: flag.name, known: known) }
        }
        return wrongValues.min { $0.place < $1.place }?.text
            ?? unknownKeys.first(where: \.isError)?.text
    }

    /// The error about missing or unexpected arguments, if any.
    var mismatch: String? {
        if let first = missing.first {
            return "Missing expected argument '\(first)'" + (advice[first].map { ". \($0)" } ?? "")
        }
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
