internal import ClusterClient
internal import Flags
internal import Glibc
internal import Model

/// The flags that all admin commands share.
struct AdminFlags: Sendable {
    let masters: MasterList
    let format: OutputFormat

    init(_ flags: FlagReader) {
        masters = flags.value(
            "master", default: .standard,
            "Comma-separated host:port of one or more masters.")
        format = OutputFormat(flags)
    }
}

/// A server address as a flag value.
private struct GivenAddress: FlagValue {
    let address: PeerAddress

    init?(argument: String) {
        guard let address = PeerAddress(argument: argument[...]) else { return nil }
        self.address = address
    }
}

extension FlagReader {
    /// Reads an optional flag that names a volume server.
    func node(_ name: String, _ help: String) -> PeerAddress? {
        optional(name, as: GivenAddress.self, help)?.address
    }
}

/// Positional arguments that name volume ids or ranges, such as `3` or `3-7`.
struct VolumeArguments: Sendable {
    /// The maximum number of volumes in one command.
    static let limit = 100_000

    private let words: [String]

    /// Consumes the remaining positional arguments, so other arguments must be read first.
    init(_ flags: FlagReader, isRequired: Bool = true) {
        words = flags.arguments(
            "volumes", isRequired: isRequired, "Volume ids or ranges, such as 3 or 3-7.")
    }

    /// Returns the ids in ascending order, or throws if an argument is invalid.
    func ids() throws(UsageError) -> [VolumeID] {
        var ids: Set<VolumeID> = []
        for word in words {
            let ends = word.split(separator: "-", omittingEmptySubsequences: false)
                .map { VolumeID($0) }
            guard ends.count <= 2, let first = ends[0], let last = ends[ends.count - 1],
                first > 0, first <= last
            else { throw UsageError("\"\(word)\" is not a volume id or range, such as 3 or 3-7") }
            guard Int(last - first) + ids.count < VolumeArguments.limit else {
                throw UsageError("at most \(VolumeArguments.limit) volumes can be given at once")
            }
            ids.formUnion(first...last)
        }
        return ids.sorted()
    }
}

/// Asks the user to confirm a permanent deletion.
enum Confirmation {
    /// Reads `-yes`, which skips the prompt.
    static func isGiven(_ flags: FlagReader) -> Bool {
        flags.isOn("yes", "Do not ask for confirmation. Required without a terminal.")
    }

    /// Throws unless `-yes` was given or the user confirms at the prompt.
    static func ask(_ summary: String, isGiven: Bool) throws {
        if isGiven { return }
        guard isatty(STDIN_FILENO) == 1, Terminal.errorIsTerminal else {
            throw CommandFailure("\(summary): pass -yes to delete them permanently")
        }
        Terminal.draw("\(summary). Delete them permanently? [y/N] ")
        guard ["y", "yes"].contains(readLine()?.lowercased() ?? "") else {
            throw CommandFailure("nothing was deleted")
        }
    }
}

extension MasterList: FlagValue {
    /// Reads `-master` or its alias `-server`; `more` extends the help text.
    init(_ flags: FlagReader, _ more: String = "") {
        self = flags.value(
            "master", or: "server", default: .standard,
            "Comma-separated host:port of one or more masters\(more).")
    }
}

extension MoveReports {
    /// Reads `-patience`, the timeout in seconds for moves that are blocked.
    static func timeout(_ flags: FlagReader) -> Int {
        flags.value(
            "patience", default: 60,
            "Timeout in seconds: fail if nothing can be moved for this long.")
    }
}
