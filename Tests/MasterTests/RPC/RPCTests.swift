import Cluster
import Model
import PeerCalls
import RPC
import Sockets
import Locks
import Testing
import ReplicaControl
import WireMessages

@testable import Master

/// The master's gRPC service over real connections.
@Suite struct RPCTests {

    /// Runs `body` with the core of a master that serves gRPC and a way to call it; volume servers
    /// are those of the test, by address.
    func withMaster(
        _ servers: [FakeServer] = [], cluster: MemoryCluster = MemoryCluster(),
        change: (inout MasterConfiguration) -> Void = { _ in },
        _ body: @Sendable (MasterCore, PeerChannels, PeerAddress) async throws -> Void
    ) async throws {
        let core = try await makeCore(state: cluster, change: change)
        let byURL = Dictionary(uniqueKeysWithValues: servers.map { ($0.url, $0) })
        let source = RemoteCalls(
            volumeServer: { byURL[$0.http] ?? FakeServer($0.http) },
            ping: { _, _ in 77 })
        let server = try await RPCServer.start(
            host: "127.0.0.1", port: 0,
            services: [MasterRPC(core: core, peers: source)], loops: .shared,
            maxRequestBytes: RPCSettings.heartbeatBytes, logger: silent)
        core.bound(port: 9333, grpcPort: server.port)
        let channels = PeerChannels(loops: .shared)
        let address = PeerAddress(host: "127.0.0.1", port: 9333, grpcPort: server.port)
        let result: Result<Void, any Error>
        do {
            result = .success(try await body(core, channels, address))
        } catch {
            result = .failure(error)
        }
        core.shared.withLock { $0.watchers.leaveAll() }
        await channels.close()
        await server.shutdown(grace: .seconds(1))
        try result.get()
    }

    func call<R: Sendable>(
        _ channels: PeerChannels, _ address: PeerAddress,
        _ body: @Sendable (RPCClient) async throws -> R
    ) async throws -> R {
        try await channels.call(address, timeout: .seconds(20)) { client in
            try await body(client)
        }
    }

    func full(_ server: FakeServer) -> MasterPb_Heartbeat {
        let report = server.report
        let port = UInt32(server.url.split(separator: ":").last ?? "") ?? 0
        return .with {
            $0.ip = "127.0.0.1"
            $0.port = port
            $0.grpcPort = port + 10_000
            $0.maxVolumeCounts = ["": 8]
            $0.volumes = report.volumes.map(\.message)
            $0.hasNoVolumes_p = report.volumes.isEmpty
            $0.locationUuids = ["dir-of-\(server.url)"]
        }
    }

    /// Keeps a heartbeat stream open while `body` runs; the answers go to `responded`.
    func connected(
        _ server: FakeServer, _ channels: PeerChannels, _ address: PeerAddress,
        _ body:
            @escaping @Sendable (AsyncStream<MasterPb_Heartbeat>.Continuation) async throws ->
            Void
    ) async throws -> MasterPb_HeartbeatResponse {
        let (messages, send) = AsyncStream.makeStream(of: MasterPb_Heartbeat.self)
        send.yield(full(server))
        server.state.withLock { $0.heartbeat = { send.yield(full(server)) } }
        return try await channels.stream(address) { client in
            try await client.bidirectional(
                MasterPb_Seaweed.sendHeartbeat,
                requests: { writer in
                    for await message in messages { try await writer.write(message) }
                },
                responses: { response in
                    var responses = response.makeAsyncIterator()
                    guard let first = try await responses.next() else {
                        throw PeerError(.failed, "no answer")
                    }
                    try await body(send)
                    send.finish()
                    while try await responses.next() != nil {}
                    return first
                })
        }
    }

    func settled(_ core: MasterCore, _ isSettled: (Topology) -> Bool) async throws {
        for _ in 0..<2000 where !isSettled(core.topology) {
            try await Task.sleep(for: .milliseconds(5))
        }
        #expect(isSettled(core.topology))
    }

    @Test func aVolumeServerJoinsIsWrittenToAndGoes() async throws {
        let server = FakeServer("127.0.0.1:8081")
        server.add(VolumeInfo(id: 3))
        try await withMaster([server]) { core, channels, address in
            let response = try await connected(server, channels, address) { send in
                let given = try await call(channels, address) { client in
                    try await client.unary(MasterPb_Seaweed.assign, .with { $0.count = 3 })
                }
                #expect(given.location.url == "127.0.0.1:8081" && given.count == 3)
                #expect(given.location.grpcPort == 18081)
                #expect(given.fid.hasPrefix("3,01") && given.replicas.isEmpty)
                let found = try await call(channels, address) { client in
                    try await client.unary(
                        MasterPb_Seaweed.lookupVolume,
                        .with { $0.volumeOrFileIds = [given.fid, "7", "x"] })
                }.volumeIDLocations
                #expect(found.map(\.volumeOrFileID) == ["3", "7", "x"])
                #expect(found[0].locations.map(\.url) == ["127.0.0.1:8081"])
                #expect(
                    found.map(\.error) == ["", "volume id 7 not found", "unknown volume id x"])
                server.state.withLock { $0.volumes[3] = nil }
                send.yield(.with { $0.deletedVolumes = [.with { $0.id = 3 }] })
                try await settled(core) { $0.volumes.isEmpty }
                // Growth asks the server over its own connection.
                let grown = try await call(channels, address) { client in
                    try await client.unary(MasterPb_Seaweed.assign, .init())
                }
                #expect(
                    server.report.volumes.map { "\($0.id)" }.contains { grown.fid.hasPrefix($0) })
            }
            #expect(response.volumeSizeLimit == 1 << 20)
            #expect(response.topologyID == "a-topology")
            #expect(response.catalogAuthority == core.consensus.raftStatus.authority)
            #expect(response.masters == ["127.0.0.1:9333.\(address.grpcPort)"])
            #expect(response.leader == response.masters.first)
            try await settled(core) { $0.servers.isEmpty }
        }
    }

    @Test func directoriesServedTwiceAreNamedAndTheStreamEnds() async throws {
        let server = FakeServer("127.0.0.1:8081")
        try await withMaster([server]) { core, channels, address in
            _ = try await connected(server, channels, address) { _ in
                let copy = FakeServer("127.0.0.1:8082")
                var message = full(copy)
                message.locationUuids = ["dir-of-127.0.0.1:8081"]
                let sent = message
                let duplicates = Mutex<[String]>([])
                await #expect(throws: PeerError.self) {
                    try await channels.stream(address) { client in
                        try await client.bidirectional(
                            MasterPb_Seaweed.sendHeartbeat,
                            requests: { try await $0.write(sent) },
                            responses: { response in
                                for try await reply in response {
                                    duplicates.withLock { $0 += reply.duplicatedUuids }
                                }
                            })
                    }
                }
                #expect(duplicates.withLock { $0 } == ["dir-of-127.0.0.1:8081"])
                #expect(core.topology.servers.count == 1)
            }
        }
    }

    @Test(arguments: [
        ("dir-of-127.0.0.1:8081", "serve the same directories"), ("new", "with one address"),
    ])
    func aServerThatAnswersIsNotEvictedFromItsAddress(_ directory: String, _ reason: String)
        async throws
    {
        let server = FakeServer("127.0.0.1:8081")
        try await withMaster([server]) { core, channels, address in
            _ = try await connected(server, channels, address) { _ in
                let connection = core.topology.servers.values.map(\.link.connection)
                var message = full(server)
                message.locationUuids = [directory]
                let sent = message
                let error = await #expect(throws: PeerError.self) {
                    try await channels.stream(address) { client in
                        try await client.bidirectional(
                            MasterPb_Seaweed.sendHeartbeat,
                            requests: { try await $0.write(sent) },
                            responses: { response in for try await _ in response {} })
                    }
                }
                #expect(error?.description.contains(reason) == true)
                #expect(core.topology.servers.values.map(\.link.connection) == connection)
            }
        }
    }

    @Test(arguments: ["a:1", "moved:1"])
    func aServerThatDoesNotAnswerIsReplaced(_ url: String) async throws {
        let core = try await makeCore()
        var server = ServerIdentity(id: "a", url: "a:1", directories: ["d"], disks: ["d"])
        let dead = ServerLink(connection: 1, peer: FakeServer("a:1"), isAlive: { false })
        try await core.take(Heartbeat(server: server), from: dead)
        server.url = url
        let link = ServerLink(connection: 2, peer: FakeServer(url))
        try await core.challenge(core.topology.rivals(of: server, on: 2), for: server, on: link)
        #expect(core.topology.servers.isEmpty)
        try await core.take(Heartbeat(server: server), from: link)
        #expect(core.topology.servers.values.map(\.url) == [url])
    }

    @Test func gatewaysAreKnownToPingsWhileTheyAreConnected() async throws {
        try await withMaster { core, channels, address in
            @Sendable func ping(_ type: String) async throws -> MasterPb_PingResponse {
                try await call(channels, address) { client in
                    try await client.unary(
                        MasterPb_Seaweed.ping,
                        .with {
                            $0.target = "127.0.0.1:8333"
                            $0.targetType = type
                        })
                }
            }
            await #expect(throws: PeerError.self) { _ = try await ping("s3") }
            _ = try #require(core.watch(ClientIdentity(type: "s3", address: "127.0.0.1:8333")))
            let response = try await ping("s3")
            #expect(response.startTimeNs > 0 && response.remoteTimeNs == 0)
            await #expect(throws: PeerError.self) { _ = try await ping("broker") }
        }
    }

    @Test func refusalsHaveTheStatusThatHelps() async throws {
        try await withMaster { core, channels, address in
            func failure(_ request: MasterPb_AssignRequest) async -> RPCError? {
                let caught = Mutex<RPCError?>(nil)
                _ = try? await call(channels, address) { client in
                    do {
                        _ = try await client.unary(MasterPb_Seaweed.assign, request)
                    } catch let error as RPCError {
                        caught.withLock { $0 = error }
                    }
                }
                return caught.withLock { $0 }
            }
            let none = await failure(.init())
            #expect(none?.code == .resourceExhausted)
            #expect(none?.message.hasPrefix("no volume server capacity registered yet") == true)
            let bad = await failure(.with { $0.replication = "9x9" })
            #expect(bad?.code == .unknown)
            #expect(bad?.message == "unexpected replication type: 9x9")
            let nowhere = await failure(.with { $0.dataCenter = "zz" })
            #expect(nowhere?.message == "data center zz not found in topology")
            #expect(await failure(.with { $0.count = .max })?.code == .unknown)
            let full = FakeServer("127.0.0.1:8081", slots: ["": 0])
            try await core.report(full.report, from: full)
            let noRoom = await failure(.init())
            #expect(noRoom?.code == .unknown)
            #expect(noRoom?.message.contains("127.0.0.1:8081 has 0 of 0 hdd volumes") == true)
            // Filers try elsewhere when they hear that a place has nothing.
            let roomy = FakeServer("127.0.0.1:8082", dataCenter: "dc2")
            try await core.report(roomy.report, from: roomy)
            let there = await failure(.with { $0.dataCenter = "DefaultDataCenter" })
            #expect(there?.code == .unknown)
            #expect(there?.message.contains("error: No writable volumes") == true)
            #expect(await failure(.init()) == nil)
        }
    }

    @Test func clientsThatStayConnectedHearOfVolumesAndFilers() async throws {
        let server = FakeServer("127.0.0.1:8081")
        try await withMaster([server]) { core, channels, address in
            let (responses, tell) = AsyncStream.makeStream(of: MasterPb_KeepConnectedResponse.self)
            let client = Task {
                try await channels.stream(address) { client in
                    try await client.bidirectional(
                        MasterPb_Seaweed.keepConnected,
                        requests: { writer in
                            try await writer.write(
                                .with {
                                    $0.clientType = "s3"
                                    $0.clientAddress = "127.0.0.1:1"
                                })
                            try await Task.sleep(for: .seconds(100))
                        },
                        responses: { for try await one in $0 { tell.yield(one) } })
                }
            }
            var heard = responses.makeAsyncIterator()
            let first = try #require(await heard.next())
            #expect(first.volumeLocation.leader == "127.0.0.1:9333.\(address.grpcPort)")
            try await core.report(server.report, from: server)
            let given = try await core.assign(assignRequest())
            var next = await heard.next()
            // The client hears of itself, too.
            while let one = next, one.hasClusterNodeUpdate { next = await heard.next() }
            let volume = try #require(next).volumeLocation
            #expect(volume.url == "127.0.0.1:8081" && !volume.newVids.isEmpty)
            #expect(VolumeID(1)...7 ~= given.fid.volume)
            let filer = try #require(
                core.watch(ClientIdentity(type: "filer", address: "127.0.0.1:8888.18888")))
            var isAnnounced = false
            while let next = await heard.next() {
                if next.hasClusterNodeUpdate {
                    isAnnounced = next.clusterNodeUpdate.isAdd
                    #expect(next.clusterNodeUpdate.address == "127.0.0.1:8888.18888")
                }
                if next.hasLockRingUpdate {
                    #expect(next.lockRingUpdate.servers == ["127.0.0.1:8888.18888"])
                    break
                }
            }
            #expect(isAnnounced)
            let nodes = try await call(channels, address) { client in
                try await client.unary(
                    MasterPb_Seaweed.listClusterNodes, .with { $0.clientType = "filer" })
            }
            #expect(nodes.clusterNodes.map(\.address) == ["127.0.0.1:8888.18888"])
            core.unwatch(filer.number)
            client.cancel()
            _ = try? await client.value
            for _ in 0..<2000 where core.shared.withLock({ $0.watchers.count > 0 }) {
                try await Task.sleep(for: .milliseconds(5))
            }
            #expect(core.shared.withLock { $0.watchers.count } == 0)
        }
    }

    @Test func collectionsStatisticsAndListings() async throws {
        let server = FakeServer("127.0.0.1:8081", slots: ["": 8, "ssd": 2])
        server.add(VolumeInfo(id: 1, size: 1000, fileCount: 5, deleteCount: 1))
        server.add(VolumeInfo(id: 2, collection: "pics", size: 500, readOnlyReason: "x"))
        var report = server.report
        report.directorySlots = [("", 5), ("ssd", 2), ("hdd", 3)].map {
            DirectorySlots(diskType: $0, maxVolumes: $1)
        }
        try await withMaster([server]) { [report] core, channels, address in
            try await core.report(report, from: server)
            let names = try await call(channels, address) { client in
                try await client.unary(
                    MasterPb_Seaweed.collectionList, .with { $0.includeNormalVolumes = true })
            }
            #expect(names.collections.map(\.name) == ["", "pics"])
            let all = try await call(channels, address) { client in
                try await client.unary(MasterPb_Seaweed.statistics, .init())
            }
            #expect(all.totalSize == 10 << 20 && all.usedSize == 1500 && all.fileCount == 4)
            #expect(all.logicalUsedSize == 1500 && all.logicalTotalSize == 1500 + 8 << 20)
            let list = try await call(channels, address) { client in
                try await client.unary(
                    MasterPb_Seaweed.volumeList, .with { $0.collection = "pics" })
            }
            let node = try #require(
                list.topologyInfo.dataCenterInfos.first?.rackInfos.first?.dataNodeInfos.first)
            let disk = try #require(node.diskInfos[""])
            #expect(disk.volumeCount == 2 && disk.maxVolumeCount == 8)
            #expect(disk.freeVolumeCount == 6 && disk.activeVolumeCount == 1)
            #expect(disk.volumeInfos.map(\.id) == [2])
            #expect(disk.maxVolumeCountByDisk == [0: 5, 2: 3])
            #expect(node.diskInfos["ssd"]?.maxVolumeCountByDisk == [1: 2])
            #expect(list.topologyInfo.diskInfos["ssd"]?.freeVolumeCount == 2)
            #expect(list.volumeSizeLimitMb == 1)
            _ = try await call(channels, address) { client in
                try await client.unary(
                    MasterPb_Seaweed.collectionDelete, .with { $0.name = "pics" })
            }
            #expect(server.calls == ["delete 2"])
            #expect(core.topology.volumes.keys.sorted() == [1])
            await #expect(throws: PeerError.self) {
                try await call(channels, address) { client in
                    try await client.unary(MasterPb_Seaweed.collectionDelete, .init())
                }
            }
        }
    }

    @Test func aVolumeServerTellsThatItsCopyIsReadOnly() async throws {
        let server = FakeServer("127.0.0.1:8081")
        server.add(VolumeInfo(id: 1))
        try await withMaster([server]) { core, channels, address in
            try await core.report(server.report, from: server)
            func mark(_ isReadOnly: Bool, port: UInt32 = 8081) async throws {
                _ = try await call(channels, address) { client in
                    try await client.unary(
                        MasterPb_Seaweed.volumeMarkReadonly,
                        .with {
                            $0.ip = "127.0.0.1"
                            $0.port = port
                            $0.volumeID = 1
                            $0.isReadonly = isReadOnly
                        })
                }
            }
            try await mark(true)
            #expect(core.assignNow(try assignRequest()) == nil)
            try await mark(false)
            #expect(core.assignNow(try assignRequest()) != nil)
            await #expect(throws: PeerError.self) { try await mark(true, port: 8099) }
        }
    }

    @Test func locksArePassedOnWithTheirText() async throws {
        try await withMaster { _, channels, address in
            func lease(_ name: String) async throws -> MasterPb_LeaseAdminTokenResponse {
                try await call(channels, address) { client in
                    try await client.unary(
                        MasterPb_Seaweed.leaseAdminToken,
                        .with {
                            $0.lockName = "shell"
                            $0.clientName = name
                            $0.message = "moving"
                        })
                }
            }
            let held = try await lease("one")
            #expect(held.token != 0 && held.lockTsNs > 0)
            do {
                _ = try await lease("two")
                Issue.record("a lock was given twice")
            } catch let error as PeerError {
                #expect(error.description.hasSuffix("already locked by one: moving"))
            }
        }
    }
}
