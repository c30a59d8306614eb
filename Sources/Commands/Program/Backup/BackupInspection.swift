import Backup
import ClusterClient
import CommandSupport
import Flags

/// `weed backup list` and `weed backup verify`, which only read a backup directory.
struct BackupInspection: Runnable {
    static let commands = [
        Command("list", "List the generations of a backup. Needs no cluster.") {
            BackupInspection.read($0, isListing: true)
        },
        Command("verify", "Read and verify a generation of a backup. Needs no cluster.") {
            BackupInspection.read($0, isListing: false)
        },
    ]

    let isListing: Bool
    let directory: String
    let generation: Int?
    let format: OutputFormat
    let scope: ScopeFlags

    private static func read(_ flags: FlagReader, isListing: Bool) -> BackupInspection {
        BackupInspection(
            isListing: isListing,
            directory: flags.path("dir", default: ".", "The backup directory."),
            generation: flags.optional(
                "generation",
                isListing ? "Only this generation." : "The generation; the newest if not given."),
            format: OutputFormat(flags), scope: ScopeFlags(flags))
    }

    func check() throws {
        guard !directory.isEmpty else { throw UsageError("-dir must not be empty") }
        _ = try scope.scope()
    }

    func run() throws {
        InterruptCleanup.install()
        let scope = try scope.scope()
        let outcomes = Outcomes(format)
        let directory = BackupDirectory(directory, console: .terminal)
        do {
            guard !isListing else {
                let summaries = try GenerationSummary.list(directory, only: generation, scope)
                return GenerationList(summaries: summaries).print(as: format)
            }
            try GenerationReader(directory, generation).verify(scope, report: outcomes.report)
        } catch {
            if !outcomes.isEmpty { try? outcomes.finish() }
            throw CommandFailure(thrown: error)
        }
        try outcomes.finish()
    }
}
