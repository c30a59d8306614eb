import AdminClient
package import AdminDocuments
package import ClusterClient
package import Flags
import Glibc
package import Model

/// The flags that all admin commands share.
package struct AdminFlags: Sendable {
    package let masters: MasterList
    package let format: OutputFormat

    package init(_ flags: FlagReader, needsCluster: Bool = true, isDestructive: Bool = false) {
        flags.accept("server", for: "master")
        masters = MasterList(
            flags, alias: nil, isNeeded: needsCluster, isDestructive: isDestructive)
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
    package func node(_ name: String, _ help: String) -> PeerAddress? {
        advise(on: name, "Write the server with its port, such as 127.0.0.1:8080.")
        return optional(name, as: GivenAddress.self, help)?.address
    }
}

/// Asks the user to confirm a permanent deletion.
package enum Confirmation {
    /// Reads `-yes`, which skips the prompt.
    package static func isGiven(_ flags: FlagReader) -> Bool {
        flags.isOn("yes", "Do not ask for confirmation. Required without a terminal.")
    }

    /// Throws unless `-yes` was given or the user confirms at the prompt.
    package static func ask(
        _ summary: String, to action: String = "delete them permanently",
        otherwise outcome: String = "nothing was deleted", isGiven: Bool
    ) throws {
        if isGiven { return }
        guard isatty(STDIN_FILENO) == 1, Terminal.errorIsTerminal else {
            throw CommandFailure("\(summary): pass -yes to \(action)")
        }
        Terminal.draw("\(summary). \(action.prefix(1).uppercased())\(action.dropFirst())? [y/N] ")
        guard ["y", "yes"].contains(readLine()?.lowercased() ?? "") else {
            throw CommandFailure(outcome)
        }
    }
}

extension MasterList: FlagValue {
    package static var isList: Bool { true }

    /// Reads `-master`, which defaults to the masters of an installed machine if `isNeeded`.
    ///
    /// A destructive command names that default first, because the user may expect another cluster.
    package init(
        _ flags: FlagReader, alias: String? = "server", isNeeded: Bool = true,
        isDestructive: Bool = false
    ) {
        flags.advise(on: "master", "Write each master with its port, such as 127.0.0.1:9333.")
        let given: MasterList? = flags.optional(
            "master", or: alias,
            "Comma-separated host:port of one or more masters. Default: those in /etc/weed, else "
                + "\(MasterList.standard.argument).")
        self =
            given ?? (isNeeded ? flags.machineDefault("master", isAnnounced: isDestructive) : nil)
            ?? .standard
    }
}

extension MoveReports {
    /// Reads `-patience`, the timeout in seconds for moves that are blocked.
    package static func timeout(_ flags: FlagReader) -> Int {
        flags.accept("timeout", for: "patience")
        return flags.value(
            "patience", default: 60,
            "Timeout in seconds: fail if nothing can be moved for this long.")
    }
}
