/// The implementation of a command.
public protocol Runnable {
    /// Declares and reads each flag once.
    ///
    /// The instance is discarded if any flag is invalid.
    init(_ flags: FlagReader)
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
    let summary: String
    /// Further help text, such as examples.
    let details: String
    /// The subcommands.
    public let commands: [Command]
    /// Unsupported SeaweedFS commands, each with an explanation.
    private let absent: [String: String]
    private let make: (@Sendable (FlagReader) -> any Runnable)?

    /// Creates a runnable command; if its first argument names a subcommand, that runs instead.
    public init(
        _ name: String, _ summary: String, details: String = "", commands: [Command] = [],
        _ make: @escaping @Sendable (FlagReader) -> any Runnable
    ) {
        self.name = name
        self.summary = summary
        self.details = details
        self.commands = commands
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
        self.commands = commands
        self.absent = absent
        self.make = nil
    }
}

extension Command {
    /// Whether the command requires a subcommand.
    var isGroup: Bool { make == nil }

    /// The result of parsing a command line.
    public enum Request {
        /// A command to run, with warnings such as for flags that have no effect.
        case run(any Runnable, notes: [String])
        /// Help text requested with the `help` command.
        case manual(String)
        /// Help text for `-h` or a missing subcommand.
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
        let flags: FlagReader
        if let make {
            // Only the first argument can be a subcommand. A later one could be a directory name.
            if let word = arguments.first, let next = commands.first(where: { $0.name == word }) {
                return try next.read(
                    Array(arguments.dropFirst()), path: "\(path) \(word)", columns, sources)
            }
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
            let (word, rest) = split(arguments)
            if let word {
                guard let next = commands.first(where: { $0.name == word }) else {
                    throw unknown(word, isFirst: path == name)
                }
                return try next.read(rest, path: "\(path) \(word)", columns, sources)
            }
            flags = FlagReader(rest)
            if let problem = flags.problem { throw UsageError(problem) }
        }
        return .help(HelpText(self, path: path, flags.entries, columns: columns).text)
    }

    /// Separates the subcommand name from all other arguments, including flags that precede it.
    private func split(_ arguments: [String]) -> (word: String?, rest: [String]) {
        var place = 0
        while place < arguments.count, arguments[place].hasPrefix("-") {
            if FlagReader.isHelp(arguments[place]) { return (nil, [arguments[place]]) }
            // The next word is this flag's value, unless it names a subcommand.
            let next = place + 1
            if !arguments[place].contains("="), next < arguments.count,
                !arguments[next].hasPrefix("-"),
                !commands.contains(where: { $0.name == arguments[next] })
            {
                place += 1
            }
            place += 1
        }
        guard place < arguments.count else { return (nil, arguments) }
        return (arguments[place], Array(arguments[..<place] + arguments[(place + 1)...]))
    }

    private func unknown(_ word: String, isFirst: Bool) -> UsageError {
        guard isFirst else { return UsageError("Unexpected argument '\(word)'") }
        let known = commands.map(\.name) + ["help"]
        let hint =
            if let reason = absent[word] {
                ": \(reason)"
            } else if let near = Spelling.nearest(to: word, in: known) {
                "; did you mean \"\(near)\"?"
            } else {
                "; available commands: \(known.joined(separator: ", "))"
            }
        return UsageError("unknown command \"\(word)\"\(hint)")
    }

    private func manual(_ words: ArraySlice<String>, path: String, _ columns: Int) -> String {
        if let word = words.first, let next = commands.first(where: { $0.name == word }) {
            return next.manual(words.dropFirst(), path: "\(path) \(word)", columns)
        }
        return HelpText(self, path: path, flags.entries, columns: columns).text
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
        if !command.isGroup, place + 1 < arguments.count,
            let next = command.commands.first(where: { $0.name == arguments[place + 1] })
        {
            command = next
            path += " \(next.name)"
        }
        let deeper =
            command.isGroup ? " " + command.commands.map(\.name).joined(separator: "|") : ""
        return "usage: \(name) \(path)\(deeper) [flags]      (`\(name) help \(path)` lists them)"
    }
}
