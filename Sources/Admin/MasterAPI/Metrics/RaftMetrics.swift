import Master
import Metrics
import Raft

/// The metrics of a master's elections and Raft log, which every master exports.
struct RaftMetrics {
    let core: MasterCore

    func write(to text: inout MetricsText) {
        let view = core.currentMasters
        let status = view.raftStatus
        text.gauge("weed_raft_has_leader", "1 if this master knows a leader, otherwise 0.") {
            $0.add(view.leader == nil ? 0 : 1)
        }
        text.gauge("weed_raft_term", "The Raft term, which each election raises by one.") {
            $0.add(status.term)
        }
        text.gauge("weed_raft_members", "Number of masters in the cluster, by role.") {
            let voters = status.membership.voters.count
            $0.add(["role": "voter"], voters)
            $0.add(["role": "learner"], status.membership.members.count - voters)
        }
        text.gauge("weed_raft_last_index", "The index of the last entry in this master's log.") {
            $0.add(status.lastIndex)
        }
        text.gauge("weed_raft_commit_index", "The index of the last entry known to be committed.") {
            $0.add(status.commit)
        }
        text.gauge(
            "weed_raft_follower_lag_entries", "On the leader, the entries that a master lacks."
        ) {
            // A master that has replaced another can briefly have the same address.
            let rows = MemberRow.rows(core, view)
            for (index, row) in rows.enumerated()
            where index == 0 || rows[index - 1].address != row.address {
                if let behind = row.behind { $0.add(["master": row.address], behind) }
            }
        }
        text.histogram("weed_raft_commit_seconds", "Time to commit a Raft proposal.") {
            $0.add(core.commitTimes)
        }
        Self.write(status.timing, to: &text)
    }

    private static func write(_ timing: RaftTiming, to text: inout MetricsText) {
        text.gauge("weed_raft_disk_slow", "1 while writes of the Raft log take 250 ms or more.") {
            $0.add(timing.isDiskSlow ? 1 : 0)
        }
        let times = [
            (
                "sync", "The slowest recent write of the Raft log, one under way included.",
                max(timing.sync, timing.pendingWrite)
            ),
            ("network_delay", "The longest recent delay between masters.", timing.network),
            ("election_timeout", "The election timeout in effect.", timing.electionTimeout),
        ]
        for (name, help, time) in times {
            text.gauge("weed_raft_\(name)_seconds", help) { $0.add(Double(time) / 1000) }
        }
    }
}
