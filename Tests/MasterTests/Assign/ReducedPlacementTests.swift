import Allocation
import Cluster
import Model
import Platform
import ReplicaControl
import Testing

@testable import Master

@Suite struct ReducedPlacementTests {
    /// What keeps the first of three servers from taking a replica.
    enum Fault: CaseIterable {
        case deadDisk, stalledDisk, fullDisk, noSlot, maintenance, brokenLink, unreachable
        case failedCreation
    }

    private let layout = LayoutKey(replication: ReplicaPlacement(stored: 2))

    private func report(of number: Int, isFull: Bool = false) -> ServerReport {
        var report = FakeServer("m\(number):8080").report
        var room = DirectoryRoom(
            fileSystem: 0, freeBytes: 1 << 30, usableBytes: isFull ? 0 : 1 << 30, isOpen: !isFull)
        room.lendsReserve = true
        report.rooms = [room]
        return report
    }

    /// Returns the topology of three servers, after `edit` has changed their reports.
    private func topology(_ edit: (inout [ServerReport]) -> Void = { _ in }) async throws
        -> Topology
    {
        var reports = (0..<3).map { report(of: $0) }
        edit(&reports)
        let core = try await makeCore()
        for report in reports { try await core.report(report, from: FakeServer(report.url)) }
        return core.topology
    }

    private func topology(with fault: Fault) async throws -> Topology {
        var topology = try await topology { reports in
            switch fault {
            case .deadDisk: reports[0].withdraw(directory: 0)
            case .stalledDisk:
                reports[0].rooms[0].isOpen = false
                reports[0].rooms[0].lendsReserve = false
            case .fullDisk: reports[0] = report(of: 0, isFull: true)
            case .noSlot: reports[0].directorySlots[0].maxVolumes = 0
            case .maintenance: reports[0].condition.isInMaintenance = true
            case .brokenLink: reports[1].condition.peerFailures = [reports[0].url: "no response"]
            case .unreachable, .failedCreation: break
            }
        }
        let first = try #require(topology.server(at: "m0:8080"))
        if fault == .unreachable {
            _ = topology.noteMissedPing(of: first.key, after: first.heartbeatCount)
        }
        topology.withServer(first.key) {
            if fault == .failedCreation { $0.creationFailure = CreationFailure(error: "no files") }
            // A creation that hangs in the disk keeps its reservation.
            if fault == .stalledDisk { $0.reserve("") }
        }
        return topology
    }

    private func place(_ count: Int, in topology: inout Topology) -> [[String]] {
        var plan = GrowthPlan(layout: layout, volumes: count)
        plan.placement = topology.placement(of: layout)
        var random = SeededGenerator(seed: 1)
        let volumes = topology.place(plan, count: count, random: &random).volumes
        for volume in volumes { topology.release(volume, of: layout) }
        return volumes.map { $0.servers.compactMap { topology.servers[$0]?.url }.sorted() }
    }

    @Test(arguments: Fault.allCases) func theOtherTwoGoOnWhateverTheReason(fault: Fault)
        async throws
    {
        var topology = try await topology(with: fault)
        #expect(place(1, in: &topology) == [])
        // Several assigns may have waited for the same growth.
        let goesOn = (0..<2).map { _ in topology.beginReduction(of: layout) }
        #expect(goesOn == [true, true])
        #expect(place(1, in: &topology) == [["m1:8080", "m2:8080"]])
    }

    @Test(arguments: Fault.allCases) func noReplicaIsLeftOutIfAllAreRequired(fault: Fault)
        async throws
    {
        var topology = try await topology(with: fault)
        topology.allowsFewerReplicas = false
        #expect(ReducedPlacement(topology: topology, layout: layout).placement == nil)
        let isPassing = PassingShortage(topology, layout: layout).cause != nil
        #expect(isPassing == ![.fullDisk, .noSlot, .maintenance].contains(fault))
    }

    @Test func twoCopiesAreNeverReduced() async throws {
        let topology = try await topology {
            for number in 0..<2 { $0[number].withdraw(directory: 0) }
        }
        let pair = LayoutKey(replication: ReplicaPlacement(stored: 1))
        #expect(ReducedPlacement(topology: topology, layout: pair).placement == nil)
    }

    @Test func aClusterThatFillsUpRefusesUploads() async throws {
        let topology = try await topology { reports in
            reports[0] = report(of: 0, isFull: true)
            for number in 1...2 { reports[number].rooms[0].isNearlyFull = true }
        }
        #expect(ReducedPlacement(topology: topology, layout: layout).placement == nil)
        #expect(PassingShortage(topology, layout: layout).cause == nil)
    }

    @Test func aDeadDiskDoesNotHideThatTheOthersAreFull() async throws {
        let topology = try await topology { reports in
            reports[0].withdraw(directory: 0)
            for number in 1...2 { reports[number] = report(of: number, isFull: true) }
        }
        #expect(PassingShortage(topology, layout: layout).cause == nil)
    }

    @Test func aDiskTypeThatOnlyTwoServersHaveIsNotReduced() async throws {
        let topology = try await topology { $0[0].directorySlots[0].diskType = "ssd" }
        #expect(ReducedPlacement(topology: topology, layout: layout).placement == nil)
    }

    @Test func aServerThatKeepsFailingCostsOneIDEveryTenSeconds() async throws {
        var topology = try await topology(with: .failedCreation)
        topology.allowsFewerReplicas = false
        let counts = (0..<8).map { _ in place(3, in: &topology).count }
        #expect(counts == [1, 1, 1, 1, 1, 0, 0, 0])
        for _ in 0..<10 { _ = topology.countSilentSecond() }
        #expect(place(3, in: &topology).count == 1)
    }

    @Test func aServerThatPingsDoNotReachStaysOutDespiteItsHeartbeats() async throws {
        let core = try await makeCore()
        let servers = (0..<2).map { FakeServer("m\($0):8080") }
        for server in servers { try await core.report(server.report, from: server) }
        var topology = core.topology
        let key = try #require(topology.server(at: servers[0].url)?.key)
        // The count differs, as if a heartbeat had arrived during each ping.
        let silences = (0..<2).map { _ in topology.noteMissedPing(of: key, after: .max) }
        #expect(silences == [nil, servers[0].url])
        #expect(topology.suspects(beside: []).map(\.key) == [key])
        let answered = topology.noteAnsweredPing(of: key)
        #expect(answered == servers[0].url && topology.suspects(beside: []).isEmpty)

        // A survey has the server pinged although nothing waits for it.
        topology.suspectServers(of: try #require(topology.server(key)).directories.map(\.id))
        #expect(topology.suspects(beside: []).map(\.key) == [key])
        _ = topology.noteAnsweredPing(of: key)
        #expect(topology.suspects(beside: []).isEmpty)
    }
}
