import Access
import Allocation
import Model
import Pages
import Sockets
import Testing
import ReplicaControl
import WireMessages

@testable import Master
@testable import RPC

extension MasterConfiguration {
    mutating func restrict(to entry: String, _ change: (inout AccessPolicy) -> Void = { _ in }) {
        var policy = AccessPolicy(whiteList: [IPNetwork(entry)].compactMap(\.self))
        change(&policy)
        access = AccessControl(policy)
    }
}

@Suite(.timeLimit(.minutes(2))) struct MasterAccessTests {
    private let unknownPeer = Caller("192.0.2.7")
    private let keys = TokenKeys(key: "secret", lifetime: 600)

    /// The methods that a caller is allowed, without the service's name.
    private func allowed(_ caller: Caller, on core: MasterCore) -> Set<Substring> {
        var routes = RPCRoutes()
        let calls = RemoteCalls(volumeServer: { FakeServer($0.http) }, ping: { _, _ in 0 })
        MasterRPC(core: core, peers: calls).register(in: &routes)
        #expect(Set(routes.permissions.keys) == Set(routes.handlers.keys))
        let rules = ServerRules(routes: routes, fast: FastPath(), messageBytes: 1)
        return Set(
            routes.handlers.keys.filter { rules.admits(caller, to: $0) }
                .compactMap { $0.split(separator: "/").last })
    }

    @Test func everyRouteRefusesAnUnlistedCallerUnlessItIsOpen() async throws {
        let open = [
            "/cluster/status", "/cluster/report", "/cluster/healthz", "/healthz", "/readyz", "/",
            "/ui/index.html", "/favicon.ico", "/stats/counter", "/stats/memory", "/stats/tls",
            "/ui/volume",
        ]
        let paths = Route.table.map { "\($0.0)" } + ["/dir/assign", "/dir/lookup"]
        #expect(
            Set(Route.allCases).subtracting(Route.table.map(\.1))
                == [.assign, .lookup, .file, .unclean, .unknown])
        try await withMaster(change: { $0.restrict(to: "10.0.0.0/8") }) { master in
            #expect(await master.hasLeader(within: .seconds(60)))
            try await master.core.awaitCatalog()
            let server = FakeServer("a:1")
            var report = server.report
            report.condition.problems = [
                DirectoryProblem(.damaged, in: "/d", "volume 3 has 1 damaged file (3,07c0ffee42)")
            ]
            try await master.core.report(report, from: server)
            let pages = ["/", "/ui/index.html", "/cluster/report"]
            for path in paths {
                let text = try await http(master.port, "GET", path).body
                #expect(!text.contains("c0ffee42"), "\(path)")
                #expect(text.contains("3,07xxxxxxxx") == pages.contains(path), "\(path)")
                for method in ["GET", "POST"] {
                    let response = try await http(master.port, method, path)
                    #expect((response.status == 401) != open.contains(path), "\(method) \(path)")
                    guard response.status == 401 else { continue }
                    #expect(response.body.isEmpty == !path.hasPrefix("/ui/"))
                    #expect(response.headers["x-weed-refusal"]?.contains("-whiteList") == true)
                }
            }
            #expect(try await http(master.port, "GET", "/3,01637037d6").status == 404)

            master.core.configuration.access.replace(with: AccessPolicy())
            for path in pages {
                #expect(try await http(master.port, "GET", path).body.contains("3,07c0ffee42"))
            }
        }
    }

    /// A new route fails this test until it refuses web pages, or is listed as harmless here.
    @Test func everyRouteRefusesAPageOfAnotherOriginUnlessItIsListed() async throws {
        let forAnyone: Set = [
            "/cluster/status", "/cluster/report", "/cluster/healthz", "/healthz", "/readyz", "/",
            "/ui/index.html", "/ui/volume", "/favicon.ico", "/stats/counter", "/stats/memory",
            "/stats/tls",
        ]
        let lookupPages: Set = ["/ui/file", "/ui/bucket"]
        let readOnly = forAnyone.union(lookupPages).union([
            "/dir/lookup", "/dir/status", "/vol/status", "/vol/lookup", "/vol/moves", "/vol/drains",
            "/vol/directories", "/vol/jobs", "/vol/replicas", "/vol/placement", "/vol/plan",
            "/collection/info", "/col/rules",
        ])
        let readByGET: Set = ["/vol/balance", "/vol/ids", "/vol/replication"]
        let pages = [[("Origin", "http://127.0.0.1:8333")], [("Sec-Fetch-Site", "same-site")]]
        try await withMaster { master in
            #expect(await master.hasLeader(within: .seconds(60)))
            for path in Route.table.map({ "\($0.0)" }) {
                for method in ["GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS"] {
                    func status(_ headers: [(String, String)]) async throws -> Int {
                        try await http(master.port, method, path, headers: headers).status
                    }
                    for headers in pages {
                        let status = try await status(headers)
                        if forAnyone.contains(path) {
                            #expect(status != 401 && status != 403, "\(method) \(path)")
                        } else {
                            #expect(
                                status == (lookupPages.contains(path) ? 401 : 403),
                                "\(method) \(path)")
                        }
                    }
                    // The operator's own browser may read, and no more.
                    let isReading = ["GET", "HEAD"].contains(method)
                    for site in ["none", "same-origin"] {
                        let status = try await status([("Sec-Fetch-Site", site)])
                        if readOnly.contains(path) || (isReading && readByGET.contains(path)) {
                            #expect(status != 401 && status != 403, "\(method) \(path)")
                        } else {
                            #expect(
                                status == 403 || (isReading && status == 405), "\(method) \(path)")
                        }
                    }
                }
            }
        }
    }

    @Test func aNewClusterWithAWhiteListRefusesEveryMethodButTwo() async throws {
        try await withMaster(change: { $0.restrict(to: "10.0.0.0/8") }) { master in
            #expect(await master.hasLeader(within: .seconds(60)))
            #expect(master.core.refusal(.join, unknownPeer)?.code == .permissionDenied)
            #expect(allowed(unknownPeer, on: master.core) == ["Ping", "GetMasterConfiguration"])
            #expect(allowed(Caller("10.1.2.3"), on: master.core).count > 25)
        }
    }

    @Test(arguments: [
        "01234567-89ab-4def-8123-456789abcdef", "01234567-89ab-8def-8123-456789abcdef", "SeaweedFS",
    ])
    func noHeartbeatEndsEnforcement(lost: String) async throws {
        try await withMaster(change: { $0.restrict(to: "10.0.0.0/8") }) { master in
            #expect(await master.hasLeader(within: .seconds(60)))
            let core = master.core
            try await core.awaitCatalog()
            var heartbeat = Heartbeat(server: ServerIdentity(id: "a", url: "a:1"))
            heartbeat.topologyID = lost
            heartbeat.isOrphaned = true
            for _ in 0..<2 {
                #expect(try await core.admitsOrphanedServer(heartbeat) == (lost != "SeaweedFS"))
            }
            #expect(allowed(unknownPeer, on: core).count == 2)
        }
    }

    @Test(arguments: ["01234567-89ab-4def-8123-456789abcdef", "SeaweedFS"])
    func aPredecessorCommittedBeforeTheUpgradeStillCounts(lost: String) async throws {
        try await withMaster(change: { $0.restrict(to: "10.0.0.0/8") }) { master in
            #expect(await master.hasLeader(within: .seconds(60)))
            _ = try await master.core.consensus.propose(.succeed(lost))
            #expect(master.core.refusal(.lookUp, unknownPeer) == nil)
            #expect(master.core.accessIssues.first?.remedy.contains("-guard.enforce") == true)
        }
    }

    @Test func anOlderClusterServesUnlistedCallersWithAWarningAndNoToken() async throws {
        let core = try await makeCore { $0.restrict(to: "10.0.0.0/8") { $0.writeTokens = keys } }
        #expect(core.accessIssues.isEmpty)
        let served = allowed(unknownPeer, on: core)
        #expect(
            served.isSuperset(of: ["SendHeartbeat", "Assign", "LeaseAdminToken", "VolumeList"]))
        #expect(served.isDisjoint(with: ["CollectionDelete", "VolumeGrow", "RaftAddServer"]))
        let warning = try #require(core.accessIssues.first)
        #expect(
            warning.reasons == [unknownPeer.address] && warning.remedy.contains("-guard.enforce"))

        let assigned = MasterPb_AssignResponse.with {
            $0.fid = "3,01637037d6"
            $0.count = 1
        }
        var listed = Caller("10.1.2.3")
        #expect(core.addingToken(to: assigned, for: unknownPeer).auth.isEmpty)
        let token = core.addingToken(to: assigned, for: listed).auth
        #expect(try keys.verify(token, for: assigned.fid) == .client)
        listed.isForwarded = true
        #expect(core.addingToken(to: assigned, for: listed).auth.isEmpty)

        var policy = core.policy
        policy.enforces = true
        core.configuration.access.replace(with: policy)
        #expect(allowed(unknownPeer, on: core).count == 2)
    }
}
