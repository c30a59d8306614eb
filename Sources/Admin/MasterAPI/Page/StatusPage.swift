import AdminDocuments
import BucketPages
import Cluster
import HTTPClient
import Master
import Model
import Pages
import ReplicaControl

/// The master's HTML status page, which begins with what clients meet, and with the issues.
enum StatusPage {
    /// The prefixes that keep the query parameters of the page's tables apart, one per table.
    static let tables = ["", "s-", "c-", "m-", "j-", "a-", "r-", "u-", "b-", "g-"]

    /// The maximum number of settings whose usable space is among the key figures.
    private static let usableLimit = 3

    /// Returns a page of this master that has no content yet.
    static func frame(
        _ core: MasterCore, about subject: String = "", _ issues: [HealthIssue] = [],
        verdict: String
    ) -> Page {
        let name = "weed master \(core.advertised)"
        return Page(
            subject.isEmpty ? name : "\(subject) – \(name)", healthIssues: issues, verdict: verdict,
            sections: [],
            footer: "Version \(core.configuration.version), cluster \(core.topologyID)")
    }

    /// Returns the link to the status page, further links, and the form that looks up a file id.
    static func navigation(_ core: MasterCore, _ links: HTML = "") -> HTML {
        #"<nav><a href="/">Cluster status</a> \#(links)</nav>\#(lookup(core))"#
    }

    private static func lookup(_ core: MasterCore) -> HTML {
        core.configuration.disableHTTP ? "" : FilePage.form
    }

    /// Links to a server's own page by its internal address; the public one may serve only reads.
    static func link(toServer address: String) -> HTML {
        guard let url = PublicURL(server: address)?.url(path: "/ui/index.html") else {
            return "\(address)"
        }
        return #"<a href="\#(url)">\#(address)</a>"#
    }

    static func html(
        _ core: MasterCore, _ address: TableQuery, _ peers: PeerVersions = PeerVersions(),
        _ counts: ObjectCounts = ObjectCounts(), _ disclosure: Disclosure = .everything
    ) -> HTML {
        let view = ClusterView.of(core)
        let masters = MasterRow.rows(core, view.masters, peers)
        let survey = LeaderSurvey(view, core)
        let issues = HealthIssues(core: core).all(view, survey)
        let events = disclosure == .everything ? [core.events.section] : []
        var page = frame(core, verdict: "")
        // The causes come before their effects, and not the worst issue first.
        let shown = disclosure.shown(issues)
        page.healthIssues =
            shown.filter { $0.effect != .note } + shown.filter { $0.effect == .note }
        if survey != nil || view.masters.shownLeader == nil {
            let service = survey?.service.service(beside: issues) ?? ServiceCheck.withoutLeader
            describe(disclosure.shown(service), survey?.faults.all ?? [], on: &page)
        }
        if !masters.isEmpty {
            page.facts = [
                ("Masters up", "\(masters.count(where: \.state.isUp)) of \(masters.count)")
            ]
        }
        let own = Table<MasterRow>.masters(address).html(masters, of: masters.count)
        let mastersSection = Page.Section(id: "masters", title: "Masters", body: own)
        guard let survey else {
            if let leader = view.masters.shownLeader {
                page.verdict = "The leader is \(leader.http)"
                let url = PublicURL(server: leader.http)?.url(path: "/") ?? ""
                page.summary = """
                    <p>This master is a follower. <a href="\(url)">The leader's page</a> lists volume \
                    servers and volumes.</p>
                    """
            }
            page.sections = [mastersSection] + events
            return page.html
        }
        let leader = survey.leader
        let topology = leader.view.topology
        let volumes = VolumeTableRow.rows(topology)
        let health = BucketHealth(leader)
        describe(survey.summary, volumes, topology, hasS3: health.isInUse, on: &page)
        if survey.faults.failedDisks > 0 {
            page.facts.insert(
                ("Failed disks", "\(survey.faults.failedDisks)"),
                at: min(2, page.facts.count))
        }
        if let survival = survey.disks?.survival {
            page.summary += "<p>Data survives \(survival).</p>"
        }
        for fact in MirrorHealth(leader.view)?.facts ?? [] { page.facts.append(fact) }
        page.facts += BackupHealth(core).facts
        if volumes.isEmpty, !leader.unconvertedVolumes.isEmpty {
            page.verdict = "All volumes are in SeaweedFS's shards"
        }
        if leader.health.isWarmingUp { page.verdict = "Checking replication" }

        let history = HistoryCharts.section(leader.view.history, hasS3: health.isInUse)
        let disks = DiskRow.rows(leader, disconnected: survey.summary.disconnected, peers)
        let servers = sections(disks, leader.health.absentServers, address, core.advertised)
        let jobs = sections(leader.view.scheduler.jobs, address)
        if disclosure == .withoutBuckets {
            page.summary += "<p>\(Disclosure.hint.filter { $0 != "`" })</p>"
            page.sections = servers + [history]
            GatewayList(leader.view.gateways).add(to: &page, address)
            page.sections.append(mastersSection)
        } else if health.isInUse {
            // An operator of buckets seldom needs file ids, collections and volumes.
            page.sections = [buckets(health, survey, counts, address)] + servers + [history] + jobs
            page.sections += events
            GatewayList(leader.view.gateways).add(to: &page, address)
            let areUp = masters.allSatisfy { $0.state == .up }
            page.sections.append(mastersSection.folded(if: areUp, unlessUsed: "m-", in: address))
            page.sections += sections(leader.view, volumes, address, core, areFolded: true)
        } else {
            page.summary += lookup(core)
            page.sections = [history, mastersSection] + servers
            page.sections += sections(leader.view, volumes, address, core, areFolded: false)
            page.sections += jobs + events
        }
        return page.html
    }

    private static func buckets(
        _ health: BucketHealth, _ survey: LeaderSurvey, _ counts: ObjectCounts,
        _ address: TableQuery
    ) -> Page.Section {
        let issues = health.found.flatMap { issue, buckets in buckets.map { ($0, issue.text) } }
        return BucketList(
            survey.leader.view, health.buckets, counts, issues: issues,
            withoutSpare: health.withoutSpare,
            sharesDevices: survey.disks.map { !$0.sharing.isEmpty }
        ).section(address)
    }

    private static func sections(_ jobs: [Job], _ address: TableQuery) -> [Page.Section] {
        guard !jobs.isEmpty else { return [] }
        let table = Table<Job>.jobs(address).html(jobs, of: jobs.count)
        return [Page.Section(id: "jobs", title: "Jobs", body: table)]
    }

    /// Sets what clients meet, and the machines and disks that are at fault.
    private static func describe(
        _ service: ClientService, _ faults: [MachineFault], on page: inout Page
    ) {
        func list(_ lines: [String], class name: String) -> HTML {
            let items = lines.map { line -> HTML in "<li>\(line)</li>" }
            return items.isEmpty ? "" : #"<ul class="\#(name)">\#(items)</ul>"#
        }
        let isHealthy = page.healthIssues.allSatisfy { $0.effect == .note }
        page.alarm = service.headline
        page.lead = """
            \(isHealthy ? "<p>\(service.headline).</p>" as HTML : "")\(list(service.reasons, class: "reasons"))\
            \(list(faults.map(\.text).limited, class: "faults"))
            """
    }

    /// Sets the page's headline and the cluster totals.
    private static func describe(
        _ summary: ClusterSummary, _ volumes: [VolumeTableRow], _ topology: Topology,
        hasS3: Bool, on page: inout Page
    ) {
        var files = 0 as UInt64
        var bytes = 0 as UInt64
        var garbage = 0 as UInt64
        var single = 0
        for volume in volumes {
            files &+= volume.files
            bytes &+= volume.size
            garbage &+= volume.garbage
            if volume.copies == 1, volume.files > 0 { single += 1 }
        }
        let servers = summary.serversUp + summary.serversDown
        guard servers > 0 else {
            page.verdict = "This master is ready"
            page.alarm = nil
            return
        }
        if page.healthIssues.allSatisfy({ $0.effect == .note }) {
            page.verdict =
                volumes.isEmpty
                ? "Ready for the first file" : "Healthy: \(summary.verdict)"
        } else {
            page.verdict = "The cluster needs attention"
        }
        page.facts.append(("Servers up", "\(summary.serversUp) of \(servers)"))
        // An object consists of several files, whose number would contradict the list of buckets.
        if !hasS3 { page.facts.append(("Files", HTML.number(files))) }
        page.facts += [
            ("Stored", Quantity.size(bytes)), ("Reclaimable", Quantity.size(garbage)),
            ("Free, raw", Quantity.size(summary.freeBytes)),
        ]
        if let protection = summary.protection {
            page.facts.append(("Encoded volumes can lose", protection.description))
        }
        page.facts += summary.usable.prefix(usableLimit).map { space in
            let disk = space.diskType.isEmpty ? "" : " on \(space.diskType)"
            let copies = CopyTally.form(ofCopies: space.replication.copies).form
            // Two settings can have the same number of copies.
            let isUnique =
                summary.usable.count {
                    $0.replication.copies == space.replication.copies
                        && $0.diskType == space.diskType
                } == 1
            let setting = isUnique ? copies : "\(copies) (\(space.replication))"
            return ("Usable with \(setting)\(disk)", Quantity.size(space.bytes))
        }
        guard single > 0 else { return }
        page.summary = """
            <p>A disk failure would lose files: \(Advice.count(single, "volume", "keeps", "keep")) \
            them in one copy, as configured. \(secondCopyAdvice(topology))</p>
            """
    }

    private static func secondCopyAdvice(_ topology: Topology) -> HTML {
        let possible = ["001", "010", "100"].compactMap { try? ReplicaPlacement(parsing: $0) }
            .first { topology.lackOfServers(for: $0, diskType: topology.usualDiskType) == nil }
        guard let possible else {
            return """
                Keep a backup, or add a volume server for a second copy. With several disks, \
                <code>weed server -eachDisk</code> keeps one on another disk.
                """
        }
        return "Upload with <code>replication=\(possible.description)</code> for two copies."
    }

    private static func sections(
        _ disks: [DiskRow], _ absent: [AbsentServer], _ address: TableQuery, _ master: String
    ) -> [Page.Section] {
        let servers = Table<DiskRow>.disks(address, master: master)
        let found = disks.filter { $0.isFound(by: servers.search) }
        let first = Page.Section(
            id: "servers", title: "Servers and disks",
            body: servers.html(found, of: disks.count))
        guard !absent.isEmpty else { return [first] }
        let table = Table<AbsentServer>.absent(address).html(absent, of: absent.count)
        return [
            first, Page.Section(id: "absent", title: "Disconnected", body: table),
        ]
    }

    private static func sections(
        _ view: LeaderView, _ rows: [VolumeTableRow], _ address: TableQuery, _ core: MasterCore,
        areFolded: Bool
    ) -> [Page.Section] {
        let topology = view.topology
        let collections = CollectionRow.rows(view, rows)
        let volumes = Table<VolumeTableRow>.volumes(address, topology, master: core.advertised)
        let layouts = topology.shownLayouts
        let found = volumes.html(topology.found(rows, by: volumes.search), of: rows.count)
        return [
            Page.Section(
                id: "collections", title: "Collections",
                body: Table<CollectionRow>.collections(address).html(
                    collections, of: collections.count)
            ).folded(if: areFolded, unlessUsed: "u-", in: address),
            Page.Section(
                id: "volumes", title: "Volumes", body: areFolded ? "\(lookup(core))\(found)" : found
            ).folded(if: areFolded, unlessUsed: "", in: address),
            Page.Section(
                id: "layouts", title: "Volumes by setting",
                body: Table<Layout>.layouts(address).html(layouts, of: layouts.count)
            ).folded(if: areFolded, unlessUsed: "c-", in: address),
        ]
    }
}
