import Flags
import Glibc

/// How a command was started, to recognize a user who left out its subcommand.
struct Invocation: Sendable {
    /// The flags that a user would also pass to a subcommand.
    private static let general: Set = ["v", "log_json", "master", "server", "options", "o"]

    /// Whether `-dir` is unset, and the command line and options file have only general flags.
    let isBare: Bool
    /// Whether a variable such as `WEED_MASTER` names the masters, directly or through a file.
    let inheritsMasters: Bool

    /// Examines the flags, all of which must have been read.
    init(_ flags: FlagReader) {
        let settings = flags.settings().filter { $0.source != .standard }
        let explicit = settings.filter {
            if case .file = $0.source { true } else { $0.name == "dir" }
        }
        isBare = flags.commandLineFlags.union(explicit.map(\.name)).isSubset(of: Invocation.general)
        inheritsMasters =
            settings.contains { $0.name == "master" }
            && flags.commandLineFlags.isDisjoint(with: ["master", "options"])
    }

    /// Whether the command was typed at a prompt.
    ///
    /// A script may have a terminal too, but only an interactive shell gives each command line a
    /// process group of its own.
    static var isInteractive: Bool { isatty(STDIN_FILENO) == 1 && getpgrp() != getpgid(getppid()) }
}
