import CommandSupport
import Model
import Platform
import ReplicaControl

/// A master's health report, from `/cluster/report`.
///
/// The optional fields are absent without a leader, and in the reports of earlier releases.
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
        var state: String?
        var version: String?

        var isDown: Bool { state.flatMap(NodeState.init)?.isUp == false }
    }
    struct Server: Decodable {
        var address: String
        var dataCenter: String
        var rack: String
        var volumes: Int
        var shards: Int?
        var maxVolumes: Int
        var diskBytes: UInt64
        var freeBytes: UInt64
        /// When the server's least recently scrubbed volume was verified, in Unix seconds.
        var scrubbedAt: Int64?
        var state: String?
        var version: String?
    }
    struct UsableSpace: Decodable {
        var replication: String
        var diskType: String
        var bytes: UInt64
    }

    /// A server in the catalog that is disconnected, or has disconnected directories.
    struct AbsentServer: Decodable {
        var address: String
        var directories: [String]
        var isRunning: Bool?
        var replicas: Int
        var lastSeen: Int64?
    }

    struct Site: Decodable {
        var role: String
        var lagSeconds: Double?
    }

    struct Backup: Decodable {
        var directory: String
        var volumes, collection: String?
        var ageSeconds: Int64?
    }

    var isLeader: Bool
    var troubles: [HealthIssue]
    var masters: [Master]
    var volumes: Int?
    var servers: [Server]?
    var absentServers: [AbsentServer]?
    var serversUp: Int?
    var serversDown: Int?
    var copies: [CopyCount]?
    var encodedSurvive: Protection?
    var freeBytes: UInt64?
    var usable: [UsableSpace]?
    var mirror: Site?
    var lastBackup: Backup?
    var backups: [Backup]?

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
        if isHealthy {
            let counts = copies.map(CopyCount.actual) ?? Quantity.count(volumes ?? 0, "volume")
            parts.insert("Cluster is healthy: \(counts).", at: 0)
        }
        parts.append(totals.map(Terminal.line).joined(separator: "\n"))
        let tables = [
            masterTable, serverTable, absentTable("DISCONNECTED", isRunning: false),
            absentTable("MISSING DISKS ON", isRunning: true),
        ]
        parts += tables.filter { !$0.isEmpty }.map(\.text)
        return parts.filter { !$0.isEmpty }.joined(separator: "\n\n")
    }

    /// Whether the cluster is healthy, which only the leader can tell.
    var isHealthy: Bool { (isLeader || volumes != nil) && troubles.allSatisfy(\.isNote) }

    private var totals: [String] {
        func count(up: Int, down: Int) -> String {
            "\(up) of \(up + down) up" + (down > 0 ? ", \(down) down" : "")
        }
        var lines: [String] = []
        if masters.first?.state != nil {
            let down = masters.count(where: \.isDown)
            let voters = masters.count { $0.role != "learner" }
            let caveat = voters == 2 ? " (two voting masters tolerate no failure)" : ""
            lines.append("Masters:         \(count(up: masters.count - down, down: down))\(caveat)")
        }
        if let serversUp, let serversDown {
            lines.append("Volume servers:  \(count(up: serversUp, down: serversDown))")
        }
        if let mirror {
            var status = MirrorStatus()
            status.lag = mirror.lagSeconds.map { .seconds($0) }
            lines.append("Mirror:          \(mirror.role), lag \(status.lagText)")
        }
        if let lastBackup, let age = lastBackup.ageSeconds {
            let isWhole = lastBackup.volumes == nil && lastBackup.collection == nil
            lines.append(
                "Last backup:     \(Quantity.time(age)) ago, to \(lastBackup.directory)"
                    + (isWhole ? "" : ", of some volumes only"))
        } else if backups != nil {
            lines.append("Last backup:     none is complete")
        }
        if !isHealthy, let copies, !copies.isEmpty {
            lines.append("Configured:      \(CopyCount.configured(copies))")
        }
        if let encodedSurvive {
            let limit = encodedSurvive.limitOfChanges.map { "; \($0)" } ?? ""
            lines.append("Encoded volumes: survive the loss of \(encodedSurvive)\(limit)")
        }
        if let freeBytes, let usable {
            let choices = usable.map { space -> String in
                let disk = space.diskType == "hdd" ? "" : " on \(space.diskType)"
                return "\(Quantity.size(space.bytes)) with replication \(space.replication)\(disk)"
            }
            lines.append("Free, raw:       \(Quantity.size(freeBytes))")
            lines.append("Usable:          up to \(choices.joined(separator: ", or "))")
        }
        return lines
    }

    /// Returns the label of a state; one from a later release is shown as it was sent.
    private static func label(_ state: String?) -> String {
        state.flatMap(NodeState.init)?.label ?? state ?? "unknown"
    }

    private var masterTable: TextTable {
        var table = TextTable("MASTER", "ROLE", "ENTRIES BEHIND#", "STATE", "VERSION")
        for master in masters {
            let behind = master.isDown ? nil : master.behind
            table.add(
                master.address, master.role, behind.map { "\($0)" } ?? "", Self.label(master.state),
                master.version ?? "unknown")
        }
        return table
    }

    private var serverTable: TextTable {
        var table = TextTable(
            "VOLUME SERVER", "DATA CENTER", "RACK", "VOLUMES#", "SHARDS#", "SLOTS#", "FREE#",
            "CAPACITY#",
            "OLDEST SCRUB", "STATE", "VERSION")
        for server in servers ?? [] {
            func size(_ bytes: UInt64) -> String {
                server.diskBytes > 0 ? Quantity.size(bytes) : ""
            }
            table.add(
                server.address, server.dataCenter, server.rack, "\(server.volumes)",
                server.shards.flatMap { $0 > 0 ? "\($0)" : nil } ?? "",
                "\(server.maxVolumes)", size(server.freeBytes), size(server.diskBytes),
                Self.ago(server.scrubbedAt), Self.label(server.state), server.version ?? "unknown")
        }
        table.omitIfBlank("SHARDS#")
        return table
    }

    private func absentTable(_ title: String, isRunning: Bool) -> TextTable {
        var table = TextTable(title, "DIRECTORIES", "REPLICAS MISSED#", "LAST SEEN")
        for server in absentServers ?? [] where (server.isRunning == true) == isRunning {
            table.add(
                server.address, Set(server.directories).sorted().joined(separator: ", "),
                "\(server.replicas)", server.lastSeen.map { "at least \(Self.ago($0))" } ?? "")
        }
        return table
    }
}
