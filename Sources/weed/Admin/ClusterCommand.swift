internal import ClusterClient
internal import Flags
internal import Model
internal import Platform

/// `weed cluster`: reports the health of the cluster.
enum ClusterCommand {
    static let command = Command(
        "cluster", "Check the cluster, and drain, balance or forget servers.",
        details: "weed cluster status -master=10.0.0.1:9333",
        commands: CommandSet.cluster)

    /// `weed cluster status`.
    struct Status: Runnable {
        static let command = Command(
            "status", "Show cluster health, with each problem and its remedy.",
            details: """
                weed cluster status -master=10.0.0.1:9333
                weed cluster status -o json

                Exits with 0 if all files are fully replicated and there are no problems, 1 if \
                there is a problem or no master responds, and 2 on a usage error.
                """, Status.init)

        let admin: AdminFlags

        init(_ flags: FlagReader) { admin = AdminFlags(flags) }

        /// The maximum size of the report, which has a few hundred bytes per volume server.
        private static let responseLimit = 64 << 20

        func run() throws {
            let masters = admin.masters
            let response = try ClusterClient.with(
                masters: masters, responseLimit: Status.responseLimit
            ) {
                client async throws(CommandFailure) in
                // Without a leader, the report of the first reachable master explains why.
                let leader = try await AdminSession.findLeader(masters, client)?.http
                return try await Status.ask(leader, client)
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
                Terminal.out(report.text)
                let tls = try ClusterClient.with(masters: masters) {
                    client async throws(CommandFailure) in
                    await TLSReport.table(for: report, client)
                }
                if let tls { Terminal.out("\n" + tls) }
            case .json: Terminal.out(response.fullText)
            }
            let count = report.troubles.count { !$0.isNote }
            guard count == 0 else {
                throw CommandFailure(
                    count == 1 ? "1 problem found" : "\(count) problems found")
            }
        }

        private static func ask(
            _ leader: String?, _ client: ClusterClient
        ) async throws(CommandFailure) -> ClusterClient.Response {
            var problem: ClusterError?
            for address in leader.map({ [$0] }) ?? client.masters {
                do throws(ClusterError) {
                    return try await client.ask(
                        "cluster status", ClusterRequest(address, "/cluster/report"))
                } catch {
                    problem = error
                }
            }
            throw CommandFailure(problem.map { "\($0)" } ?? "no master address given")
        }
    }
}

/// A master's health report, from `/cluster/report`.
struct ClusterReport: Decodable {
    struct HealthIssue: Decodable {
        var title: String
        var seconds: Int64?
        var reasons: [String]
        var remedy: String
        /// The issue's effect on stored files, or `note` if the issue requires no action.
        var effect: String?
        var isNote: Bool { effect == "note" }
    }
    struct Master: Decodable {
        var address: String
        var role: String
        var behind: UInt64?
    }
    struct Server: Decodable {
        var address: String
        var dataCenter: String
        var rack: String
        var volumes: Int
        var maxVolumes: Int
        var diskBytes: UInt64
        var freeBytes: UInt64
        /// When the server's least recently scrubbed volume was verified, in Unix seconds.
        var scrubbedAt: Int64?
    }

    /// A server in the catalog that is disconnected, or has disconnected directories.
    struct AbsentServer: Decodable {
        var address: String
        var directories: [String]
        var replicas: Int
        var lastSeen: Int64?
    }

    var isLeader: Bool
    var troubles: [HealthIssue]
    var masters: [Master]
    var volumes: Int?
    var servers: [Server]?
    var absentServers: [AbsentServer]?

    /// Formats a Unix time as an age, or returns an empty string for `nil`.
    private static func ago(_ time: Int64?) -> String {
        guard let time else { return "" }
        return "\(Quantity.time(max(0, Int64(clamping: WallClock.seconds) - max(0, time)))) ago"
    }

    /// The human-readable report.
    var text: String {
        var parts = troubles.map { issue in
            let since = issue.seconds.map { ", for \(Quantity.time($0))" } ?? ""
            let lines = ["\(issue.title)\(since)"] + issue.reasons.map { "    \($0)" }
            return (lines + ["  \(issue.remedy)"]).map(Terminal.line).joined(separator: "\n")
        }
        if troubles.allSatisfy(\.isNote) {
            let volumes =
                volumes == 1
                ? "1 volume is fully replicated" : "\(volumes ?? 0) volumes are fully replicated"
            parts.insert("Cluster is healthy: \(volumes).", at: 0)
        }
        var members = TextTable("MASTER", "ROLE", "ENTRIES BEHIND#")
        for master in masters {
            members.add(master.address, master.role, master.behind.map { "\($0)" } ?? "")
        }
        parts.append(members.text)
        var table = TextTable(
            "VOLUME SERVER", "DATA CENTER", "RACK", "VOLUMES#", "MAX#", "FREE#", "CAPACITY#",
            "OLDEST SCRUB")
        for server in servers ?? [] {
            table.add(
                server.address, server.dataCenter, server.rack, "\(server.volumes)",
                "\(server.maxVolumes)", Quantity.size(server.freeBytes),
                Quantity.size(server.diskBytes), ClusterReport.ago(server.scrubbedAt))
        }
        if !table.isEmpty { parts.append(table.text) }
        var absent = TextTable("DISCONNECTED", "DIRECTORIES", "REPLICAS MISSED#", "LAST SEEN")
        for server in absentServers ?? [] {
            absent.add(
                server.address, server.directories.joined(separator: ", "), "\(server.replicas)",
                ClusterReport.ago(server.lastSeen))
        }
        if !absent.isEmpty { parts.append(absent.text) }
        return parts.joined(separator: "\n\n")
    }
}
