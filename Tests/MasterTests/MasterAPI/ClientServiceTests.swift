import AdminDocuments
import Allocation
import BucketMessages
import FoundationEssentials
import Locks
import Model
import Pages
import ReplicaControl
import Testing

@testable import Master
@testable import MasterAPI

/// What status says about gets and puts, about machines, and what it advises.
@Suite(.timeLimit(.minutes(2))) struct ClientServiceTests {
    private struct Status {
        let service: ClientService
        let faults: [String]
        let problems: [HealthIssue]
        let notes: [String]

        init(_ core: MasterCore) throws {
            let view = ClusterView.of(core)
            let survey = try #require(LeaderSurvey(view, core))
            let issues = HealthIssues(core: core).all(view, survey)
            service = survey.service.service(beside: issues)
            faults = survey.faults.all.map(\.text)
            problems = issues.filter { $0.effect != .note }
            notes = issues.filter { $0.effect == .note }.map(\.title)
        }
    }

    /// Connects servers that all have volume 1, and waits until the catalog has it.
    private func join(_ urls: [String], to core: MasterCore) async throws -> [FakeServer] {
        let replication = ReplicaPlacement(stored: UInt8(urls.count - 1))
        let servers = urls.map { FakeServer($0) }
        for server in servers {
            server.add(VolumeInfo(id: 1, replication: replication, size: 5008, fileCount: 1))
            try await core.report(server.report, from: server)
        }
        await settled { core.topology.catalog[1]?.members.count == urls.count }
        return servers
    }

    private func reportPuts(failures: Int, secondsSinceSuccess: Double?, to core: MasterCore)
        async throws
    {
        var report = GatewayReport()
        let series = GatewayReport.Failures(
            bucket: "pics", count: failures, status: 503, secondsSinceLast: 0)
        report.puts = .init(
            secondsSinceSuccess: secondsSinceSuccess, failures: failures > 0 ? [series] : [])
        var request = LeaderRequest(.report)
        request.gateway = "g:1"
        request.details = String(decoding: try JSONEncoder().encode(report), as: UTF8.self)
        _ = await GatewayRegistry(core).take(request)
    }

    @Test func aRefusalCountsOnlyWhileTheSameAssignWouldFail() async throws {
        let core = try await makeCore()
        let full = FakeServer("a:1", slots: ["": 1])
        full.add(VolumeInfo(id: 1, size: 2 << 20, fileCount: 1))
        try await core.report(full.report, from: full)
        let idle = try Status(core)
        #expect(idle.service.headline == "Gets work. Puts fail" && idle.problems.isEmpty)

        await #expect(throws: AssignRefusal.self) {
            try await core.assign(AssignRequest(layout: RequestedLayout()))
        }
        let refused = try Status(core)
        #expect(refused.problems.map(\.title) == ["There is no room for a new volume"])
        #expect(refused.problems.first?.reasons.first?.contains("-max") == true)

        let added = FakeServer("b:1")
        try await core.report(added.report, from: added)
        let roomy = try Status(core)
        #expect(roomy.service.headline == "Gets and puts work" && roomy.problems.isEmpty)
    }

    @Test func whatGatewaysMeetCountsUntilItIsDisproved() async throws {
        let core = try await makeCore()
        _ = try await join(["a:1"], to: core)
        try await reportPuts(failures: 0, secondsSinceSuccess: nil, to: core)
        try await reportPuts(failures: 1, secondsSinceSuccess: 60, to: core)
        #expect(try Status(core).service.headline == "Gets work. Puts may fail")
        #expect(try Status(core).problems.isEmpty)
        try await reportPuts(failures: 2, secondsSinceSuccess: 60, to: core)
        #expect(try Status(core).service.headline == "Gets work. Puts fail")
        #expect(try Status(core).problems.map(\.effect) == [.unwritable])
        try await reportPuts(failures: 0, secondsSinceSuccess: 0, to: core)
        #expect(try Status(core).service.headline == "Gets and puts work")
    }

    @Test func failuresFromBeforeAServersReturnAreNoProblem() async throws {
        let core = try await makeCore()
        _ = try await join(["a:1"], to: core)
        for count in [2, 3] {
            try await reportPuts(failures: count, secondsSinceSuccess: nil, to: core)
        }
        #expect(try !Status(core).problems.isEmpty)
        let returned = FakeServer("b:1")
        try await core.report(returned.report, from: returned)
        #expect(try Status(core).problems.isEmpty)
        #expect(try Status(core).service.puts.state == .unknown)
    }

    @Test func aLostMachineIsNamedWithItsBytes() async throws {
        let core = try await makeCore()
        let servers = try await join(["a:1", "b:1"], to: core)
        core.disconnected(servers[1].id)
        let status = try Status(core)
        #expect(status.service.headline == "Gets work. Puts fail")
        #expect(status.faults == ["Machine b is disconnected: 5.0 kB have one copy left."])
        core.disconnected(servers[0].id)
        #expect(try Status(core).service.headline == "Gets and puts fail")
    }

    @Test func getsFailWhileARestartedReplicaNeedsTheMissingOneAsProof() async throws {
        let cluster = try await ManagedCluster("r", "r", replication: "001")
        cluster.core.disconnected(cluster.servers[1].id)
        func reasons(masters: Int) throws -> [String] {
            let leader = try #require(ClusterView.of(cluster.core).leader)
            return ServiceCheck(leader, masterCount: masters).service(beside: []).gets.reasons
        }
        #expect(try reasons(masters: 3) == [])
        cluster.servers[0].update { state in
            if let volume = state.volumes[3] { state.open(volume) }
        }
        let reason = "1 volume waits for a missing replica, which may have later changes"
        await settled { (try? reasons(masters: 3)) == [reason] }
        #expect(try reasons(masters: 1) == [])
    }

    @Test func lostMastersAreNotedOnlyWhereS3IsInUse() async throws {
        let note = "The masters were lost, and unknown buckets give 503"
        for (wereLost, hasGateway) in [(true, true), (true, false), (false, true)] {
            let core = try await makeCore()
            _ = try await join(["a:1"], to: core)
            if wereLost { LostMasters(core: core).begin() }
            if hasGateway { try await reportPuts(failures: 0, secondsSinceSuccess: 0, to: core) }
            let status = try Status(core)
            #expect(status.notes.contains(note) == (wereLost && hasGateway))
            #expect(status.problems.isEmpty)
        }
    }
}
