/// What a command does, once its flags are read.
public protocol Runnable {
    /// Asks for the flags, each once. What it gets is used only when nothing was wrong.
    init(_ flags: FlagReader)
    /// Throws a ``UsageError`` when the flags do not make sense.
    func check() throws
    /// Does it.
    func run() throws
}

extension Runnable {
    /// Every value makes sense.
    public func check() throws {}
}

/// A command line that means nothing.
public struct UsageError: Error, CustomStringConvertible {
    /// What was wrong, with a hint.
    public let message: String

    /// The message.
    public var description: String { message }

    /// An error that says `message`.
    public init(_ message: String) { self.message = message }

    /// The same, with where the flags that it speaks of were set, unless that is the command line.
    func naming(placesOf settings: [FlagSetting]) -> UsageError {
        let words = message.split { " =:,".contains($0) }
        let places = settings.filter {
            ![.standard, .commandLine].contains($0.source) && words.contains("-\($0.name)")
        }
        return UsageError(message + places.map { " (-\($0.name) is set by \($0.source))" }.joined())
    }
}

/// A command with flags, or one that has commands below it.
public struct Command: Sendable {
    /// The word that calls it.
    public let name: String
    /// What it does, in one sentence.
    let summary: String
    /// Examples, and what else there is to know.
    let details: String
    /// The commands below it.
    public let commands: [Command]
    /// Commands of the Go original that are not here, and why.
    private let absent: [String: String]
    private let make: (@Sendable (FlagReader) -> any Runnable)?

    /// A command that does something; the name of one of `commands` right behind its own calls that one.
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

    /// A command that needs the name of one below it.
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
    /// Whether it does nothing without the name of a command below it.
    var isGroup: Bool { make == nil }

    /// What a command line asks for.
    public enum Request {
        /// To run something; the notes tell what was taken but has no effect.
        case run(any Runnable, notes: [String])
        /// Help for somebody who asked with `help`.
        case manual(String)
        /// Help for somebody who used `-h`, or did not say enough.
        case help(String)
    }

    /// Reads a command line without the program's name, and what `sources` have beside it; help is broken into
    /// lines of `columns` letters.
    ///
    /// What the Go original takes is taken here: `-name=value`, `-name value`, `--name=value`, switches that
    /// stand alone or say `true` or `false`, and flags before the command.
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
            // a directory may have the name of a command, so it has to stand first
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

    /// The name of the next command, and everything else: flags that stand before it are its own.
    private func split(_ arguments: [String]) -> (word: String?, rest: [String]) {
        var place = 0
        while place < arguments.count, arguments[place].hasPrefix("-") {
            if FlagReader.isHelp(arguments[place]) { return (nil, [arguments[place]]) }
            // a value, if it is no command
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

    /// Its flags, none of them given.
    var flags: FlagReader {
        let flags = FlagReader([])
        _ = make?(flags)
        return flags
    }

    /// How to go on after a wrong command line.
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
