import Allocation
public import Metrics
import Model
import Platform
import Raft
import Synchronization

extension MasterService {
    /// Writes what a dashboard asks of a master, by the names that the original's know.
    ///
    /// What servers report is the leader's to tell: sums over all masters count it once.
    public func write(to text: inout MetricsText) { core.write(to: &text) }
}

extension MasterCore {
    func write(to text: inout MetricsText) {
        let isLeading = isLeading
        text.gauge("SeaweedFS_master_is_leader", "1 if this master is the leader, otherwise 0.") {
            $0.add(isLeading ? 1 : 0)
        }
        text.histogram(
            "weed_raft_commit_seconds", "Time to commit a Raft proposal."
        ) { $0.add(consensus.commitTimes) }
        MasterCore.write(consensus.standing.timing, to: &text)
        guard isLeading else { return }
        let (clients, facts) = shared.withLock { shared in
            (
                shared.adminLocks.clients(now: AdminLocks.now),
                shared.topology.facts(now: .now)
            )
        }
        text.gauge("SeaweedFS_master_admin_lock", "1 while a client holds the admin lock.") {
            for client in clients { $0.add(["client": client], 1) }
        }
        MasterCore.write(facts, to: &text)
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

    private static func write(_ facts: TopologyFacts, to text: inout MetricsText) {
        let layouts = [
            ("volume_layout_writable", "Number of writable volumes.", \TopologyFacts.Row.writable),
            (
                "volume_layout_crowded", "Number of writable volumes that are nearly full.",
                \.crowded
            ),
            ("under_replicated_volumes", "Number of under-replicated volumes.", \.short),
        ]
        for (name, help, field) in layouts {
            text.gauge("SeaweedFS_master_" + name, help) {
                for row in facts.rows {
                    $0.add(
                        [
                            "collection": row.key.collection,
                            "disk": LayoutKey.shown(row.key.diskType),
                            "rp": row.key.replication.description,
                            "ttl": row.key.ttl.description,
                        ], row[keyPath: field])
                }
            }
        }
        text.gauge("weed_volume_servers", "Number of connected volume servers.") {
            $0.add(facts.servers)
        }
        text.gauge(
            "weed_files_have_all_copies",
            "1 if all known volumes are fully replicated, otherwise 0."
        ) { $0.add(facts.shortSeconds == nil ? 1 : 0) }
        text.gauge(
            "weed_copies_missing_seconds",
            "Seconds for which the longest-affected volume has been under-replicated."
        ) { $0.add(facts.shortSeconds ?? 0) }
    }
}

/// What there is to say of all volumes in numbers.
struct TopologyFacts {
    /// The volumes of one layout.
    struct Row {
        let key: LayoutKey
        var writable = 0
        var crowded = 0
        var short = 0
    }

    var rows: [Row] = []
    var servers = 0
    /// How long a volume has lacked copies; `nil` when none does.
    var shortSeconds: Int64?
}

extension Topology {
    func facts(now: ContinuousClock.Instant) -> TopologyFacts {
        var facts = TopologyFacts(servers: servers.count)
        var missing: [Int: Int] = [:]
        for id in short.keys {
            if let layout = volumes[id]?.layout { missing[layout, default: 0] += 1 }
        }
        for (index, layout) in layouts.enumerated() where !layout.volumes.isEmpty {
            facts.rows.append(
                TopologyFacts.Row(
                    key: layout.key, writable: layout.slots.count, crowded: layout.crowded,
                    short: missing[index] ?? 0))
        }
        facts.rows.sort { $0.key.isBefore($1.key) }
        facts.shortSeconds = short.values.min().map { (now - $0).components.seconds }
        return facts
    }
}
