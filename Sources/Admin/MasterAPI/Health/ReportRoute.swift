import AdminDocuments
import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl
import Synchronization

/// Serves `/cluster/report`: the status page's health issues and remedies, as JSON.
struct ReportRoute {
    let core: MasterCore

    /// Returns the report, in which a master that knows no leader has that as its issue.
    ///
    /// `isLeader` describes the master that the client has asked, because scripts find the leader
    /// by it.
    func reply(_ peers: PeerVersions, _ disclosure: Disclosure, isForwarded: Bool, pretty: Bool)
        -> Reply
    {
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
        let survey = LeaderSurvey(cluster, core)
        let issues = HealthIssues(core: core).all(cluster, survey)
        var report = ClusterReport(
            isLeader: view.isOwn && !isForwarded,
            troubles: disclosure.shown(issues).map {
                ClusterReport.Trouble($0)
            },
            masters: MasterRow.rows(core, view, peers).map { ClusterReport.MasterEntry($0) })
        report.leader = view.shownLeader?.http
        report.topologyId = core.topologyID
        report.version = core.configuration.version
        report.clients = disclosure.shown(
            survey?.service.service(beside: issues) ?? ServiceCheck.withoutLeader)
        if let survey {
            report.faults = survey.faults.all
            report.bytesAtRisk = survey.leader.losses.bytesAtRisk
            report.disksOutOfService = survey.faults.failedDisks
            report.add(survey.leader, peers)
            report.add(BackupHealth(core))
            report.add(survey.summary)
            report.bucketSummary?.affected = survey.leader.losses.groups(survey.leader)
            report.survives = survey.disks?.survival
        }
        if disclosure == .withoutBuckets { report.removeBucketNames() }
        return .document(report, pretty: pretty)
    }
}

extension ClusterReport {
    /// Removes the lists of buckets, and the texts of other processes, which may name buckets or objects.
    fileprivate mutating func removeBucketNames() {
        bucketSummary?.removeNames()
        mirror?.problems = nil
        lastBackup?.error = nil
        lastBackup?.directory = "(hidden)"
        for index in backups?.indices ?? 0..<0 {
            backups?[index].error = nil
            backups?[index].directory = "(hidden)"
        }
    }

    fileprivate mutating func add(_ leader: ClusterView.LeaderHealth, _ peers: PeerVersions) {
        let topology = leader.view.topology
        let bases = topology.baseTotals
        volumes = topology.volumes.count
        volumesLackingCopies = leader.health.count(.lost, .onlyStale, .underReplicated)
        servers = topology.sortedServers.map { ServerEntry($0, in: topology, peers) }
        absentServers = leader.health.absentServers.map { AbsentEntry($0) }
        volumesUnavailable = leader.count(.lost) + leader.count(.onlyStale)
        volumesDiverged = leader.health.count(.diverged)
        volumesInCompatibilityMode = leader.health.count(.compatibility)
        volumesEncoded = bases.encoded
        if bases.tiered > 0 { volumesTiered = bases.tiered }
        volumesLackingShards = leader.count(.shardsLost) + leader.count(.shardsMissing)
        catalog = topology.catalog.isEnabled
        if DiskServers(topology).hasOneLeft { hasOneDiskLeft = true }
        if case let health = BucketHealth(leader), health.isInUse {
            buckets = health.buckets.count
            bucketsWithoutSpare = health.withoutSpare.count
            gateways = leader.view.gateways.filter { $0.state == .up }.map(\.address)
            gatewayServers = leader.view.gateways.map { GatewayEntry($0) }
        }
        mirror = leader.view.mirror.map { MirrorSummary($0) }
    }

    fileprivate mutating func add(_ health: BackupHealth) {
        lastBackup = health.all.newest.map { BackupEntry($0, at: health.now) }
        backups = health.all.schedules.map { BackupEntry($0, at: health.now) }.unlessEmpty
    }

    fileprivate mutating func add(_ summary: ClusterSummary) {
        serversUp = summary.serversUp
        serversDown = summary.serversDown
        copies = summary.copies
        bucketSummary = summary.buckets.summary
        encodedSurvive = summary.protection
        freeBytes = summary.freeBytes
        usable = summary.usable.map {
            SpaceEntry(
                replication: $0.replication.description, diskType: DiskTypeName.shown($0.diskType),
                bytes: $0.bytes)
        }
    }
}

extension ClusterReport.Trouble {
    fileprivate init(_ issue: HealthIssue) {
        self.init(title: issue.title, reasons: issue.reasons, remedy: issue.remedy)
        effect = issue.effect.rawValue
        seconds = issue.seconds
    }
}

extension ClusterReport.MasterEntry {
    fileprivate init(_ row: MasterRow) {
        self.init(address: row.member.address, role: row.role)
        behind = row.member.behind
        state = Reported(row.state)
        version = row.version.unlessEmpty
    }
}

extension ClusterReport.ServerEntry {
    fileprivate init(_ server: ServerNode, in topology: Topology, _ peers: PeerVersions) {
        let disks = server.storage.diskSpace.values
        self.init(
            address: server.url, dataCenter: server.dataCenter, rack: server.rack,
            volumes: server.volumes.count, maxVolumes: server.slots.max,
            diskBytes: disks.reduce(UInt64(0)) { $0.saturatingAdd($1.total) },
            freeBytes: disks.reduce(UInt64(0)) { $0.saturatingAdd($1.free) })
        shards = server.shards.count + server.unconvertedShards.count
        let times = server.volumes.values.compactMap(\.status?.scrubbedAt)
        scrubbedAt = times.filter { $0 > 0 }.min()
        volumesNeverScrubbed = times.count { $0 == 0 }
        state = Reported(server.state(in: topology))
        directory = server.ownPath
        version = peers.servers[server.link.connection]
    }
}

extension ClusterReport.AbsentEntry {
    fileprivate init(_ server: AbsentServer) {
        self.init(
            address: server.url, directories: server.directories.map(\.path),
            replicas: server.members)
        dataCenter = server.directories[0].dataCenter
        rack = server.directories[0].rack
        isRunning = server.isRunning
        if server.lastSeen > 0 { lastSeen = server.lastSeen }
    }
}

extension ClusterReport.BackupEntry {
    fileprivate init(_ schedule: BackupSchedule, at now: UInt64) {
        self.init(directory: schedule.name.directory)
        volumes = schedule.name.volumes
        collection = schedule.name.collection
        host = schedule.last.host
        state = schedule.state(at: now).rawValue
        lastRun = schedule.last.ended
        lastComplete = schedule.completeAt
        ageSeconds = schedule.completeAt.map { BackupSchedule.age(of: $0, at: now) }
        intervalSeconds = schedule.interval
        failures = schedule.failures
        error = schedule.last.error
    }
}
