import Model
import Needles
import PeerCalls
import Platform
import RPC
import ReplicaControl
import Replication
import Testing
import WireMessages

@testable import Volume

/// What a leader with a catalog hears from a volume server, and has it do.
@Suite(.timeLimit(.minutes(2))) struct DirectTests {
    private func fence(_ id: VolumeID, in report: ServerReport) -> Directive {
        Directive(
            volume: id, openID: report.statuses[id]?.openID ?? 1, epoch: 1,
            action: .fence(resetsChanges: false))
    }

    @Test("Each directive of a batch has its own result")
    func batch() async throws {
        try await CatalogMaster.run { remote, master in
            let service = remote.fixture.service
            let report = service.makeReport()
            var stale = fence(3, in: report)
            stale.openID ^= 2
            let results = try await remote.peer.perform(
                [fence(4, in: report), fence(3, in: report), stale], timeout: .seconds(60))
            let kinds = results.map { result -> StepError.Kind? in
                if case .failure(let error) = result { error.kind } else { nil }
            }
            #expect(kinds == [.notFound, nil, .stale])
            #expect(try results[1].get().status.phase == .fenced)
            try await master.report { $0.statuses[3]?.phase == .fenced }
        }
    }

    @Test("A replica that cannot finish its fence delays no other")
    func stuckReplica() async throws {
        try await CatalogMaster.run { remote, _ in
            let service = remote.fixture.service
            try await remote.peer.allocateVolume(AllocateVolume(id: 4))
            let volume = try #require(service.store.volume(3))
            let change = try #require(service.replicas.admitAlone(volume))
            let (order, arrived) = AsyncStream.makeStream(of: Int.self)
            let report = service.makeReport()
            try await remote.peer.direct(
                [fence(3, in: report), fence(4, in: report)], timeout: .seconds(60)
            ) { index, _ in
                arrived.yield(index)
                if index == 1 { change.end() }
            }
            arrived.finish()
            #expect(await order.reduce(into: []) { $0.append($1) } == [1, 0])
        }
    }

    @Test("A batch above the limit is refused whole")
    func limit() async throws {
        try await CatalogMaster.run { remote, _ in
            let directive = fence(3, in: remote.fixture.service.makeReport())
            let batch = Array(repeating: directive, count: Directive.batchLimit + 1)
            let error = await #expect(throws: PeerError.self) {
                try await remote.peer.perform(batch, timeout: .seconds(60))
            }
            #expect(error?.description.contains("limit of 1024") == true)
            #expect(remote.replicaStatus?.phase == .single)
        }
    }

    @Test("An unmounted volume is absent, and has a new open id when it is mounted again")
    func unmounting() async throws {
        try await CatalogMaster.run { remote, master in
            let before = try #require(remote.replicaStatus).openID
            _ = try await remote.call {
                try await $0.unary(Pb.volumeUnmount, .with { $0.volumeID = 3 })
            }
            let report = try await master.report { $0.absences == [3: .unmounted] }
            #expect(report.volumes.isEmpty && report.statuses.isEmpty)
            _ = try await remote.call {
                try await $0.unary(Pb.volumeMount, .with { $0.volumeID = 3 })
            }
            let after = try await master.report { $0.statuses[3] != nil }
            #expect(after.absences.isEmpty && after.statuses[3]?.openID != before)
        }
    }

    @Test("An expired volume is reported as such until an hour after its deletion")
    func expiry() async throws {
        try await ServiceFixture.run(ttl: TimeToLive(parsing: "1m")) { server async throws in
            #expect(try await server.post("/3,01637037d6", [65]).status == 201)
            let service = server.service
            let later = WallClock.seconds + 100
            let hidden = service.makeReport(now: TrustedTime(seconds: later))
            #expect(hidden.absences == [3: .expired] && hidden.statuses.isEmpty)
            await service.expiredVolumes.deleteDue(now: TrustedTime(seconds: later))
            #expect(service.store.volume(3) == nil)
            #expect(
                service.makeReport(now: TrustedTime(seconds: later + 3599)).absences == [
                    3: .expired
                ])
            #expect(service.makeReport(now: TrustedTime(seconds: later + 3600)).absences.isEmpty)
        }
    }

    @Test("A read-only mark and a configured replication reach the leader")
    func settings() async throws {
        try await CatalogMaster.run { remote, master in
            try await remote.call { client in
                _ = try await client.unary(Pb.volumeMarkReadonly, .with { $0.volumeID = 3 })
                _ = try await client.unary(
                    Pb.volumeConfigure,
                    .with {
                        $0.volumeID = 3
                        $0.replication = "001"
                    })
            }
            let report = try await master.report { $0.statuses[3]?.configured != nil }
            #expect(report.statuses[3]?.configured?.description == "001")
            #expect(report.statuses[3]?.phase == .inactive && report.replicas[3]?.isMarked == true)
        }
    }
}
