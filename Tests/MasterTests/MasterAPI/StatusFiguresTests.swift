import Allocation
import Cluster
import ClusterClient
import Model
import ReplicaControl
import Testing

@testable import Master
@testable import MasterAPI

/// The fake server has one file in every volume, with key 1.
extension FakeServer {
    func version(timeout: Duration) async -> String? { "30GB 4.48 <commit>" }

    func exchangesPings(with: PeerAddress, within: Duration) async -> Bool { true }

    func stat(_ key: NeedleKey, in volume: VolumeName) async -> FileStatus {
        FileStatus(key == 1 ? .there(cookie: 0xc0ff_ee42, checksum: 1, size: 9) : .missing)
    }
}

@Suite struct StatusFiguresTests {
    /// Each server is written as a data center, a rack and its free bytes.
    @Test(arguments: [
        ("000", "aa10 aa30", 40), ("001", "aa10 aa10 aa10", 15), ("001", "aa100 aa10 aa5", 15),
        ("001", "aa10 ab10", 0), ("001", "aa10 aa10 ab90", 10), ("010", "aa50 aa50 ab10", 10),
        ("010", "aa10 bb10", 0), ("100", "aa50 ab50 ba20", 20), ("002", "aa90 aa90 aa7", 7),
        ("111", "aa1 aa1 ab1 ba1", 1), ("011", "aa9 aa9 ba9 bb9", 0), ("000", "", 0),
    ])
    func usableSpaceFollowsPlacement(replication: String, servers: String, usable: Int) throws {
        let rooms = servers.split(separator: " ").map { word -> Spread.Room in
            let place = Location(dataCenter: "\(word.prefix(1))", rack: "\(word.prefix(2))")
            return (place, UInt64(word.dropFirst(2)) ?? 0)
        }
        let setting = try ReplicaPlacement(parsing: replication)
        #expect(Spread.bytes(setting, on: rooms) == UInt64(usable))
    }

    @Test func usableSpaceRespectsSlotsAndFullDisks() async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1", slots: ["": 2])
        var report = server.report
        for (free, usable) in [(UInt64.max, 2 * core.topology.volumeSizeLimit), (0, 0)] {
            report.diskSpace = ["": DiskSpace(total: .max, free: free)]
            try await core.report(report, from: server)
            #expect(UsableSpace(LayoutKey(), in: core.topology).bytes == usable)
        }
    }

    @Test(arguments: [(8, 0, 500), (16, 1, 500), (16, 8, 500), (8, 1, 8), (10, 1, 10), (96, 1, 96)])
    func onlyAFixedLimitCapsUsableSpace(slots: Int, volumes: Int, fitting: Int) async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1", slots: ["": slots])
        let size = core.topology.volumeSizeLimit
        for number in 0..<volumes { server.add(VolumeInfo(id: VolumeID(number + 1), size: 0)) }
        var report = server.report
        report.directorySlots = [DirectorySlots(diskType: "", maxVolumes: slots)]
        report.diskSpace = ["": DiskSpace(total: 500 * size, free: 500 * size)]
        try await core.report(report, from: server)
        #expect(UsableSpace(LayoutKey(), in: core.topology).bytes == UInt64(fitting) * size)
    }

    @Test func aDisconnectedServerIsDownButMayReturn() async throws {
        let core = try await makeCore()
        let servers = [FakeServer("a:1"), FakeServer("b:1")]
        for server in servers { try await core.report(server.report, from: server) }
        await settled { core.topology.catalog.directories.count == 2 }
        core.disconnected(servers[0].id)
        let leader = try #require(ClusterView.of(core).leader)
        let summary = ClusterSummary(leader)
        #expect(summary.serversUp == 1 && summary.serversDown == 1)
        #expect(core.topology.whyImpossible(ReplicaPlacement(stored: 1)) == nil)
        #expect(core.topology.whyImpossible(ReplicaPlacement(stored: 2)) != nil)
    }

    @Test func aLookupClaimsOnlyWhatTheReplicasConfirm() {
        func verdict(_ files: FoundFile...) -> String { FilePage.verdict(files, wanted: 2).0 }
        let file = FoundFile.there(cookie: 1, checksum: 1, size: 1)
        let other = FoundFile.there(cookie: 1, checksum: 2, size: 1)
        #expect(verdict(file) == "1 of 2 copies of this file is intact")
        #expect(verdict(file, other) == "The copies of this file differ")
        #expect(verdict(.missing, .unreachable("")) == "No intact copy of this file was found")
    }

    @Test func pagesOfVolumesAndFiles() async throws {
        try await withMaster { master in
            let server = FakeServer("a:1")
            server.add(VolumeInfo(id: 7, collection: "<b>", fileCount: 1))
            try await master.core.report(server.report, from: server)
            let pages = [
                ("/", 200, "Healthy: 1 volume has one copy"),
                ("/cluster/report", 200, #""state":"up","version":"SeaweedFS 4.48""#),
                ("/ui/volume?id=7", 200, "Volume 7 is healthy, with one copy"),
                ("/ui/volume?id=8", 404, "Volume 8 does not exist"),
                ("/ui/volume?id=4294967303", 400, "This is not a volume id"),
                ("/ui/file?fid=7,01c0ffee42.jpg", 200, "The only copy of this file is intact"),
                ("/ui/file?fid=7,01c0ffee42", 200, "only its manifest was checked"),
                ("/ui/file?fid=7,0100000000", 200, "No file has this id"),
                ("/ui/file?fid=7-01c0ffee42", 400, "This is not a file id"),
            ]
            for (path, status, text) in pages {
                let page = try await http(master.port, "GET", path)
                #expect(page.status == status && page.body.contains(text), "\(path)")
                #expect(!page.body.contains("c0ffee42") && !page.body.contains("<b>"), "\(path)")
            }
        }
    }
}
