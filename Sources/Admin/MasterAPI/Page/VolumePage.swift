import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// The page of one volume: its health issues, settings, replicas and jobs.
enum VolumePage {
    static func link(_ id: VolumeID, _ prefix: String = "") -> HTML {
        #"<a href="/ui/volume?id=\#(id)">\#(prefix)\#(id)</a>"#
    }

    /// Returns the leader's view with a volume's health, or throws why there is none.
    static func find(_ id: VolumeID, _ core: MasterCore) throws(PageFailure) -> (
        LeaderView, VolumeHealth
    ) {
        guard let view = core.leaderView else {
            throw PageFailure(503, "No leader is available", core.whyNotLeader)
        }
        if let shards = UnconvertedVolume(id, in: view.topology) {
            throw PageFailure(
                200, "Volume \(id) is erasure-coded in SeaweedFS's format",
                "\(shards.present) of \(shards.total) shards are on "
                    + "\(shards.holders.map(\.server.url).listed()). Nothing checks or repairs them "
                    + "until they are converted; the cluster's status has the command.")
        }
        if let volume = view.health(of: id) { return (view, volume) }
        guard !view.conditions.isWarmingUp, view.topology.unavailability(of: id) == nil else {
            throw PageFailure(
                503, "No server has reported volume \(id) yet",
                "Try again when the volume servers have connected and opened their volumes.")
        }
        throw PageFailure(
            404, "Volume \(id) does not exist", "Neither the catalog nor a connected server has it."
        )
    }

    static func html(_ core: MasterCore, id text: String, _ address: TableQuery) throws(PageFailure)
        -> HTML
    {
        guard let id = VolumeID(text) else {
            throw PageFailure(
                400, "This is not a volume id", "Give a number, as in /ui/volume?id=3.")
        }
        let (view, volume) = try find(id, core)
        let health = Health(volume, view.conditions)
        var advice = Advice(
            ClusterView.LeaderHealth(view: view, health: health, drains: []),
            master: core.advertised, backups: BackupHealth(core).all)
        advice.only = id
        let issues =
            health.isWarmingUp ? [view.warmUp] : advice.volumes + advice.servers(of: volume)
        let isHealthy = health.isHealthy && issues.allSatisfy { $0.effect == .note }
        var page = StatusPage.frame(
            core, about: "Volume \(id)", issues,
            verdict: "Volume \(id) \(verdict(volume, isHealthy))")
        page.isFailure = !isHealthy
        page.summary = StatusPage.navigation(core)
        let set = volume.set
        let row = volume.set.row
        page.facts = [
            ("Copies up", "\(set.members.count { !$0.server.isSilent }) of \(set.wanted)"),
            ("Collection", row.collection.isEmpty ? "(default)" : row.collection),
            ("Replication", "\(row.replication)"), ("TTL", row.ttl.isNone ? "none" : "\(row.ttl)"),
            ("Disk type", DiskTypeName.shown(row.diskType)),
            ("State", view.topology.volumes[id]?.state ?? "unavailable"),
        ]
        let table = replicas(view, address).html(set.replicas, of: set.replicas.count)
        let jobs = view.scheduler.jobs.filter { $0.volume == id }
        page.sections = [
            Page.Section(id: "replicas", title: "Replicas", body: table),
            Page.Section(
                id: "jobs", title: "Jobs", body: Table<Job>.jobs(address).html(jobs, of: jobs.count)
            ),
        ]
        if let base = set.base?.encoding {
            page.facts.append(
                base.ratio.map { ("Erasure coding", "\($0)") } ?? (
                    "Objects", TierFolder(volume: id, encoding: base.id).prefix
                ))
        }
        if case let rows = ShardRow.all(of: set), !rows.isEmpty {
            let body = Table<ShardRow>.shards(address).html(rows, of: rows.count)
            page.sections.insert(Page.Section(id: "shards", title: "Shards", body: body), at: 1)
        }
        return page.html
    }

    private static func verdict(_ volume: VolumeHealth, _ isHealthy: Bool) -> String {
        guard volume.set.isLive else {
            if volume.set.hasOnlyShards { return "has only shards" }
            if volume.set.row.stage == .converting { return "is being converted" }
            return volume.set.row.stage == .deleted ? "was deleted" : "is being created"
        }
        if volume.has(.expired) { return "has expired" }
        guard isHealthy else { return "needs attention" }
        if let base = volume.set.base {
            return base.shards.map { "is healthy, with \($0.ratio) shards" }
                ?? "is healthy, and tiered"
        }
        let copies = volume.set.members.count
        return "is healthy, with \(copies == 1 ? "one copy" : "\(copies) copies")"
    }

    private static func replicas(_ view: LeaderView, _ address: TableQuery)
        -> Table<ReplicaSet.Replica>
    {
        typealias Column = Table<ReplicaSet.Replica>.Column
        func directory(_ replica: ReplicaSet.Replica) -> DirectoryRow? {
            replica.server?.directories.first { $0.id == replica.directory }
                ?? view.topology.catalog.directories[replica.directory]
        }
        func figure(_ title: String, _ text: @escaping (VolumeInfo) -> String) -> Column {
            Column(title) { replica in
                guard let info = replica.observed?.info else { return "" }
                return "\(text(info))"
            }
        }
        return Table(
            "replicas", prefix: "r-", at: address,
            columns: [
                Column("Server") { StatusPage.link(toServer: view.url(of: $0)) },
                Column("State") { state($0) },
                Column("Role") { "\(RoleName($0.role).rawValue)" },
                Column("Directory") { replica in
                    guard let row = directory(replica) else { return "" }
                    return "\(row.path)<small>\(row.dataCenter), \(row.rack)</small>"
                },
                figure("Files") { HTML.number($0.files) },
                Column("Size") { replica in
                    guard let observed = replica.observed else { return "" }
                    let size = Quantity.size(observed.info.size)
                    guard observed.status?.base != nil else { return "\(size)" }
                    return "\(size)<small>thin: \(Quantity.size(observed.localSize)) here</small>"
                },
                figure("Garbage") { Quantity.size($0.deletedByteCount) },
            ])
    }

    private static func state(_ replica: ReplicaSet.Replica) -> HTML {
        guard let observed = replica.observed else {
            let reason = replica.absenceText ?? ""
            return "<strong>missing</strong><small>\(reason)</small>"
        }
        if observed.server.isSilent { return "<strong>not responding</strong>" }
        if let status = observed.status {
            if status.damagedFiles > 0 || status.isIncomplete { return "<strong>damaged</strong>" }
            if !status.phase.isServing {
                return "takes no changes<small>\(ReplicaStateName(status.phase).rawValue)</small>"
            }
        }
        guard let reason = observed.info.readOnlyReason else { return "up" }
        return "read-only<small>\(reason)</small>"
    }
}
