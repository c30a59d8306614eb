import Allocation
import Cluster
import Master
import Model
import Pages
import Platform
import ReplicaControl

extension Table<Job> {
    static func jobs(_ address: TableQuery) -> Table {
        Table(
            "jobs", prefix: "j-", at: address, empty: "<p>No recent jobs.</p>",
            columns: [
                Column("Job") { "\($0.id)" },
                Column("Kind", "kind", by: { $0.kind.rawValue }) { "\($0.kind.rawValue)" },
                Column("Volume") { VolumePage.link($0.volume) },
                Column("From") {
                    "\($0.source?.url ?? "")\($0.disks.map { " (\($0.source))" } ?? "" as String)"
                },
                Column("To") {
                    "\($0.target?.url ?? "")\($0.disks.map { " (\($0.target))" } ?? "" as String)"
                },
                Column("State", "state", by: { $0.state.rawValue }) { job in
                    let step = job.step?.name
                    let progress = step == nil ? nil : job.stepProgress
                    let left = progress?.secondsLeft.map {
                        "\(Quantity.time(Int64($0))) left in this step"
                    }
                    let words = [left ?? "", job.error, job.remark].filter { !$0.isEmpty }.joined(
                        separator: "; ")
                    return """
                        \(job.state.rawValue)\(step.map { ": \($0)" } ?? "" as String)\
                        \(progress?.share.map { HTML.bar($0) } ?? "")\
                        \(words.isEmpty ? "" : "<small>\(words)</small>" as HTML)
                        """
                },
            ])
    }
}

extension Table<AbsentServer> {
    static func absent(_ address: TableQuery) -> Table {
        Table(
            "absent", prefix: "a-", at: address,
            columns: [
                Column("Server") {
                    $0.isRunning ? "\($0.url)<small>up, without these disks</small>" : "\($0.url)"
                },
                Column("Directories") {
                    "\(Set($0.directories.map(\.path)).sorted().joined(separator: ", "))"
                },
                Column("Replicas still missed") { "\(HTML.number($0.members))" },
                Column("Last seen") { server in
                    server.secondsAway.map { "at least \(Quantity.time($0)) ago" } ?? ""
                },
            ])
    }
}

extension AbsentServer {
    /// The seconds since the server was last seen, or `nil` until a leader has recorded that time.
    ///
    /// This is a lower bound, because a new leader records an absence only after its warm-up.
    var secondsAway: Int64? {
        lastSeen == 0 ? nil : max(0, Int64(clamping: WallClock.seconds) - Int64(clamping: lastSeen))
    }
}
