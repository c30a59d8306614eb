import Cluster
import HTTPClient
import Model
import Pages
import ReplicaControl

/// The master's HTML status page, which shows health issues and their remedies first.
enum StatusPage {
    /// The prefixes that keep the query parameters of the page's tables apart, one per table.
    static let tables = ["", "s-", "c-", "m-", "j-", "a-"]

    static func html(_ core: MasterCore, _ address: TableQuery) -> HTML {
        let view = core.clusterView()
        let masters = core.memberRows(view.masters)
        var page = Page(
            "weed master \(core.advertised)", healthIssues: core.healthIssues(view), verdict: "",
            sections: [],
            footer: "Version \(core.configuration.version), cluster \(core.topologyID)")
        let own = Table<MemberRow>.masters(address).html(masters, of: masters.count)
        page.sections.append(Page.Section(id: "masters", title: "Masters", body: own))
        if let leader = view.leader {
            let topology = leader.view.topology
            let volumes = VolumeTableRow.rows(topology)
            describe(topology, volumes, on: &page)
            if leader.health.isWarmingUp { page.verdict = "Checking replication" }
            page.sections += sections(topology, volumes, address, core.advertised)
            if case let absent = leader.health.absentServers, !absent.isEmpty {
                let table = Table<AbsentServer>.absent(address).html(absent, of: absent.count)
                page.sections.append(
                    Page.Section(id: "absent", title: "Disconnected servers and disks", body: table)
                )
            }
            if case let jobs = leader.view.scheduler.jobs, !jobs.isEmpty {
                let table = Table<Job>.jobs(address).html(jobs, of: jobs.count)
                page.sections.append(Page.Section(id: "jobs", title: "Jobs", body: table))
            }
        } else if let leader = view.masters.shownLeader {
            page.verdict = "The leader is \(leader.http)"
            let url = PublicURL(server: leader.http)?.url(path: "/") ?? ""
            page.summary = """
                <p>This master is a follower. <a href="\(url)">The leader's page</a> lists volume \
                servers and volumes.</p>
                """
        }
        page.sections.append(core.events.section)
        return page.html
    }

    /// Sets the page's headline and the cluster totals.
    private static func describe(
        _ topology: Topology, _ volumes: [VolumeTableRow], on page: inout Page
    ) {
        var (files, bytes, garbage, single) = (0 as UInt64, 0 as UInt64, 0 as UInt64, 0)
        for volume in volumes {
            files &+= volume.files
            bytes &+= volume.size
            garbage &+= volume.garbage
            if volume.copies == 1, volume.files > 0 { single += 1 }
        }
        if topology.servers.isEmpty {
            page.verdict = "This master is ready"
            return
        }
        let free = topology.servers.values.flatMap(\.diskSpace.values).reduce(0) { $0 &+ $1.free }
        page.verdict = files > 0 ? "All files are fully replicated" : "Ready for the first file"
        page.facts = [
            ("Files", HTML.number(files)), ("Stored", Quantity.size(bytes)),
            ("Garbage", Quantity.size(garbage)), ("Free", Quantity.size(free)),
            ("Volumes", HTML.number(topology.volumes.count)),
            ("Volume servers", HTML.number(topology.servers.count)),
        ]
        guard single > 0 else { return }
        page.summary = """
            <p>\(Quantity.count(single, "volume")) \(single == 1 ? "has" : "have") only one \
            replica, as configured: a disk failure would lose data. Upload with \
            <code>replication=001</code> for two replicas.</p>
            """
    }

    private static func sections(
        _ topology: Topology, _ rows: [VolumeTableRow], _ address: TableQuery, _ master: String
    ) -> [Page.Section] {
        let servers = Table<DiskRow>.disks(address, master: master)
        let volumes = Table<VolumeTableRow>.volumes(address, topology, master: master)
        let (disks, layouts) = (DiskRow.rows(topology), topology.shownLayouts)
        return [
            Page.Section(
                id: "servers", title: "Volume servers and disks",
                body: servers.html(
                    disks.filter { $0.isFound(by: servers.search) }, of: disks.count)),
            Page.Section(
                id: "volumes", title: "Volumes",
                body: volumes.html(
                    topology.found(rows, by: volumes.search), of: rows.count)),
            Page.Section(
                id: "collections", title: "Collections",
                body: Table<Layout>.collections(address).html(layouts, of: layouts.count)),
        ]
    }
}
