import ClusterClient
import CommandSupport
import Flags
import Glibc
import Master
import Model
import Raft
import RaftLog
import ReplicaControl

extension RaftCommand {
    /// `weed raft status`.
    struct Status: Runnable {
        static let command = Command(
            "status",
            "Show and verify a master's Raft state, read-only. Exits with 78 if it is "
                + "unusable.", Status.init)

        let master: MasterOnDisk
        let format: OutputFormat

        init(_ flags: FlagReader) {
            master = MasterOnDisk(flags)
            format = OutputFormat(flags)
        }

        func run() throws {
            let status = try master.currentStatus()
            var lines = [
                "directory \(status.directory)",
                "  node      \(status.node ?? "unknown")",
                "  cluster   \(status.cluster ?? "unknown")",
                "  created   \(status.created ?? "unknown")",
            ]
            var problem = status.problem?.description
            if let log = status.log {
                do {
                    let state = try StoredState(log.image)
                    lines += [
                        "  format    \(state.formatLevel)", "  catalog   \(state.catalogSummary)",
                    ]
                } catch {
                    problem = "\(status.directory): \(error)"
                }
                lines += RaftStatusText.lines(log)
            }
            format.print(lines.joined(separator: "\n")) { json in
                json.field("directory", status.directory)
                if let node = status.node { json.field("node", node) }
                if let cluster = status.cluster { json.field("cluster", cluster) }
                if let created = status.created { json.field("created", created) }
                if let log = status.log { RaftStatusText.write(log, to: &json) }
                if let problem { json.field("error", problem) }
            }
            if let problem { throw CommandFailure.state(problem) }
        }
    }
}

/// Formats an intact Raft log for `weed raft status`.
enum RaftStatusText {
    /// Returns the log's status as lines of text.
    static func lines(_ log: OfflineStatus.Contents) -> [String] {
        let vote = log.hardState.vote
        let removal = log.nodeState.removedAt.map { " at entry \($0)" } ?? ""
        var lines = [
            "  epoch     \(log.nodeState.identity?.recoveryNumber ?? 0)",
            "  phase     \(log.nodeState.phase)\(removal)",
            "  term      \(log.hardState.term), voted for \(vote == 0 ? "none" : Hexadecimal.text(vote))",
            "  last      entry \(log.lastIndex) of term \(log.lastTerm)",
            "  committed \(log.hardState.commit)",
            "  log       \(entries(log)), snapshot of entry \(log.snapshotIndex)",
            "  checked   \(log.sizes.entries) entries, all checksums valid",
            "  size      \(log.sizes.fileBytes) bytes, \(log.sizes.usedBytes) of "
                + "\(log.sizes.mapBytes) in use\(log.sizes.isAlarming ? ": half full" : "")",
            "  advertise " + (log.advertise.map(text) ?? "not recorded"),
        ]
        lines.append("  members   as of entry \(log.membershipIndex)")
        for member in log.membership.members {
            lines.append("    \(MemberText.line(member))")
            for hint in log.hints where hint.node == member.id {
                lines.append("      \(hint.address) (\(hint.source), \(date(hint.date)))")
            }
        }
        let others = log.hints.filter { log.membership[$0.node] == nil }
        if !others.isEmpty { lines.append("  others") }
        for hint in others {
            let name = Hexadecimal.text(hint.node)
            lines.append("    \(name) \(hint.address) (\(hint.source), \(date(hint.date)))")
        }
        return lines
    }

    /// Writes the log's status as fields of a JSON object.
    static func write(_ log: OfflineStatus.Contents, to json: inout JSONWriter) {
        json.field("epoch", log.nodeState.identity?.recoveryNumber ?? 0)
        json.field("phase", "\(log.nodeState.phase)")
        json.field("term", log.hardState.term)
        if log.hardState.vote != 0 { json.field("votedFor", Hexadecimal.text(log.hardState.vote)) }
        json.field("firstEntry", log.firstIndex)
        json.field("lastEntry", log.lastIndex)
        json.field("lastTerm", log.lastTerm)
        json.field("committed", log.hardState.commit)
        json.field("snapshotEntry", log.snapshotIndex)
        json.field("fileBytes", log.sizes.fileBytes)
        json.field("usedBytes", log.sizes.usedBytes)
        json.field("mapBytes", log.sizes.mapBytes)
        if let record = log.advertise { json.field("advertise", record.address) }
        json.array("members") { list in
            for member in log.membership.members {
                list.object { MemberText.write(member, to: &$0) }
            }
        }
    }

    private static func entries(_ log: OfflineStatus.Contents) -> String {
        log.lastIndex < log.firstIndex
            ? "no entries" : "entries \(log.firstIndex) to \(log.lastIndex)"
    }

    private static func text(_ record: AdvertiseRecord) -> String {
        "\(record.address) (\(record.source), \(date(record.date)), version \(record.version))"
    }

    private static func date(_ seconds: UInt64) -> String {
        Timestamp(seconds: seconds).utcDay
    }
}

/// Formats Raft members for command output.
enum MemberText {
    /// Returns a line such as `0123456789abcdef voter 10.0.0.1:9333`.
    static func line(_ member: Member) -> String {
        let address = member.address.isEmpty ? "(no address yet)" : member.address
        return "\(Hexadecimal.text(member.id)) \(member.role) \(address)"
    }

    /// Writes a member as fields of a JSON object.
    static func write(_ member: Member, to json: inout JSONWriter) {
        json.field("id", Hexadecimal.text(member.id))
        json.field("address", member.address)
        json.field("role", "\(member.role)")
    }

    static func list(_ members: Membership) -> String {
        members.members.map(line).joined(separator: ", ")
    }
}
