import Allocation
import FoundationEssentials
import Model
import Locks
import TestSupport
import Testing

@testable import Master

/// A cluster that takes the place of another one makes no volume a second time.
@Suite struct UnknownVolumesTests {
    private let memory = MemoryCluster()
    private let root: TemporaryDirectory

    init() throws { root = try TemporaryDirectory("unknown") }

    private func core() async throws -> MasterCore {
        try await makeCore(state: memory) {
            $0.directory = root.path
            $0.unknownVolumeIDs = RescueMargins.unknownVolumeIDs
        }
    }

    private func isWaiting(_ core: MasterCore) -> Bool {
        core.shared.withLock { $0.warmUpSecondsLeft != nil }
    }

    @Test func aNewStoreBeginsAtOnceWithSmallIDs() async throws {
        let core = try await core()
        for server in [FakeServer("a:1"), FakeServer("b:1")] {
            try await core.report(server.report, from: server)
        }
        #expect(try await core.assign(assignRequest()).fid.volume < 10)
        #expect(!isWaiting(core))
    }

    @Test func whatTheOriginalGaveOutIsSkipped() async throws {
        try Files.write(Array(#"{"maxVolumeId":14}"#.utf8), to: root.file("log"))
        let core = try await core()
        let server = FakeServer("a:1")
        server.add(VolumeInfo(id: 7))
        try await core.report(server.report, from: server)
        let first = 14 + RescueMargins.lastVolumeIDs
        #expect(memory.state.maxVolumeID == first)
        // A volume that is there is used, and a new one has to wait for other servers.
        #expect(core.assignNow(try assignRequest())?.fid.volume == 7)
        #expect(isWaiting(core))
        // The next report is nothing new.
        try await core.report(server.report, from: server)
        #expect(memory.state.maxVolumeID == first)
    }

    @Test func largeIDsOfTheOriginalAreSkippedToo() async throws {
        let told: VolumeID = 5 << 20
        try Files.write(Array(#"{"maxVolumeId":\#(told)}"#.utf8), to: root.file("log"))
        let core = try await core()
        let server = FakeServer("a:1")
        try await core.report(server.report, from: server)
        #expect(memory.state.maxVolumeID == told + RescueMargins.lastVolumeIDs)
    }

    @Test func withoutItsStateAWideRangeIsSkipped() async throws {
        let range = RescueMargins.unknownVolumeIDs
        let core = try await core()
        let one = FakeServer("a:1")
        let two = FakeServer("b:1")
        one.add(VolumeInfo(id: 7))
        try await core.report(one.report, from: one)
        let first = memory.state.maxVolumeID
        #expect((range.lowerBound + 7...range.upperBound + 7).contains(first))
        #expect(isWaiting(core))
        two.add(VolumeInfo(id: 20))
        try await core.report(two.report, from: two)
        #expect(memory.state.maxVolumeID == first)
        // An id above all that were given out: there are others again.
        two.add(VolumeInfo(id: first + 1))
        try await core.report(two.report, from: two)
        #expect(memory.state.maxVolumeID >= first + 1 + range.lowerBound)
    }

    @Test func aStateThatCannotBeReadIsSkippedWidely() async throws {
        try FileManager.default.createDirectory(
            atPath: root.file("m9333"), withIntermediateDirectories: true)
        try Files.write([0, 0], to: root.file("m9333/logs.dat"))
        let core = try await core()
        let server = FakeServer("a:1")
        try await core.report(server.report, from: server)
        #expect(RescueMargins.unknownVolumeIDs.contains(memory.state.maxVolumeID))
    }

    @Test func theOnlyKnownServerIsWaitedForAlone() async throws {
        let core = try await makeCore(state: memory) {
            $0.unknownVolumeIDs = RescueMargins.unknownVolumeIDs
            $0.hasVolumeServer = true
        }
        let server = FakeServer("a:1")
        server.add(VolumeInfo(id: 7))
        try await core.report(server.report, from: server)
        #expect(!isWaiting(core))
        let given = try await core.assign(assignRequest("new")).fid
        #expect(given.volume > RescueMargins.unknownVolumeIDs.lowerBound)
    }

    private func orphan(_ cluster: String) -> Heartbeat {
        var heartbeat = Heartbeat(server: ServerIdentity(id: "a", url: "a:1"))
        heartbeat.topologyID = cluster
        heartbeat.isOrphaned = true
        return heartbeat
    }

    @Test func aNewClusterTakesInTheServersOfALostOne() async throws {
        let core = try await core()
        #expect(try await core.admitsOrphanedServer(orphan("01234567-89ab-4def-8123-456789abcdef")))
        let server = FakeServer("a:1")
        server.add(VolumeInfo(id: 7))
        try await core.report(server.report, from: server)
        // The others come later.
        #expect(try await core.admitsOrphanedServer(orphan("01234567-89ab-4def-8123-456789abcdef")))
        #expect(
            try await !core.admitsOrphanedServer(orphan("76543210-89ab-4def-8123-456789abcdef")))
        let next = try await makeCore(state: memory.afterCrash())
        #expect(try await next.admitsOrphanedServer(orphan("01234567-89ab-4def-8123-456789abcdef")))
    }

    @Test func aClusterWithVolumesTakesInNoOthers() async throws {
        let core = try await core()
        let server = FakeServer("a:1")
        server.add(VolumeInfo(id: 7))
        try await core.report(server.report, from: server)
        #expect(
            try await !core.admitsOrphanedServer(orphan("01234567-89ab-4def-8123-456789abcdef")))
        memory.elect(nil)
        await #expect(throws: ProposalError.self) {
            try await core.admitsOrphanedServer(orphan("01234567-89ab-4def-8123-456789abcdef"))
        }
    }
}
