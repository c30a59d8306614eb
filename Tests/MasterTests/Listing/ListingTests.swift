import Allocation
import Cluster
import HTTPServer
import Model
import PeerCalls
import Platform
import ReplicaControl
import TestSupport
import Testing
import WireMessages

@testable import Master
@testable import MasterAPI
@testable import RPC

extension Topology {
    /// Builds the whole `VolumeList` response in memory, as the reference for the streamed one.
    func listing(_ filter: VolumeFilter) -> MasterPb_VolumeListResponse {
        var response = outline(filter)
        guard !filter.isTopologyOnly, let view = try? ToolView(self, filter) else {
            return response
        }
        func fill(_ node: inout MasterPb_DataNodeInfo, from server: ServerNode) {
            for (type, ids) in view.volumesByDisk(on: server) {
                node.diskInfos[type]?.volumeInfos = view.messages(ids[...], on: server)
            }
            for (type, shards) in view.shardsByDisk(on: server) {
                node.diskInfos[type]?.ecShardInfos = shards.map(\.message)
            }
        }
        for (i, center) in serversByPlace.enumerated() {
            for (j, rack) in center.racks.enumerated() {
                for (k, server) in rack.servers.enumerated() {
                    fill(
                        &response.topologyInfo.dataCenterInfos[i].rackInfos[j].dataNodeInfos[k],
                        from: server)
                }
            }
        }
        for entry in volumes.values
        where filter.takes(entry.id, of: layouts[entry.layout].key.collection) {
            response.unwritableReasons[entry.id] = entry.reason?.description
        }
        return response
    }
}

@Suite(.timeLimit(.minutes(2))) struct ListingTests {
    /// A message that keeps its encoding, because it knows no field.
    private struct Encoded: WireMessage {
        var unknownFields: [UInt8] = []
    }

    /// Reports six servers with random volumes, and leaves one rack without a server.
    private func populate(_ core: MasterCore, seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        func below(_ limit: Int) -> Int { Int.random(in: 0..<limit, using: &random) }
        try await core.awaitCatalog()
        // Without the scheduler, no job changes the state between two listings.
        let work: Task<Void, Never>? = core.shared.withLock { $0.leader?.task }
        work?.cancel()
        await work?.value
        for number in 0..<6 {
            let server = FakeServer(
                "s\(number):1", dataCenter: "dc<\(below(2))",
                rack: number == 0 ? "empty" : "r\(below(2))",
                slots: ["": 99, "ssd": 99])
            for index in 0..<(number < 2 ? 0 : 5 + below(35)) {
                var info = VolumeInfo(id: VolumeID(number * 40 + index))
                info.collection = ["", "a"][below(2)]
                info.diskType = ["", "ssd"][below(2)]
                info.size = UInt64(below(2 << 20))
                server.add(info)
            }
            var heartbeat = Heartbeat(server.report)
            heartbeat.diskSpace = ["": DiskSpace(total: 1 << 40, free: 1 << 39)]
            heartbeat.ecShards = [
                ShardInfo(id: 7, collection: "a", ecIndexBits: 1 << UInt32(number))
            ]
            try await core.take(heartbeat, from: ServerLink(server))
        }
        core.disconnected("id-s0:1")
    }

    private func open(_ port: Int, _ path: String) throws -> HTTPConnection {
        let connection = try HTTPConnection(port: port, timeoutSeconds: 100)
        try connection.send("GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n")
        return connection
    }

    @Test func piecesAddUpToTheWholeResponse() async throws {
        let seed = UInt64.random(in: 0 ... .max)
        let whole = try await Masters()
        let split = try await Masters {
            $0.listingLimits = ListingLimits(smallReplicas: 0, pieceBytes: 1 + Int(seed % 300))
        }
        for core in [whole.cores[0], split.cores[0]] { try await populate(core, seed: seed) }
        for route in ["/vol/status?", "/dir/status?", "/vol/replicas?limit=15&"] {
            for path in [route, route + "pretty=y"] {
                let expected = try await http(whole.ports[0], "GET", path)
                #expect(expected.status == 200 && expected.headers["content-length"] != nil)
                for port in split.ports {
                    let found = try await onThread { try open(port, path).readResponse() }
                    #expect(found["transfer-encoding"] == "chunked")
                    #expect(found.text == expected.body, "\(path), seed \(seed)")
                }
            }
            #expect(try await http(split.ports[1], "HEAD", route).status == 200)
        }
        await settled { split.cores[0].httpListings.count == 0 }
        await whole.end()
        await split.end()
    }

    @Test(arguments: [7, 1 << 18])
    func volumeListHasTheBytesOfTheWholeMessage(pieceBytes: Int) async throws {
        let seed = UInt64.random(in: 0 ... .max)
        let limits = ListingLimits(smallReplicas: 0, pieceBytes: pieceBytes)
        let method = UnaryMethod<MasterPb_VolumeListRequest, Encoded>(
            MasterPb_Seaweed.volumeList.path)
        let requests: [MasterPb_VolumeListRequest] = [
            .init(), .with { $0.topologyOnly = true }, .with { $0.collection = "a" },
            .with { $0.defaultCollectionOnly = true }, .with { $0.volumeIds = [7, 80, 121, 999] },
        ]
        try await RPCTests().withMaster {
            $0.listingLimits = limits
        } _: { core, channels, address in
            try await populate(core, seed: seed)
            for request in requests {
                let found = try await RPCTests().call(channels, address) {
                    try await $0.unary(method, request)
                }
                let expected = core.topology.listing(VolumeFilter(request)).serializedBytes()
                #expect(found.unknownFields == expected, "seed \(seed)")
            }
        }
    }

    @Test(arguments: [false, true])
    func aLostLeadershipBreaksTheResponse(isForwarded: Bool) async throws {
        try await withMasters { masters in
            let core = masters.cores[0]
            let cluster = masters.cluster
            let spaces = [UInt8](repeating: 0x20, count: 1 << 20)
            try await withVolumeHTTP { request, exchange in
                ListingResponse.start(request, exchange, on: core, pretty: false) { stream in
                    // This is far more than the sockets can buffer before the election.
                    for _ in 0..<200 {
                        stream.json.raw(spaces)
                        try await stream.sendIfFull()
                    }
                }
            } _: { leader in
                cluster.has([1: "127.0.0.1:\(leader)", 2: "127.0.0.1:\(masters.ports[1])"])
                let port = isForwarded ? masters.ports[1] : leader
                let (status, rest) = try await onThread {
                    let connection = try open(port, "/vol/status")
                    let head = try connection.readResponse(toHead: true)
                    cluster.elect(nil)
                    return (head.status, Array(try connection.readUntilClosed().suffix(5)))
                }
                #expect(status == 200 && rest != Array("0\r\n\r\n".utf8))
                #expect(try await http(leader, "GET", "/vol/status").status == 503)
                #expect(throws: ProposalError.self) { _ = try core.leaderTopology() }
            }
        }
    }

    @Test func readersAreLimitedInNumberAndTime() async throws {
        let short = Duration.milliseconds(20)
        let stalled: @Sendable (Listing) async throws -> Void = { listing in
            try await listing.send { try await Task.sleep(for: .seconds(600)) }
        }
        let cases: [(ListingLimits, ListingError)] = [
            (.init(smallReplicas: -1, stallTimeout: short), .stalled(short)),
            (.init(smallReplicas: -1, totalTimeout: short), .tooSlow(short)),
            (.init(smallReplicas: -1, slots: 0, queueTimeout: short), .busy(limit: 0)),
            (
                .init(smallReplicas: -1, slots: 0, waiters: 0, queueTimeout: .seconds(600)),
                .busy(limit: 0)
            ),
        ]
        for (limits, error) in cases {
            let core = try await makeCore { $0.listingLimits = limits }
            await #expect(throws: error) { try await Listing.run(on: core, stalled) }
            #expect(core.httpListings.count == 0)
        }
        let core = try await makeCore { $0.listingLimits = .init(smallReplicas: -1, slots: 1) }
        let first = Task { try await Listing.run(on: core, stalled) }
        await settled { core.httpListings.count == 1 }
        let second = Task { try await Listing.run(on: core) { _ in #expect(first.isCancelled) } }
        try await Listing.run(on: core, kind: .narrow) { _ in }
        first.cancel()
        try await second.value
    }

    @Test func smallPagesAndVacuumsNeedNoSlot() async throws {
        let masters = try await Masters {
            $0.listingLimits = ListingLimits(smallReplicas: -1, slots: 0, waiters: 0)
        }
        try await masters.cores[0].awaitCatalog()
        let statuses = [
            "/vol/replicas?limit=1": 200, "/vol/replicas?limit=100": 200, "/vol/vacuum": 200,
            "/vol/replicas?volumeId=1": 200, "/vol/replicas?limit=101": 503, "/vol/replicas": 503,
            "/dir/status": 503,
        ]
        for (path, status) in statuses {
            #expect(try await http(masters.ports[1], "GET", path).status == status, "\(path)")
        }
        await masters.end()
    }

    @Test func grpcHasItsOwnSlots() async throws {
        let limits = ListingLimits(smallReplicas: -1, slots: 1, waiters: 0)
        try await RPCTests().withMaster {
            $0.listingLimits = limits
        } _: { core, channels, address in
            @Sendable func list() async throws {
                _ = try await RPCTests().call(channels, address) {
                    try await $0.unary(MasterPb_Seaweed.volumeList, MasterPb_VolumeListRequest())
                }
            }
            try await Listing.run(on: core, kind: .http) { _ in try await list() }
            try await core.rpcListings.acquire(limits)
            await #expect(throws: (any Error).self) { try await list() }
            try await Listing.run(on: core, kind: .http) { _ in }
        }
    }

    @Test func aWaitingListingMovesToTheNextLeader() async throws {
        let limits = ListingLimits(smallReplicas: -1, slots: 1, queueTimeout: .seconds(600))
        let masters = try await Masters { $0.listingLimits = limits }
        let slots = masters.cores[0].httpListings
        let ports = masters.ports
        try await masters.cores[0].awaitCatalog()
        try await slots.acquire(limits)
        let direct = Task { try await http(ports[0], "GET", "/vol/status").status }
        let forwarded = Task { try await http(ports[1], "GET", "/vol/status").status }
        await settled { slots.waiterCount == 2 }
        masters.cluster.elect(2)
        #expect(try await direct.value == 503)
        #expect(try await forwarded.value == 200)
        #expect(slots.count == 1 && slots.waiterCount == 0)
        await masters.end()
    }

    @Test(arguments: [false, true])
    func anElectionLeavesNoHalfMessage(hasBegun: Bool) async throws {
        let cluster = MemoryCluster()
        let seed = UInt64.random(in: 0 ... .max)
        let core = try await makeCore(state: cluster) {
            $0.listingLimits = ListingLimits(smallReplicas: 0, pieceBytes: 1)
        }
        try await populate(core, seed: seed)
        let filter = VolumeFilter(MasterPb_VolumeListRequest())
        let expected: [UInt8] = hasBegun ? core.topology.listing(filter).framed.first : []
        // The outbox calls this closure when it receives the first bytes.
        let outbox = Outbox { cluster.elect(nil) }
        var failure: ListingError?
        do {
            try await Listing.run(on: core, kind: .rpc) { listing in
                let encoder = try VolumeListEncoder(listing, filter)
                if !hasBegun { cluster.elect(nil) }
                try await encoder.send(to: RPCPartWriter(outbox: outbox))
            }
        } catch let error as ListingError {
            failure = error
        }
        #expect(failure == (hasBegun ? nil : ListingError.lostLeadership))
        #expect(outbox.fetch().flatMap(\.first) == expected, "seed \(seed)")
    }

    @Test func collectionTotalsSaturate() async throws {
        try await withMasters { masters in
            let server = FakeServer("a:1")
            for id in 1...VolumeID(3) {
                server.add(VolumeInfo(id: id, collection: "a", size: .max, fileCount: .max))
            }
            try await masters.cores[0].report(server.report, from: server)
            let body = try await http(masters.ports[0], "GET", "/collection/info?collection=a").body
            #expect(body.contains(#""FileCount":\#(UInt64.max),"#))
            #expect(body.contains(#""UsedSize":\#(UInt64.max),"#))
        }
    }
}
