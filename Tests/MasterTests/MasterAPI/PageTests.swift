import Allocation
import Model
import Pages
import ReplicaControl
import Synchronization
import Testing

@testable import Master
@testable import MasterAPI

@Suite("The page says first whether files are safe")
struct PageTests {
    private func page(_ core: MasterCore, _ query: [String: String] = [:]) -> String {
        StatusPage.html(core, TableQuery(prefixes: StatusPage.tables) { query[$0] }).markup
    }

    private func titles(_ core: MasterCore) -> [String] {
        HealthIssues(core: core).all(ClusterView.of(core)).map(\.title)
    }

    private func report(_ server: FakeServer, to core: MasterCore) async throws {
        try await core.report(server.report, from: server)
    }

    @Test("A new master tells how to go on")
    func fresh() async throws {
        let core = try await makeCore()
        #expect(titles(core) == ["Next step: start a volume server to store files"])
        #expect(page(core).contains("<h1>This master is ready; 1 problem found</h1>"))
        let server = FakeServer("a:1")
        try await report(server, to: core)
        #expect(titles(core).isEmpty)
        #expect(page(core).contains("curl -F file=@&lt;file&gt; http://127.0.0.1:"))
    }

    /// Waits until the catalog has the reported volumes and directories.
    private func adopted(_ core: MasterCore, volumes: Int, directories: Int) async {
        await settled {
            let catalog = core.topology.catalog
            return catalog.volumeCount == volumes && catalog.directories.count == directories
        }
    }

    @Test("A volume whose only replica is away is missed, also by the next leader")
    func away() async throws {
        let state = MemoryCluster()
        let core = try await makeCore(state: state)
        let one = FakeServer("a:1")
        let two = FakeServer("b:1")
        one.add(VolumeInfo(id: 1, fileCount: 5))
        two.add(VolumeInfo(id: 2, fileCount: 5))
        try await report(one, to: core)
        try await report(two, to: core)
        await adopted(core, volumes: 2, directories: 2)
        core.disconnected(one.id)
        let next = try await makeCore(state: state.afterCrash()) { $0.warmUpSeconds = 0 }
        try await report(two, to: next)
        for core in [core, next] {
            await settled { titles(core) == ["1 volume is unavailable"] }
            let issue = HealthIssues(core: core).all(ClusterView.of(core)).first
            #expect(issue?.reasons == ["a:1 is disconnected and holds volume 1"])
            #expect(page(core).contains("<h1>Some gets fail. Puts work. 1 problem found</h1>"))
            #expect(page(core).contains("Disconnected</h2>"))
        }
        try await report(one, to: next)
        #expect(titles(next).isEmpty)
    }

    @Test("A directory's name stays one word in the command that cancels its drain")
    func drain() async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1")
        var report = server.report
        report.directoryPaths = ["/old disk"]
        try await core.report(report, from: server)
        #expect(try await core.startDrain("a:1", "/old disk/").state == .done)
        let remedy = try #require(HealthIssues(core: core).all(ClusterView.of(core)).first).remedy
        #expect(remedy.contains("`weed drain -stop 'a:1:/old disk' -master="))
        report.condition.problems = [
            DirectoryProblem(.unopenable, in: "/old disk", "volume 1 is unavailable: damaged")
        ]
        try await core.report(report, from: server)
        #expect(titles(core).contains("Drain of /old disk of a:1 is blocked"))
        #expect(try await core.stopDrain("a:1", "/old disk").state == .stopped)
        await #expect(throws: Refusal.self) { try await core.startDrain("a:1", "/elsewhere") }
        await #expect(throws: Refusal.self) { try await core.startDrain("nobody:1", "") }
    }

    @Test("A volume that lacks a copy, one that takes no files, and a full disk are told apart")
    func healthIssues() async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1")
        server.add(
            VolumeInfo(id: 1, replication: try ReplicaPlacement(parsing: "001"), fileCount: 1))
        server.add(VolumeInfo(id: 2, fileCount: 1, readOnlyReason: "<i>damaged</i>"))
        var report = server.report
        report.diskSpace = ["": DiskSpace(total: 1000, free: 50)]
        try await core.report(report, from: server)
        #expect(
            titles(core).prefix(3) == [
                "A disk is nearly full", "1 volume is under-replicated", "1 volume is not writable",
            ])
        let page = page(core)
        #expect(page.contains("<h1>Gets and puts work. 3 problems found</h1>"))
        #expect(page.contains("&lt;i&gt;damaged&lt;/i&gt;") && !page.contains("<i>damaged"))
        report.diskSpace = [:]
        report.condition.problems = [
            DirectoryProblem(.unwritable, in: "/data", "it is <b>gone</b>")
        ]
        try await core.report(report, from: server)
        #expect(titles(core).contains("1 data directory needs attention"))
        #expect(self.page(core).contains("<li>a:1, /data: it is &lt;b&gt;gone&lt;/b&gt;</li>"))
    }

    @Test("Volumes are found by number, collection, server and state")
    func search() async throws {
        let core = try await makeCore()
        let one = FakeServer("alpha:1")
        let two = FakeServer("beta:1", rack: "R<9>")
        for id in 1...30 as ClosedRange<VolumeID> {
            one.add(VolumeInfo(id: id, collection: id % 2 == 0 ? "Photos" : "", fileCount: 1))
        }
        two.add(VolumeInfo(id: 31, size: 2 << 20, fileCount: 1))
        try await report(one, to: core)
        try await report(two, to: core)
        func found(_ text: String) -> [VolumeID] {
            core.topology.found(VolumeTableRow.rows(core.topology), by: text).map(\.id)
        }
        #expect(found("") == Array(1...31))
        #expect(found("3") == [3] && found("31") == [31] && found("1") == [1])
        #expect(found("photo").count == 15)
        #expect(found("BETA:1") == [31] && found("r<9>") == [31] && found("full") == [31])
        #expect(found("nothing") == [])
        #expect(page(core, ["q": "photo"]).contains("<output>15 of 31</output>"))
        #expect(page(core, ["s-q": "beta"]).contains("<output>1 of 2</output>"))
    }
}
