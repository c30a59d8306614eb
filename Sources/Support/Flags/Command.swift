/// The implementation of a command.
public protocol Runnable {
    /// Validates the flag values, and throws a ``UsageError`` if they are unacceptable.
    func check() throws
    /// Runs the command.
    func run() throws
}

extension Runnable {
    /// Accepts all flag values by default.
    public func check() throws {}
}

/// An error in the command line or configuration.
public struct UsageError: Error, CustomStringConvertible {
    /// A description of the mistake, with a hint.
    public let message: String

    /// The message.
    public var description: String { message }

    /// Creates an error with the given message.
    public init(_ message: String) { self.message = message }

    /// Returns this error, extended to say where the flags that its message mentions were set.
    ///
    /// Only flags that come from a file or the environment get this note.
    func naming(placesOf settings: [FlagSetting]) -> UsageError {
        let words = message.split { " =:,".contains($0) }
        let places = settings.filter {
            ![.standard, .commandLine].contains($0.source) && words.contains("-\($0.name)")
        }
        return UsageError(message + places.map { " (-\($0.name) is set by \($0.source))" }.joined())
    }
}

/// A node in the command tree: a runnable command or a group of subcommands.
public struct Command: Sendable {
    /// The name used on the command line.
    public let name: String
    /// A one-sentence description for the help.
    private(set) var summary: String
    /// Further help text, such as examples.
    let details: String
    /// The subcommands as the help lists them, which may name one under several headings.
    let listed: [Command]
    /// The heading under which the help of the parent lists this command.
    private(set) var heading = "Subcommands"
    /// The full name of the command for which this one is an alias.
    public private(set) var original: String?
    /// Unsupported SeaweedFS commands, each with an explanation.
    private let absent: [String: String]
    /// The subcommands under the names that other tools have for them, which no help lists.
    private var synonyms: [String: Command] = [:]
    private let make: (@Sendable (FlagReader) -> any Runnable)?

    /// Creates a runnable command; if its first argument names a subcommand, that runs instead.
    ///
    /// `make` declares and reads each flag once. Its result is discarded if any flag is invalid.
    public init(
        _ name: String, _ summary: String, details: String = "", commands: [Command] = [],
        _ make: @escaping @Sendable (FlagReader) -> any Runnable
    ) {
        self.name = name
        self.summary = summary
        self.details = details
        self.listed = commands
        self.absent = [:]
        self.make = make
    }

    /// Creates a group that requires a subcommand.
    public init(
        _ name: String, _ summary: String, details: String = "", commands: [Command],
        absent: [String: String] = [:]
    ) {
        self.name = name
        self.summary = summary
        self.details = details
        self.listed = commands
        self.absent = absent
        self.make = nil
    }
}

extension Command {
    /// Whether the command requires a subcommand.
    public var isGroup: Bool { make == nil }

    /// The subcommands.
    public var commands: [Command] {
        var names: Set<String> = []
        return listed.filter { names.insert($0.name).inserted }
    }

    subscript(name: String) -> Command? { listed.first { $0.name == name } ?? synonyms[name] }

    /// Returns this command with further names for subcommands.
    public func accepting(_ synonyms: [String: Command]) -> Command {
        var command = self
        command.synonyms = synonyms
        return command
    }

    /// Returns this command for a second place in the tree; `parent` is the full name of the first.
    public func alias(from parent: String) -> Command {
        var command = self
        command.original = "\(parent) \(name)"
        return command
    }

    /// Returns this command with another description in the list of commands.
    public func summarized(as summary: String) -> Command {
        var command = self
        command.summary = summary
        return command
    }

    /// Returns `commands` for the help to list under the heading "`topic` commands".
    public static func topic(_ topic: String, _ commands: [Command]) -> [Command] {
        commands.map { command in
            var command = command
            command.heading = "\(topic) commands"
            return command
        }
    }

    /// The result of parsing a command line.
    public enum Request {
        /// A command to run, with warnings such as for flags that have no effect.
        case run(any Runnable, notes: [String])
        /// Help text requested with `-h` or the `help` command.
        case manual(String)
        /// Help text in place of a missing subcommand, which is an error.
        case help(String)
    }

    /// Parses `arguments`, which exclude the program name, and takes unset flags from `sources`.
    ///
    /// The syntax is that of SeaweedFS: `-name=value`, `-name value`, `--name=value`, Boolean flags
    /// with an optional `true` or `false`, and flags before the command. Help is wrapped at
    /// `columns`.
    public func read(
        _ arguments: [String], columns: Int = 80, sources: FlagSources = .none
    ) throws -> Request {
        if arguments.first == "help" {
            return .manual(manual(arguments.dropFirst(), path: name, columns))
        }
        return try read(arguments, path: name, columns, sources)
    }

    private func read(
        _ arguments: [String], path: String, _ columns: Int, _ sources: FlagSources
    ) throws -> Request {
        let (word, rest) = split(arguments)
        if let word {
            guard let next = self[word] else { throw unknown(word, path: path) }
            return try next.read(rest, path: "\(path) \(word)", columns, sources)
        }
        let flags: FlagReader
        if let make {
            flags = FlagReader(arguments, sources)
            let task = make(flags)
            if let problem = flags.problem { throw UsageError(problem) }
            if !flags.asksForHelp {
                if let mismatch = flags.mismatch { throw UsageError(mismatch) }
                do {
                    try task.check()
                } catch let error as UsageError {
                    throw error.naming(placesOf: flags.settings())
                }
                return .run(task, notes: flags.notes)
            }
        } else {
            flags = FlagReader(rest)
            if let problem = flags.problem { throw UsageError(problem) }
        }
        let text = HelpText(self, path: path, flags.entries, columns: columns).text
        return flags.asksForHelp ? .manual(text) : .help(text)
    }

    /// Separates the subcommand name from all other arguments, including flags that precede it.
    func split(_ arguments: [String]) -> (word: String?, rest: [String]) {
        guard isGroup else { return splitOptional(arguments) }
        var place = 0
        while place < arguments.count, arguments[place].hasPrefix("-") {
            if FlagReader.isHelp(arguments[place]) { return (nil, [arguments[place]]) }
            // The next word is this flag's value, unless it names a subcommand.
            let next = place + 1
            if !arguments[place].contains("="), next < arguments.count,
                !arguments[next].hasPrefix("-"),
                self[arguments[next]] == nil
            {
                place += 1
            }
            place += 1
        }
        guard place < arguments.count else { return (nil, arguments) }
        return (arguments[place], Array(arguments[..<place] + arguments[(place + 1)...]))
    }

    /// Like ``split(_:)``, for a command that also runs without a subcommand.
    private func splitOptional(_ arguments: [String]) -> (word: String?, rest: [String]) {
        guard !listed.isEmpty else { return (nil, arguments) }
        var place = 0
        while place < arguments.count, let flag = FlagReader.flag(arguments[place]) {
            place += 1
            guard flag.value == nil, place < arguments.count else { continue }
            let readers = ([self] + commands).lazy.map(\.flags)
            guard
                let owner = readers.first(where: {
                    $0.takesValue(flag.name) || $0.entry(flag.name) != nil
                })
            else { return (nil, arguments) }
            // The value of a flag, such as a directory, may be spelled like a subcommand.
            if owner.takesValue(flag.name)
                || ["true", "false"].contains(arguments[place].lowercased())
            {
                place += 1
            }
        }
        guard place < arguments.count, arguments[place].first?.isLetter == true else {
            return (nil, arguments)
        }
        return (arguments[place], Array(arguments[..<place] + arguments[(place + 1)...]))
    }

    private func unknown(_ word: String, path: String) -> UsageError {
        let known = commands.map(\.name) + (path == name ? ["help"] : [])
        // SeaweedFS's shell joins the words of a command with a dot, as in `volume.list`.
        let deeper = commands.flatMap { parent in
            parent.commands.filter {
                ($0.name == word && $0.original == nil) || "\(parent.name).\($0.name)" == word
            }.map { "\"\(parent.name) \($0.name)\"" }
        }
        let hint =
            if let reason = absent[word] {
                ": \(reason)"
            } else if !deeper.isEmpty {
                "; did you mean \(deeper.joined(separator: " or "))?"
            } else if let near = Spelling.nearest(to: word, in: known) {
                "; did you mean \"\(near)\"?"
            } else {
                "; available commands: \(known.joined(separator: ", "))"
                    + (flags.advice["<command>"].map { ". \($0)" } ?? "")
            }
        return UsageError("unknown command \(word.debugDescription)\(hint)")
    }

    private func manual(_ words: ArraySlice<String>, path: String, _ columns: Int) -> String {
        if let word = words.first, let next = self[word] {
            return next.manual(words.dropFirst(), path: "\(path) \(word)", columns)
        }
        let text = HelpText(self, path: path, flags.entries, columns: columns).text
        guard let word = words.first, word.first?.isLetter == true, word != "help", !listed.isEmpty
        else { return text }
        return "\(text)\n\n\(unknown(word, path: path))"
    }

    /// The command's flag declarations, collected by parsing an empty command line.
    var flags: FlagReader {
        let flags = FlagReader([])
        _ = make?(flags)
        return flags
    }

    /// Returns the usage line to print after an invalid command line.
    public func usage(_ arguments: [String]) -> String {
        guard arguments.first != "help",
            let place = arguments.firstIndex(where: { word in
                commands.contains { $0.name == word }
            }), var command = commands.first(where: { $0.name == arguments[place] })
        else { return "usage: \(name) <command> [flags]      (`\(name) help` lists the commands)" }
        var path = command.name
        if let word = command.split(Array(arguments[(place + 1)...])).word, let next = command[word]
        {
            command = next
            path += " \(next.name)"
        }
        let deeper =
            command.isGroup ? " " + command.commands.map(\.name).joined(separator: "|") : ""
        return "usage: \(name) \(path)\(deeper) [flags]      (`\(name) help \(path)` lists them)"
    }
}
