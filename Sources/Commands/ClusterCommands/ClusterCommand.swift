import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Glibc
import Model

/// `weed cluster`: reports the health of the cluster.
enum ClusterCommand {
    static let command = Command(
        "cluster", "Check the cluster, and drain, balance or forget servers.",
        details: "weed cluster status -master=10.0.0.1:9333",
        commands: [
            Status.command, VolumeAdmin.Jobs.command.alias(from: "weed"),
            DrainCommand.command.alias(from: "weed"), VolumeAdmin.Balance.command,
            VolumeAdmin.ForgetServer.command, ClusterReplicationCommand.command,
        ])

    /// `weed cluster status`.
    struct Status: Runnable {
        static let command = Command(
            "status", "Show cluster health, with each problem and its remedy.",
            details: """
                weed cluster status -master=10.0.0.1:9333
                weed cluster status -o json

                Exits with 0 if all volumes have their replicas and there are no problems, 1 if \
                there is a problem or no master responds, and 2 on a usage error.
                """, Status.init)

        let admin: AdminFlags
        let watches: Bool

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            watches = flags.commandLineOnly {
                $0.isOn("watch", "Show the status every 2 s, until interrupted.")
            }
        }

        /// The maximum size of the report, which has a few hundred bytes per volume server.
        private static let responseLimit = 64 << 20

        func run() throws {
            guard watches else { return try show(through: Terminal.out) }
            let clearing =
                admin.format == .text && isatty(STDOUT_FILENO) == 1 ? "\u{1b}[H\u{1b}[J" : ""
            while Terminal.outputFailure == nil {
                var parts: [String] = []
                let result = Result { try show { parts.append($0) } }
                Terminal.out(clearing + parts.joined(separator: "\n") + "\n")
                if case .failure(let error) = result { Terminal.error("weed: \(error)") }
                sleep(2)
            }
        }

        private func show(through print: (String) -> Void) throws {
            let masters = admin.masters
            let response = try ClusterClient.with(
                masters: masters, responseLimit: Status.responseLimit
            ) {
                client async throws(CommandFailure) in
                try await client.healthReport(of: client.findLeader())
            }
            guard !response.isRefusalOrFault else {
                throw CommandFailure("cannot get the health report: \(response.failure)")
            }
            guard let report = response.decoded(ClusterReport.self) else {
                throw CommandFailure(
                    "the leader has no health report (status \(response.status)): it runs another "
                        + "version, or SeaweedFS, whose shell has cluster.check")
            }
            switch admin.format {
            case .text:
                print(report.text)
                let tls = try ClusterClient.with(masters: masters) {
                    client async throws(CommandFailure) in
                    await TLSReport.table(for: report, client)
                }
                if let tls { print("\n" + tls) }
            case .json: print(response.fullText)
            }
            let count = report.troubles.count { !$0.isNote }
            guard count == 0 else {
                throw CommandFailure(
                    count == 1 ? "1 problem found" : "\(count) problems found")
            }
            guard report.isHealthy else {
                throw CommandFailure("the leader changed during the check: run it again")
            }
        }
    }
}
