import Allocation
import Model
import Pages
import Synchronization
import Testing
import Wire

@testable import Master

@Suite struct DrainTests {
    private static func cluster(
        _ counts: [Int], sizes: [UInt64] = [1000], space: [UInt64] = [],
        state: MemoryCluster = MemoryCluster(),
        change: (inout MasterConfiguration) -> Void = { _ in }
    ) async throws -> MovingCluster {
        var id: VolumeID = 0
        let servers = counts.indices.map { FakeServer("s\($0):1", slots: ["": 100]) }
        for (index, count) in counts.enumerated() {
            let free = space.isEmpty ? 1_000_000 : space[index]
            servers[index].state.withLock {
                $0.space = ["": DiskSpace(total: 10 * free, free: free)]
            }
            for _ in 0..<count {
                id += 1
                servers[index].add(
                    VolumeInfo(
                        id: id, size: sizes[Int(id) % sizes.count], fileCount: 10,
                        modifiedAtSecond: 1000))
            }
        }
        return try await MovingCluster(servers, state: state, change: change)
    }

    private func report(_ cluster: MovingCluster) -> DrainReport? {
        cluster.core.shared.withLock { $0.drainReports(.now) }.first
    }

    private func place(
        _ cluster: MovingCluster, _ node: String, _ directory: String = ""
    ) throws -> DrainPlace {
        try cluster.core.shared.withLock { $0.drainPlace(node, directory) }.get()
    }

    @Test func volumesLeaveADrainedServer() async throws {
        let cluster = try await DrainTests.cluster([5, 1, 2])
        try await cluster.core.setDrained(try place(cluster, "s0:1"), true)
        #expect(report(cluster)?.state == .running && report(cluster)?.rest.volumes.count == 5)
        #expect(cluster.core.topology.servers.values.filter { $0.free("") > 0 }.count == 2)
        var count = 0
        while try await cluster.moveNext() { count += 1 }
        #expect(count == 5)
        #expect(cluster.servers.map { $0.state.withLock { $0.volumes.count } } == [0, 4, 4])
        #expect(report(cluster)?.state == .done)
        #expect(report(cluster)?.drain.movedBytes == 5000)
        try await cluster.core.setDrained(try place(cluster, "s0:1"), false)
        #expect(report(cluster) == nil)
        #expect(cluster.core.topology.servers.values.allSatisfy { $0.free("") > 0 })
    }

    /// A drain goes on under the next leader.
    @Test func mastersAgreeOnADrain() async throws {
        let state = MemoryCluster()
        let cluster = try await DrainTests.cluster([2, 0], state: state)
        try await cluster.core.setDrained(try place(cluster, "s0:1", "/data/"), true)
        #expect(report(cluster)?.drain.directory == "/data")
        #expect(try await cluster.moveNext())
        let next = try await MovingCluster(cluster.servers, state: state.afterCrash())
        #expect(report(next)?.rest.volumes.count == 1)
        #expect(try await next.moveNext())
        #expect(report(next)?.state == .done)
    }

    @Test(arguments: [true, false])
    func aServerThatGoesIsMissedUnlessItWasEmptied(isEmptied: Bool) async throws {
        let cluster = try await DrainTests.cluster([1, 0])
        try await cluster.core.setDrained(try place(cluster, "s0:1"), true)
        if isEmptied { #expect(try await cluster.moveNext()) }
        #expect(report(cluster)?.state == (isEmptied ? .done : .running))
        var farewell = cluster.servers[0].report
        (farewell.volumes, farewell.directorySlots) = ([], [])
        _ = try await cluster.core.report(farewell, from: cluster.servers[0])
        #expect(report(cluster)?.state == (isEmptied ? nil : .away))
        cluster.core.disconnected(cluster.servers[0].id)
        #expect(report(cluster)?.rest.volumes.count == (isEmptied ? nil : 1))
    }

    @Test func aDirectoryIsFollowedWhereverItStandsAmongOthers() async throws {
        let cluster = try await DrainTests.cluster([1, 0])
        let server = cluster.servers[0]
        let drained = try place(cluster, "s0:1", "/data")
        try await cluster.core.setDrained(drained, true)
        #expect(report(cluster)?.state == .running)
        var told = server.report
        told.directoryIDs.insert("new", at: 0)
        told.directoryPaths = ["/new", "/old disk"]
        told.volumes[0].diskID = 1
        told.closedDirectories = try await cluster.core.report(told, from: server).closedDirectories
        #expect(report(cluster)?.rest.volumes.count == 1)
        #expect(cluster.core.topology.server(at: "s0:1")?.free("") == 0)
        told.volumes = []
        told.directoryProblems = ["volumes in /old disk": "volume 1 cannot be used"]
        _ = try await cluster.core.report(told, from: server)
        #expect(cluster.core.topology.server(at: "s0:1")?.free("") == 100)
        #expect(report(cluster)?.state == .stuck)
        let remedy = try #require(report(cluster)).trouble("m:1").remedy
        #expect(remedy.hasSuffix("`weed drain -stop 's0:1:/old disk' -master=m:1`"))
    }

    @Test func whatCannotBeMovedIsNamed() async throws {
        let cluster = try await DrainTests.cluster([1, 0])
        cluster.servers[1].state.withLock { $0.space = ["": DiskSpace(total: 1000, free: 10)] }
        try await cluster.report(cluster.servers[1])
        try await cluster.core.setDrained(try place(cluster, "s0:1"), true)
        #expect(try await !cluster.moveNext())
        #expect(report(cluster)?.state == .stuck)
        #expect(report(cluster)?.drain.stuck[1]?.hasPrefix("no eligible server") == true)
        #expect(throws: ParameterError.self) { try place(cluster, "nobody:1") }
        #expect(throws: ParameterError.self) { try place(cluster, "s0:1", "/elsewhere") }
    }

    /// Whatever the sizes of volumes and disks, it ends, and servers are alike then.
    @Test(arguments: [
        ([12, 12, 12, 0], [UInt64]()), ([40, 0, 0], []),
        ([60, 60, 0], [4_000_000, 2_000_000, 1_000_000]),
        ([0, 0, 60], [100_000, 200_000, 300_000]),
    ])
    func anEmptyServerGetsItsShare(_ counts: [Int], _ space: [UInt64]) async throws {
        let cluster = try await DrainTests.cluster(
            counts, sizes: [900, 1000, 1100, 300, 200], space: space
        ) { $0.volumeSizeLimitMB = 0 }
        func look(after seconds: Int) {
            cluster.core.shared.withLock {
                $0.lookAtBalance(every: .seconds(5), now: .now + .seconds(seconds))
            }
        }
        look(after: 0)
        #expect(try await !cluster.moveNext())
        look(after: 6)
        var moved: [VolumeID] = []
        while try await cluster.moveNext() {
            if let last = cluster.last { moved.append(last.volume) }
        }
        let shares = cluster.core.shared.withLock { $0.shares("") }
        #expect(BalanceRule.spread(shares) <= BalanceRule.end, "\(shares)")
        #expect(!moved.isEmpty && Set(moved).count == moved.count)
        look(after: 20)
        #expect(try await !cluster.moveNext())
    }
}
