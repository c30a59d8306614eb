import Access
import Allocation
import BucketMessages
import Cluster
import Master
import Model
import Pages
import Platform
import Raft
import ReplicaControl
import Synchronization

/// Collects the health issues of the masters, the volume servers, the gateways and the volumes.
struct HealthIssues {
    let core: MasterCore

    /// Returns all health issues that this master knows of.
    func all(_ view: ClusterView) -> [HealthIssue] { all(view, LeaderSurvey(view, core)) }

    /// Like ``all(_:)``, for a caller that uses the survey of `view` too.
    func all(_ view: ClusterView, _ survey: LeaderSurvey?) -> [HealthIssue] {
        let known = ofServersAndVolumes(view, survey)
        guard let survey, !survey.leader.health.isWarmingUp else { return known }
        let more = ServiceAdvice(check: survey.service, policy: core.policy).issues(beside: known)
        return more.filter { $0.effect != .note } + known + more.filter { $0.effect == .note }
    }

    private func ofServersAndVolumes(_ view: ClusterView, _ survey: LeaderSurvey?) -> [HealthIssue]
    {
        directoryIssues(view.masters) + peerHealthIssues + failedReloads(view)
            + clusterIssues(view, survey)
            + core.accessIssues + core.misdirectedServers.issues(advertised: core.advertised)
            + expiringCertificates(view)
            + ClusterClocks(
                view.leader?.view.topology, followers: core.followers.reports,
                gateways: view.leader?.view.gateways ?? []
            )
            .issues(own: core.clock.state, at: core.advertised)
    }

    /// Reports the masters whose directory is full or has vanished.
    private func directoryIssues(_ view: MastersView) -> [HealthIssue] {
        let lostState =
            view.raftStatus.membership.members.count > 1
            ? "If its state is lost, restart it with an empty `-mdir` and `-peers=<another master>`."
            : "If its state is lost, see \"All masters are lost\" in the manual."
        return ([core.ownReport] + core.followers.reports).compactMap { master in
            master.directoryProblem.map {
                HealthIssue(
                    .attention, "Master \(master.address) cannot keep its state", reasons: [$0],
                    remedy:
                        "If its disk is full, free some space. If the disk is missing, mount it and "
                        + "restart the master. \(lostState)")
            }
        }
    }

    /// Reports masters that are in another cluster or unreachable at their advertised address.
    private var peerHealthIssues: [HealthIssue] {
        let issues = core.peerIssues
        func reasons(_ kind: PeerIssue.Kind) -> [String] {
            issues.filter { $0.kind == kind }.map(\.text)
        }
        let split = HealthIssue(
            .attention, "A configured master belongs to another cluster",
            reasons: reasons(.otherCluster),
            remedy:
                "To see this cluster's masters: "
                + PrintedCommand.weed("raft list", master: core.advertised)
                + ". If the clusters are meant to be separate, take it out of `-peers`. Otherwise choose the "
                + "cluster to keep, and copy the files out of the other one first: their volume ids "
                + "overlap. Then stop each master of the other one, discard its state with "
                + "`weed raft reset -mdir=<its directory>`, and start it with "
                + "`-peers=<a master that is kept>`.")
        let unreachable = HealthIssue(
            .attention, "A master is not reached at the address it advertises",
            reasons: reasons(.unreachableAddress)
                + core.followers.uncallable(core).map {
                    "\($0.http) runs, but the leader cannot call its port \($0.grpcPort)"
                },
            remedy:
                "Clients and volume servers are sent to that address. Check its `-ip` and `-ip.bind`, "
                + "DNS and firewalls.")
        return [split, unreachable].filter { !$0.reasons.isEmpty }
    }

    private func failedReloads(_ view: ClusterView) -> [HealthIssue] {
        let masters =
            (core.configuration.access.hasFailedReload ? [core.advertised] : [])
            + core.followers.reports.filter(\.security.hasFailedReload).map(\.address)
        let servers =
            view.leader?.view.topology.sortedServers.filter(\.condition.security.hasFailedReload)
            ?? []
        let gateways = (view.leader?.view.gateways ?? []).filter {
            $0.report?.hasFailedSecurityReload ?? false
        }
        let all =
            masters.map { "master \($0)" } + servers.map { "volume server \($0.url)" }
            + gateways.map { "S3 gateway \($0.address)" }
        return all.isEmpty ? [] : [.failedReload(on: all)]
    }

    private func expiringCertificates(_ view: ClusterView) -> [HealthIssue] {
        let own = core.configuration.access.hasExpiringCertificate ? [core.advertised] : []
        let servers =
            view.leader?.view.topology.sortedServers.filter(
                \.condition.security.hasExpiringCertificate) ?? []
        let gateways = (view.leader?.view.gateways ?? []).filter {
            $0.report?.hasExpiringCertificate ?? false
        }
        let all =
            own + core.followers.reports.filter(\.security.hasExpiringCertificate).map(\.address)
            + servers.map(\.url) + gateways.map { "S3 gateway \($0.address)" }
        guard !all.isEmpty else { return [] }
        return [
            HealthIssue(
                .attention, "Certificates are about to expire", reasons: all.limited,
                remedy:
                    "Connections to these servers will then fail. Renew their certificates or their CA, and check "
                    + "those of your applications: see \"Renew the certificates\" in the manual.")
        ]
    }

    private func clusterIssues(_ view: ClusterView, _ survey: LeaderSurvey?) -> [HealthIssue] {
        guard view.masters.shownLeader != nil else { return [noLeader(view.masters)] }
        guard let survey else { return [] }
        let leader = survey.leader
        let advice = survey.advice
        let mirror = MirrorHealth(leader.view)?.issues(master: core.advertised) ?? []
        let gateways = GatewayHealth(leader.view).issues(master: core.advertised)
        let disks = survey.disks?.issues ?? []
        let masters = silentMasters(view.masters, leader.view)
        let servers = advice.servers + gateways
        let damage = [advice.damage].compactMap(\.self)
        let work = leader.drains.map(advice.drain) + leader.view.pauses + mirror
        let backups = BackupHealth(core).issues(master: core.advertised)
        // Until every server has sent a heartbeat, healthy volumes appear to lack replicas.
        guard !leader.health.isWarmingUp else {
            return masters + [leader.view.warmUp] + disks + servers + damage + work + backups
        }
        // The machines and disks are the causes, and the volumes only show the effects.
        let machines =
            disks + masters + (leader.view.topology.servers.isEmpty ? [noServer(leader.view)] : [])
            + leader.view.unknownServers + servers
        let unplaced = UnplacedDefaults(topology: leader.view.topology).issues
        let copied = leader.view.scheduler.running.values.reduce(0.0) { $0 + Double($1.copied) }
        let forecasts = SpaceForecast(history: leader.view.history, copiedBytes: copied).issues(
            survey.summary.usable)
        var all =
            machines + advice.volumes + damage + work + unplaced + forecasts
            + RuleSurvey(leader.view).issues(advice) + SpaceIssues(advice: advice).all
        all += ReplicationAdvice(advice: advice, flags: GivenReplications(core)).issues
        all += survey.summary.buckets.issues(advice) + backups + lostMasters(leader)
        return all.filter { $0.effect != .note } + all.filter { $0.effect == .note }
    }

    /// This is only a note, because the masters cannot know whether any server is missing.
    private func lostMasters(_ leader: ClusterView.LeaderHealth) -> [HealthIssue] {
        guard LostMasters(core: core).awaitsServers, BucketHealth(leader).isInUse else { return [] }
        return [
            HealthIssue(
                .note, "The masters were lost, and unknown buckets give 503",
                remedy: "Start all volume servers, which may bring further buckets. "
                    + "The wait ends by itself after the repair delay.")
        ]
    }

    private func noLeader(_ view: MastersView) -> HealthIssue {
        let others = view.raftStatus.membership.members.filter { $0.id != view.raftStatus.node }
            .map(\.address).sorted()
        var issue = HealthIssue(
            .unwritable, "No leader is elected",
            seconds: view.leaderlessSince?.secondsAgo, reasons: [view.raftStatus.whyNoLeader],
            remedy: "An election normally takes a few seconds. If no leader is elected, start "
                + (others.isEmpty ? "the other masters" : others.listed(separator: " and "))
                + " again, each with its `-mdir`. If they are running, check name resolution, the "
                + "network and their disks. Only if the directories of most masters are "
                + "permanently lost, see `weed help raft recover`, which can lose recent changes")
        if view.raftStatus.stopped != nil, core.configuration.hasVolumeServer,
            core.ownReport.directoryProblem != nil
        {
            issue.remedy = "This master restarts by itself when its disk has room again."
            return issue
        }
        if view.raftStatus.stopped != nil, !others.isEmpty {
            issue.remedy =
                "This master has stopped, but the others may have a leader. Ask them: "
                + PrintedCommand.weed("status", master: others.joined(separator: ","))
            return issue
        }
        if view.raftStatus.stopped == nil, view.raftStatus.membership.members.isEmpty {
            issue.remedy =
                "This master has not joined a cluster yet, and the reason says what it waits for. "
                + "The masters in its `-peers` may have a leader."
        }
        let voters = view.raftStatus.membership.members.count { $0.role == .voter }
        if voters > 1, !view.raftStatus.waiting.isEmpty {
            // Raft's own messages, which are the reason, already say what to do.
            issue.remedy =
                "An election needs \(voters / 2 + 1) of the \(voters) masters, each with its `-mdir`."
        }
        return issue
    }

    private func silentMasters(_ view: MastersView, _ leader: LeaderView) -> [HealthIssue] {
        // The cause of their silence is known, and a restart would not help.
        let withoutState = Set(
            core.followers.reports.filter { $0.directoryProblem != nil }.map(\.address))
        return MemberRow.rows(core, view).compactMap { row in
            if row.hasRegressed {
                return HealthIssue(
                    .attention, "Master \(row.address) has lost acknowledged Raft entries",
                    remedy:
                        "Its directory was restored from a backup, or its disk lost synced "
                        + "writes. Remove it with `weed raft remove \(row.id) "
                        + "-master=\(core.advertised.shellWord)`, then start it with an empty `-mdir`."
                )
            }
            if row.isStalled || (row.isLeader && view.raftStatus.timing.isDiskStalled) {
                return HealthIssue(
                    .attention, "Master \(row.address) is not storing new Raft entries",
                    remedy: "Check the disk of its `-mdir`, and stop no other master until then.")
            }
            guard row.isSilent, !withoutState.contains(row.address) else { return nil }
            let report = core.followers.reports.first { $0.address == row.address }
            let silence = report.map { .now - $0.receivedAt } ?? leader.conditions.now
            let removal =
                ShortOutage.covers(silence, leader)
                ? "," : ": `weed raft remove \(row.id) -master=\(core.advertised.shellWord)`, and"
            return HealthIssue(
                .attention, "Master \(row.address) is not responding",
                remedy: "Restart it with its `-mdir`. If it is permanently lost\(removal) see "
                    + "\"Replace a machine\" in the manual.")
        }
    }

    private func noServer(_ view: LeaderView) -> HealthIssue {
        let start = "`weed volume -dir=<directory> -master=\(core.advertised.shellWord)`"
        let elsewhere =
            HostPort.isOnlyHere(core.advertised)
            ? "For other machines, first restart this master with `-ip=<its address>` and a `-whiteList`."
            : "On another machine, the master and that server need a `-whiteList` that has both."
        let reasons = view.foreignClusterRefusal.map { [$0] } ?? []
        guard view.topology.acceptedVolumeID > 0 else {
            return HealthIssue(
                .attention, "Next step: start a volume server to store files", reasons: reasons,
                remedy: "On this machine: \(start). \(elsewhere)")
        }
        return HealthIssue(
            .unreadable, "No volume server is connected", reasons: reasons,
            remedy: "Restart the volume servers with their data directories: \(start)")
    }
}

extension LeaderView {
    var warmUp: HealthIssue {
        let missing = awaited.isEmpty ? "" : ", \(awaited.count) still expected"
        return HealthIssue(
            .attention,
            "This master was just elected leader and is waiting for volume server heartbeats",
            reasons: ["\(topology.servers.count) connected\(missing)"],
            remedy: "Wait up to \(Quantity.time(Int64(secondsLeft ?? 0))).")
    }

    /// Reports servers that have not reconnected and whose volumes the catalog does not know.
    fileprivate var unknownServers: [HealthIssue] {
        let known = Set(topology.catalog.directories.values.map(\.url))
        let unknown = awaited.filter { !known.contains($0) }.sorted()
        guard !unknown.isEmpty else { return [] }
        return [
            HealthIssue(
                .attention,
                "\(Quantity.count(unknown.count, "volume server")) "
                    + "\(unknown.count == 1 ? "has" : "have") not reconnected since this master started",
                reasons: unknown.limited,
                remedy: "Restart them. Ignore servers that you removed on purpose.")
        ]
    }
}
