import Allocation
import CatalogSupport
import Cluster
import Model
import Pages
import PeerCalls
import RPC
import ReplicaControl
import Locks
import Testing
import WireMessages

@testable import Master
@testable import MasterAPI

extension Encoding {
    /// Returns a complete 4+2 encoding.
    static func sample(_ id: EncodingID) -> Encoding {
        var encoding = Encoding(
            id: id, ratio: ShardRatio(data: 4, parity: 2) ?? .standard, startedAt: 5)
        encoding.baseSize = 100_000
        encoding.blockSize = 28_672
        encoding.pageSize = 4096
        encoding.checksums = Array(100..<106)
        return encoding
    }

    func shard(_ number: Int, of volume: VolumeID = 3) -> ShardStatus {
        var status = ShardStatus(ShardID(volume: volume, encoding: id, number: number))
        status.collection = "c"
        status.ratio = ratio
        status.size = shardSize
        status.checksum = checksums[number]
        status.nonce = 1
        return status
    }
}

/// The leader's handling of reported shards; the cluster simulator covers the jobs.
@Suite(.timeLimit(.minutes(2))) struct ShardTests {
    private let encoding = Encoding.sample(0xA1)
    private let servers: [FakeServer]

    init() { self.init(slots: 8) }

    private init(slots: Int) {
        let servers = (0..<6).map { FakeServer("s\($0):1", slots: ["": slots]) }
        self.servers = servers
        for server in servers {
            server.update {
                $0.takesDirectives = true
                $0.others = servers
            }
        }
    }

    private func add(_ shard: ShardStatus, to server: Int) {
        servers[server].update { $0.shards[shard.id] = shard }
    }

    /// Starts volume 3 with thin members on the first three servers, and shards on the others.
    private func startEncoded(_ masters: Masters) async throws -> MasterCore {
        let core = masters.cores[0]
        let info = VolumeInfo(
            id: 3, collection: "c", replication: ReplicaPlacement(stored: 2), size: 100_000,
            fileCount: 10)
        var row = VolumeRow(info, stage: .established, mode: .epochs)
        row.encodings.list(encoding, isReady: true)
        row.encodings.plainReplication = .single
        for server in servers.prefix(3) {
            row.force(.member, for: DirectoryID(server.id))
            server.add(info)
            server.update { $0.statuses[3]?.base = encoding }
            server.update { $0.statuses[3]?.localSize = 500 }
        }
        for number in 0..<6 { add(encoding.shard(number), to: 3 + number % 3) }
        try await commit(row, core)
        for server in servers.reversed() { try await core.report(server.report, from: server) }
        await settled {
            core.topology.isKnownHealthy(3) && core.topology.catalog.directories.count == 6
        }
        return core
    }

    private func commit(_ row: VolumeRow, _ core: MasterCore) async throws {
        try await core.awaitCatalog()
        let environment = core.shared.withLock { $0.leader?.environment }
        #expect(try await environment?.commit([.put(row)]).first?.get() == .applied)
    }

    private func report(_ bits: UInt32, on server: Int, _ core: MasterCore) async throws {
        var heartbeat = Heartbeat(servers[server].report)
        heartbeat.ecShards = [ShardInfo(id: 3, collection: "c", ecIndexBits: bits)]
        try await core.take(heartbeat, from: ServerLink(servers[server]))
    }

    private func issues(_ core: MasterCore) -> String {
        HealthIssues(core: core).all(ClusterView.of(core))
            .map { "\($0.effect): \($0.title) \($0.reasons) \($0.remedy)\n" }.joined()
    }

    @Test func anEncodedVolumeIsListedAndTakesOnlyItsShareOfSlots() async throws {
        try await withMasters { masters in
            let topology = try await startEncoded(masters).topology
            #expect(topology.volumes[3]?.reason == .encoded)
            #expect(topology.places(of: 3).map(\.url) == ["s0:1", "s1:1", "s2:1"])
            #expect(topology.shownLayouts.map(\.key.replication) == [.single])
            let capacities = ["s0:1", "s3:1"].compactMap { topology.server(at: $0)?.capacity("") }
            #expect(capacities.map(\.freeVolumes) == [8, 7])
            #expect(capacities.map(\.usedBytes) == [500, 57_344])
            #expect(topology.usage(ofCollection: "c").physicalSize == 173_532)
            for (path, text) in [
                ("/vol/replicas?node=s4:1", #""ratio":"4+2","decodedReplication":"000""#),
                ("/vol/replicas?encoded=true", #""base":"00000000000000a1","localSize":500"#),
                ("/cluster/report", #""copies":[{"copies":3,"volumes":1,"ratio":"4+2"}]"#),
                ("/ui/volume?id=3", "is healthy, with 4+2 shards"),
            ] {
                // The leader tries to spread the shards, which the fake servers refuse. It then
                // fences the members for a moment, and the page rightly says so.
                var body = ""
                for _ in 0..<100 where !body.contains(text) {
                    body = try await http(masters.ports[0], "GET", path).body
                }
                #expect(body.contains(text))
            }
        }
    }

    @Test func aNewLeaderListsHoldersOnlyIfTheyCanSupplyEveryFile() async throws {
        try await RPCTests().withMaster(servers) { core, channels, address in
            func count(warmUpSeconds: Int) async -> Int? {
                core.change { $0.leader?.warmUp = WarmUp(seconds: warmUpSeconds, now: .now) }
                return try? await channels.call(
                    address, timeout: .seconds(60), MasterPb_Seaweed.lookupShards,
                    .with {
                        $0.volumeID = 3
                        $0.encodingID = encoding.id
                    }
                ).shardLocations.count
            }
            for number in 0..<4 {
                add(encoding.shard(number), to: number)
                try await core.report(servers[number].report, from: servers[number])
                #expect(await count(warmUpSeconds: 3600) == (number < 3 ? nil : 4))
                #expect(await count(warmUpSeconds: 0) == number + 1)
            }
        }
    }

    @Test func troubleOnAServerWithOnlyShardsIsNeverHealthy() async throws {
        try await withMasters { masters in
            let core = try await startEncoded(masters)
            var topology = core.topology
            let key = try #require(topology.serverKey(servers[3].id))
            topology.withServer(key) { $0.silentSeconds = ServerNode.silenceLimit }
            _ = topology.noteSilence(of: key)
            topology.checkInvariants()
            #expect(topology.dirty.contains(3))

            var shard = encoding.shard(0)
            shard.checksum += 1
            add(shard, to: 3)
            #expect(issues(core).contains("atRisk: 1 volume has damaged shards"))
            core.disconnected(servers[3].id)
            #expect(issues(core).contains("4 of 6 shards connected"))
            #expect(issues(core).contains("Restart s3:1.") && !issues(core).contains("-force"))
            #expect(!issues(core).contains("no replica that is needed"))
            core.disconnected(servers[4].id)
            #expect(issues(core).contains("unreadable: 1 volume has too few shards"))
            #expect(issues(core).contains("`weed volume decode -force 3 "))
            core.topology.checkInvariants()
        }
    }

    @Test func shardsAloneReserveTheirIDAndGoWithTheirCollection() async throws {
        try await withMasters { masters in
            let core = try await startEncoded(masters)
            add(Encoding.sample(9).shard(0, of: 70), to: 0)
            try await core.report(servers[0].report, from: servers[0])
            #expect(masters.cluster.state.maxVolumeID == 70)
            #expect(core.topology.unavailability(of: 70) != nil)
            #expect(issues(core).contains("`weed volume delete -yes -unlistedShards 70 "))
            for isEncoded in [false, true] {
                let list = try await http(
                    masters.ports[0], "GET", "/vol/replicas?encoded=\(isEncoded)")
                #expect(list.body.contains(#""volume":70"#) == isEncoded)
            }
            #expect(try await core.deleteCollection("c"))
            await settled { core.topology.shardIndex.volumeIDs.isEmpty }
        }
    }

    @Test func dryRunsAndRefusalsLeaveTheFormat() async throws {
        try await withMasters { masters in
            let core = masters.cores[0]
            servers[0].add(VolumeInfo(id: 3, size: 100_000, fileCount: 10))
            for server in servers.prefix(3) { try await core.report(server.report, from: server) }
            await settled { core.topology.catalog[3] != nil }
            func expect(_ query: String, _ status: Int, _ text: String) async throws {
                let reply = try await http(
                    masters.ports[1], "POST", "/vol/job?volumeId=3&kind=\(query)")
                #expect(reply.status == status && reply.body.contains(text), "\(reply.body)")
            }
            try await expect("encode&shards=4+2&dryRun=true", 200, #"{"number":5,"node":"#)
            try await expect("encode", 406, "4+2")
            try await expect("encode&shards=30%2B3", 400, "at most 32")
            try await expect("encode&shards=4+2&dryRun=1", 400, "true or false")
            try await expect("delete&dryRun=true", 400, "dryRun needs")
            var row = VolumeRow(VolumeInfo(id: 2), stage: .established, mode: .single)
            row.encodings.list(encoding, isReady: false)
            row.encodings.listed[0].encoding.blockSize = 0
            await #expect(throws: StepError.self) { try await commit(row, core) }
            try await expect("encode&shards=4+2", 202, #""kind":"encode""#)
        }
    }

    @Test func theDrainOfShardsIsListedWhileTheirServerIsAway() async throws {
        try await withMasters { masters in
            let core = try await startEncoded(masters)
            core.disconnected(servers[5].id)
            try await core.setDrained(DrainKey.server(id: servers[5].id, directories: []), true)
            let reports = core.drainReports(try core.requireLeader())
            #expect(reports.map(\.state) == [.away])
            #expect(reports.first?.drain.problems.joined().contains("volume 3") == true)
        }
    }

    @Test(arguments: [0, 5]) func theDrainOfAMountPointCoversItsDisk(index: Int) async throws {
        // With a free slot anywhere, a job could replace what is on the disk, and so finish its drain.
        let full = ShardTests(slots: 0)
        try await withMasters(repairs: false) { masters in
            let core = try await full.startEncoded(masters)
            core.disconnected(full.servers[index].id)
            let empty = FakeServer("empty:1", slots: ["": 0])
            var report = empty.report
            report.url = "s\(index):1"
            try await core.take(Heartbeat(report), from: ServerLink(empty))
            for _ in 0..<2 {
                let drain = try await core.startDrain(report.url, "/data")
                #expect(drain.state == .away, "\(drain), \(core.topology.catalog[3] as Any)")
            }
            #expect(core.drainReports(try core.requireLeader()).count == 1)
            _ = try await core.stopDrain(report.url, "/data")
            #expect(core.topology.drains.isEmpty)
        }
    }

    @Test func anEmptyDataFileDoesNotHideUnconvertedShards() async throws {
        let core = try await makeCore()
        servers[0].add(VolumeInfo(id: 3, collection: "c", size: 8))
        try await core.report(servers[0].report, from: servers[0])
        await settled { core.topology.catalog[3] != nil }
        try await report(0x3FFF, on: 1, core)
        #expect(core.topology.places(of: 3).map(\.url) == ["s1:1"] && core.topology.volumes.isEmpty)
        await settled { core.topology.catalog[3] == nil }
        #expect(issues(core).contains("note: 1 volume has shards in SeaweedFS's format"))
        #expect(issues(core).contains("`weed volume encode -shards=3+3 3 "))
        try await report(0x1FFF, on: 1, core)
        #expect(issues(core).contains("atRisk: 1 volume has missing shards"))
        let drain = try await core.startDrain("s1:1", "/data").drain
        #expect(!drain.isSafeToRemove && drain.problems.joined().contains("weed volume encode 3"))
    }

    @Test(arguments: [VolumeRow.Stage.converting, .established, .deleted])
    func lookupsNameHoldersOnlyUntilTheConversionCommits(stage: VolumeRow.Stage) async throws {
        let core = try await makeCore()
        try await report(0x3FFF, on: 1, core)
        var row = VolumeRow(VolumeInfo(id: 3, collection: "c"), stage: stage, mode: .single)
        row.force(.member, for: DirectoryID("away"))
        row.encodings.wasConverted = stage != .converting
        var topology = core.topology
        topology.catalog.apply(.put(row))
        #expect(topology.places(of: 3).map(\.url) == (stage == .converting ? ["s1:1"] : []))
        #expect((topology.unavailability(of: 3) == nil) == (stage == .deleted))
    }
}
