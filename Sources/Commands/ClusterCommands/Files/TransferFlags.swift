import ClusterClient
import CommandSupport
import Flags
import Model

/// The flags with which `upload`, `download`, `cat` and `stat` reach the cluster.
struct TransferFlags: Sendable {
    /// The default `-patience` with `-list`, which covers the reboot of a machine.
    private static let listSeconds = 300
    private static let parallelLimit = 64
    /// The size limit of a buffered response, which must hold the largest manifest.
    private static let responseLimit = 64 << 20

    let master: MasterList
    let patience: Patience
    private let isVerbose, usesPublicURL: Bool
    /// The number of files that are transferred at a time.
    private(set) var parallel = 4
    private(set) var list: String?

    /// Reads the flags; with `listHelp`, also `-list` and `-parallel`.
    init(_ flags: FlagReader, listHelp: String? = nil) {
        master = MasterList(flags)
        if let listHelp {
            list = flags.local { $0.path("list", listHelp) }
            let count: Int? = flags.local {
                $0.optional(
                    "parallel", "Files to transfer at a time. Default: 4, or 16 with -list.")
            }
            parallel = count ?? (list == nil ? parallel : 16)
        }
        let seconds: Int? = flags.optional(
            "patience",
            "Seconds to wait for a restart or an election. Default: \(Patience.standardSeconds)"
                + (listHelp == nil ? "." : ", or \(Self.listSeconds) with -list."))
        patience = Patience(
            seconds: seconds ?? (list == nil ? Patience.standardSeconds : Self.listSeconds),
            waitsAtStart: seconds != nil || list != nil)
        isVerbose = flags.isOn("debug", "Log every request to standard error.")
        usesPublicURL = flags.usesPublicURL
    }

    func check() throws {
        guard (1...Self.parallelLimit).contains(parallel) else {
            throw UsageError("-parallel=\(parallel) must be from 1 to \(Self.parallelLimit)")
        }
        guard list != "", list != "-" else { throw UsageError("-list needs the name of a file") }
    }

    /// Runs `body` with a client that these flags configure.
    func withClient<Value: Sendable>(
        _ body: @escaping @Sendable (ClusterClient) async throws -> Value
    ) throws -> Value {
        try ClusterClient.with(
            masters: master, console: .terminal, isVerbose: isVerbose, usesPublicURL: usesPublicURL,
            responseLimit: Self.responseLimit, patience: patience
        ) { client async throws(CommandFailure) in
            try await CommandFailure.catching { try await body(client) }
        }
    }

    /// Prints the totals of a tree's transfer, and throws unless it is complete.
    func conclude(_ totals: TreeTotals, _ verb: String) throws {
        Terminal.error(
            "weed: \(verb) \(Quantity.count(totals.transferred, "file")) (\(Quantity.size(totals.bytes))); "
                + "\(totals.unchanged) unchanged")
        let next = "run the same command again to continue"
        if let obstacle = totals.obstacle {
            throw CommandFailure("\(Terminal.line("\(obstacle)")); then \(next)")
        }
        guard !patience.isStopped else { throw CommandFailure("interrupted; \(next)") }
        guard totals.failed == 0 else {
            throw CommandFailure("\(totals.failed) failed, see above; correct that, and \(next)")
        }
    }
}

extension FlagReader {
    /// Reads `-usePublicUrl`, which all commands for files share.
    var usesPublicURL: Bool {
        isOn("usePublicUrl", "Reach the volume servers at their public URLs.")
    }

    /// Reads the arguments for ``FileArguments``.
    func fileArguments(isRequired: Bool = true) -> [String] {
        advise(on: "<fids> ...", "Give ids or URLs, or - to read them from standard input.")
        return arguments(
            "fids", isRequired: isRequired,
            "File ids or URLs; - takes the first column of standard input.")
    }
}
