import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl
import Synchronization

/// The document that `weed cluster status` reads.
struct ClusterReport {
    let core: MasterCore

    /// Serves `/cluster/report`: the status page's health issues and remedies, as JSON.
    ///
    /// A master that knows no leader reports that as its issue. `isLeader` describes the master
    /// that the client has asked, because scripts find the leader by it.
    func reply(_ peers: PeerVersions, isForwarded: Bool, pretty: Bool) -> Reply {
        let cluster = ClusterView.of(core)
        let view = cluster.masters
        if let leader = view.shownLeader, cluster.leader == nil {
            // This master knows nothing about volumes, so its report would look healthy.
            var reply = Reply.error(
                503,
                "the leader \(leader.http) has not supplied the report: try again, or ask it directly",
                pretty: pretty)
            reply.retryAfter = 1
            return reply
        }
        let masters = MasterRow.rows(core, view, peers)
        let healthIssues = HealthIssues(core: core).all(cluster)
        return .json(pretty: pretty) {
            $0.object {
                $0.field("isLeader", view.isOwn && !isForwarded)
                if let leader = view.shownLeader { $0.field("leader", leader.http) }
                $0.field("topologyId", core.topologyID)
                $0.field("version", core.configuration.version)
                $0.array("troubles") { for issue in healthIssues { issue.write(to: &$0) } }
                $0.array("masters") {
                    for master in masters {
                        $0.object {
                            $0.field("address", master.member.address)
                            $0.field("role", master.role)
                            if let behind = master.member.behind { $0.field("behind", behind) }
                            $0.field("state", master.state.rawValue)
                            if !master.version.isEmpty { $0.field("version", master.version) }
                        }
                    }
                }
                guard let leader = cluster.leader else { return }
                leader.write(peers, to: &$0)
                BackupHealth(core).write(to: &$0)
                ClusterSummary(leader, defaultReplication: core.configuration.defaultReplication)
                    .write(to: &$0)
            }
        }
    }
}

extension ClusterView.LeaderHealth {
    fileprivate func write(_ peers: PeerVersions, to json: inout JSONWriter) {
        json.field("volumes", view.topology.volumes.count)
        json.field("volumesLackingCopies", health.count(.lost, .onlyStale, .underReplicated))
        json.array("servers") {
            for server in view.topology.sortedServers { server.write(peers, to: &$0) }
        }
        json.array("absentServers") {
            for server in health.absentServers { server.write(to: &$0) }
        }
        json.field("volumesUnavailable", count(.lost) + count(.onlyStale))
        json.field("volumesDiverged", health.count(.diverged))
        json.field("volumesInCompatibilityMode", health.count(.compatibility))
        let bases = view.topology.baseTotals
        json.field("volumesEncoded", bases.encoded)
        if bases.tiered > 0 { json.field("volumesTiered", bases.tiered) }
        json.field("volumesLackingShards", count(.shardsLost) + count(.shardsMissing))
        json.field("catalog", view.topology.catalog.isEnabled)
        if let mirror = view.mirror { json.object("mirror", mirror.write) }
    }
}

extension ClusterSummary {
    fileprivate func write(to json: inout JSONWriter) {
        json.field("serversUp", serversUp)
        json.field("serversDown", serversDown)
        json.array("copies") { json in
            for count in copies {
                json.object {
                    $0.field("copies", count.copies)
                    $0.field("volumes", count.volumes)
                    if let ratio = count.ratio { $0.field("ratio", ratio) }
                    if count.isTiered == true { $0.field("isTiered", true) }
                }
            }
        }
        if let protection { json.object("encodedSurvive", protection.write) }
        json.field("freeBytes", freeBytes)
        json.array("usable") { json in
            for space in usable {
                json.object {
                    $0.field("replication", space.replication.description)
                    $0.field("diskType", DiskTypeName.shown(space.diskType))
                    $0.field("bytes", space.bytes)
                }
            }
        }
    }
}

extension AbsentServer {
    fileprivate func write(to json: inout JSONWriter) {
        json.object {
            $0.field("address", url)
            $0.field("dataCenter", directories[0].dataCenter)
            $0.field("rack", directories[0].rack)
            $0.array("directories") { for row in directories { $0.value(row.path) } }
            $0.field("isRunning", isRunning)
            $0.field("replicas", members)
            if lastSeen > 0 { $0.field("lastSeen", lastSeen) }
        }
    }
}

extension HealthIssue {
    fileprivate func write(to json: inout JSONWriter) {
        json.object {
            $0.field("effect", effect.rawValue)
            $0.field("title", title)
            if let seconds { $0.field("seconds", seconds) }
            $0.array("reasons") { for reason in reasons { $0.value(reason) } }
            $0.field("remedy", remedy)
        }
    }
}

extension ServerNode {
    fileprivate func write(_ peers: PeerVersions, to json: inout JSONWriter) {
        json.object {
            $0.field("address", url)
            $0.field("dataCenter", dataCenter)
            $0.field("rack", rack)
            $0.field("volumes", volumes.count)
            $0.field("shards", shards.count + unconvertedShards.count)
            $0.field("maxVolumes", slots.max)
            $0.field("diskBytes", diskSpace.values.reduce(UInt64(0)) { $0.saturatingAdd($1.total) })
            $0.field("freeBytes", diskSpace.values.reduce(UInt64(0)) { $0.saturatingAdd($1.free) })
            let times = volumes.values.compactMap(\.status?.scrubbedAt)
            if let oldest = times.filter({ $0 > 0 }).min() { $0.field("scrubbedAt", oldest) }
            $0.field("volumesNeverScrubbed", times.count { $0 == 0 })
            $0.field("state", state.rawValue)
            if let version = peers.servers[link.connection] { $0.field("version", version) }
        }
    }
}
