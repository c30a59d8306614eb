import Allocation
import Cluster
package import Master
package import Metrics
import Model
import Pages
import Platform
import ReplicaControl
import Synchronization

/// The Prometheus metrics of a master.
package struct MasterMetrics: Sendable {
    private let core: MasterCore

    package init(_ service: MasterService) { core = service.core }

    /// Writes the master's metrics, under the names that SeaweedFS dashboards expect.
    ///
    /// Only the leader exports volume and server metrics, so a sum over all masters counts them
    /// once.
    package func write(to text: inout MetricsText) async {
        await MarkerSurvey(core).update()
        text = await ListingExecutor.run { [text] in
            var text = text
            collect(into: &text)
            return text
        }
    }

    private func collect(into text: inout MetricsText) {
        let isLeading = core.isLeading
        text.gauge("SeaweedFS_master_is_leader", "1 if this master is the leader, otherwise 0.") {
            $0.add(isLeading ? 1 : 0)
        }
        RaftMetrics(core: core).write(to: &text)
        core.counters.write(overflows: core.watcherOverflows, to: &text)
        guard isLeading else { return }
        var short: [LayoutKey: Int] = [:]
        var misplaced: [VolumeRow] = []
        let cluster = ClusterView.of(core) { volume in
            if volume.has(.misplaced), misplaced.count < EventCounter.limit {
                misplaced.append(volume.set.row)
            }
            guard volume.has(.underReplicated), let info = volume.set.members.first?.info else {
                return
            }
            var key = LayoutKey(info)
            key.replication = volume.set.row.layoutReplication
            short[key, default: 0] += 1
        }
        guard let leader = cluster.leader else { return }
        text.gauge("SeaweedFS_master_admin_lock", "1 while a client holds the admin lock.") {
            if let client = leader.view.conditions.lockHolder { $0.add(["client": client], 1) }
        }
        text.gauge(
            "SeaweedFS_master_replica_placement_mismatch", "1 for each volume that is misplaced."
        ) {
            for row in misplaced { $0.add(["collection": row.collection, "id": "\(row.id)"], 1) }
        }
        Self.write(leader.view.topology, short: short, to: &text)
        Self.write(leader, to: &text)
        ClusterClocks(
            leader.view.topology, followers: core.followers.reports, gateways: leader.view.gateways
        ).write(to: &text)
        Self.write(leader.view.scheduler, to: &text)
        RuleSurvey(leader.view).write(to: &text)
        MirrorHealth(leader.view)?.write(to: &text)
        BucketHealth(leader).write(to: &text)
        GatewayHealth(leader.view).write(to: &text)
        BackupHealth(core).write(to: &text)
        guard let survey = LeaderSurvey(cluster, core) else { return }
        let issues = HealthIssues(core: core).all(cluster, survey)
        ServiceCheck.write(survey.service.service(beside: issues), to: &text)
        text.gauge(
            "weed_cluster_healthy", "1 if weed cluster status finds no problem, otherwise 0."
        ) {
            $0.add(issues.allSatisfy { $0.effect == .note } ? 1 : 0)
        }
    }

    private static func write(
        _ topology: Topology, short: [LayoutKey: Int], to text: inout MetricsText
    ) {
        let layouts = topology.layouts.filter { $0.volumeCount > 0 }
            .sorted { $0.key.isBefore($1.key) }
        func gauge(_ name: String, _ help: String, _ value: (Layout) -> Int) {
            text.gauge("SeaweedFS_master_" + name, help) {
                for layout in layouts {
                    $0.add(
                        [
                            "collection": layout.key.collection,
                            "disk": DiskTypeName.shown(layout.key.diskType),
                            "rp": layout.key.replication.description,
                            "ttl": layout.key.ttl.description,
                        ], value(layout))
                }
            }
        }
        gauge("volume_layout_writable", "Number of writable volumes.") { $0.slots.count }
        gauge("volume_layout_crowded", "Number of writable volumes that are nearly full.") {
            $0.crowded
        }
        gauge("under_replicated_volumes", "Number of under-replicated volumes.") {
            short[$0.key] ?? 0
        }
        text.gauge("weed_volume_servers", "Number of connected volume servers.") {
            $0.add(topology.servers.count)
        }
        text.gauge("weed_volume_slots_used_ratio", "Share of a volume server's slots in use.") {
            for server in topology.servers.values where server.slots.max > 0 {
                // Two servers can claim one address, but a series must not appear twice.
                guard topology.servers.keys(at: server.url).last == server.key else { continue }
                let taken = server.storage.maxVolumes.keys.map(server.takenSlots).reduce(0, +)
                $0.add(["server": server.url], Double(taken) / Double(server.slots.max))
            }
        }
    }

    private static func write(_ leader: ClusterView.LeaderHealth, to text: inout MetricsText) {
        let health = leader.health
        let now = leader.view.conditions.now
        let lacking: [VolumeIssue.Kind] = [
            .lost, .onlyStale, .underReplicated, .shardsLost, .shardsMissing, .objectsLost,
        ]
        let bases = leader.view.topology.baseTotals
        text.gauge("weed_volumes_tiered", "Number of volumes in the object store.") {
            $0.add(bases.tiered)
        }
        text.gauge("weed_tiered_bytes", "Bytes of their objects.") { $0.add(bases.tieredBytes) }
        text.gauge("weed_volumes_encoded", "Number of erasure-coded volumes, by shard format.") {
            $0.add(["format": "weed"], bases.encoded)
            $0.add(["format": "seaweedfs"], leader.unconvertedVolumes.count)
        }
        text.gauge(
            "weed_files_have_all_copies",
            "1 if all known volumes have all replicas and shards, otherwise 0."
        ) { $0.add(lacking.allSatisfy { leader.count($0) == 0 } ? 1 : 0) }
        let since = lacking.compactMap { health.findings[$0]?.degradedSince }.min() ?? now
        text.gauge(
            "weed_copies_missing_seconds",
            "Seconds for which the longest-affected volume has been under-replicated."
        ) { $0.add((now - since).components.seconds) }
        text.gauge("weed_volumes_unavailable", "Number of volumes without a current replica.") {
            $0.add(leader.count(.lost) + leader.count(.onlyStale))
        }
        text.gauge("weed_volumes_with_issue", "Number of volumes that have an issue.") {
            for kind in VolumeIssue.Kind.allCases where kind.severity.isFault {
                $0.add(["issue": kind.rawValue], leader.count(kind))
            }
        }
        text.gauge(
            "weed_volumes_in_compatibility_mode", "Number of volumes in that mode, by cause."
        ) {
            for cause in CompatibilityCause.allCases {
                $0.add(["cause": cause.rawValue], health.compatibility[cause] ?? 0)
            }
        }
        text.gauge(
            "weed_volume_servers_absent", "Number of known volume servers that are disconnected."
        ) {
            $0.add(health.absentServers.count { !$0.isRunning })
        }
    }

    private static func write(_ scheduler: Scheduler, to text: inout MetricsText) {
        text.gauge("weed_jobs_running", "Number of running jobs, by kind.") {
            let running = Dictionary(grouping: scheduler.running.values, by: \.kind)
            for kind in Job.Kind.allCases where !kind.isControl {
                $0.add(["kind": kind.rawValue], running[kind]?.count ?? 0)
            }
        }
        text.gauge("weed_jobs_waiting", "Number of requested jobs that have not started.") {
            $0.add(scheduler.waiting.count)
        }
    }
}
