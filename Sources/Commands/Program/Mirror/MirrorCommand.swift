import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Log
import Mirror
import Model
import ReplicaControl

/// `weed mirror`: keeps a standby cluster in another place.
enum MirrorCommand {
    static let command = Command(
        "mirror", "Keep a standby cluster at a second site, and switch to it.",
        details: """
            If the primary a1 is gone, see what its standby b1 lacks, take over, and point your clients to b1:

            weed mirror promote -master=b1:9333 -force -dryRun
            weed mirror promote -master=b1:9333 -force

            When a1 returns, bring its last uploads to b1, and make it the standby:

            weed mirror resolve -master=a1:9333 -keepUploads -dir=resolved

            If it never returns, end the mirror:

            weed mirror detach -master=b1:9333
            """,
        commands: [
            FollowCommand.command, Run.command, Status.command, PromoteCommand.command,
            ResolveCommand.command, RefillCommand.command, DetachCommand.command,
        ])

    /// `weed mirror run`.
    struct Run: Runnable {
        static let command = Command(
            "run", "Copy the primary's changes to the standby, until stopped.",
            details: """
                weed mirror run -master=b1:9333

                The process stores nothing, and copies in whichever direction the roles require. It must \
                reach the gRPC ports of all masters and volume servers of both sites. A second process \
                waits, and takes over 10 seconds after the first has stopped.
                """, Run.init)

        private let masters: MasterList
        private let peer: PeerFlag
        private let megabytesPerSecond: Int
        private let keepDeleted: Period
        private let isLogJSON: Bool

        init(_ flags: FlagReader) {
            masters = MasterList(flags, alias: nil)
            peer = PeerFlag(flags)
            megabytesPerSecond = flags.value(
                "limitMBps", default: 50, "Transfer rate limit in MB/s; 0 is unlimited.")
            keepDeleted = Period(
                flags, "keepDeleted", default: 86_400,
                "How long the standby keeps a volume that the primary has deleted.")
            isLogJSON = flags.isOn("log_json", "Write log lines as JSON.")
        }

        func check() throws {
            guard (0...1_000_000).contains(megabytesPerSecond) else {
                throw UsageError("-limitMBps must be between 0 and 1000000")
            }
        }

        func run() throws {
            if isLogJSON { Terminal.writeJSON() }
            ProcessSetup.prepareServer()
            InterruptCleanup.install()
            try TLSSetup.watchCommand()
            let other = try peer.site(of: masters)
            try LiveMirror(logger: Logger(label: "mirror", isJSON: isLogJSON)).run { environment in
                var process = MirrorProcess(
                    RemoteSite(masters), other,
                    bytesPerSecond: Double(megabytesPerSecond << 20),
                    keepDeleted: .seconds(keepDeleted.seconds), environment)
                await process.run()
            }
        }
    }

    /// `weed mirror status`.
    struct Status: Runnable {
        static let command = Command(
            "status", "Show this site's role, the lag, and what holds the standby back.",
            details: """
                weed mirror status -master=b1:9333

                The standby has every change that was acknowledged longer ago than the lag. The command \
                exits with 1 for a lag above -maxLag, disputed or damaged files, a fenced site, or no mirror.
                """, Status.init)

        private let admin: AdminFlags

        init(_ flags: FlagReader) { admin = AdminFlags(flags) }

        func run() throws {
            let site = RemoteSite(admin.masters)
            let status = try site.status()
            let findings = status.findings
            let concerns = MirrorAdvice(status, master: site.name).concerns
            var lines = ["role: \(status.state.role)"]
            if status.state.role != .none {
                if let partner = status.partner { lines.append("peer: \(partner.masterList)") }
                lines.append("lag: \(status.lagText)")
            }
            if !findings.deletedVolumes.isEmpty {
                lines.append(
                    "deleted on the primary, and kept for -keepDeleted: volume \(findings.deletedVolumes.listed(20))"
                )
            }
            let explained = concerns.flatMap(\.reasons)
            lines += findings.problems.map(\.text).filter { !explained.contains($0) }.map {
                "warning: \($0)"
            }
            lines += concerns.flatMap {
                ["", $0.title] + ($0.reasons + [$0.remedy]).map { "  \($0)" }
            }
            admin.format.print(
                lines.map(Terminal.line).joined(separator: "\n"),
                fields: MirrorSummary(status).write)
            guard status.state.role != .none else {
                throw CommandFailure("\(site.name) is not part of a mirror")
            }
            guard concerns.isEmpty else { throw CommandFailure("the mirror is not healthy") }
        }
    }
}

extension RemoteSite {
    func status() throws(CommandFailure) -> MirrorStatus {
        try LiveMirror().run { _ in try await self.describe().status }
    }

    /// Prints what a command has done, or as JSON, the status that has resulted.
    func print(_ text: String, as format: OutputFormat) throws(CommandFailure) {
        guard format == .json else { return Terminal.out(text) }
        format.print(text, fields: MirrorSummary(try status()).write)
    }
}

/// `-peer`, the masters of the other site.
struct PeerFlag: Sendable {
    private let masters: MasterList?

    init(_ flags: FlagReader) {
        flags.advise(on: "peer", "Write each master with its port, such as 127.0.0.1:9333.")
        masters = flags.optional(
            "peer",
            "Comma-separated host:port of the other site's masters; a site remembers them after `follow`."
        )
    }

    /// Returns the site that the flag names, or else the one that the site of `own` remembers.
    func site(of own: MasterList) throws -> RemoteSite {
        if let masters { return RemoteSite(masters) }
        guard let partner = try RemoteSite(own).status().partner else {
            throw UsageError("name the other site's masters with -peer")
        }
        return RemoteSite(MasterList(masters: partner.masters))
    }
}
