import Foundation
import Model
import Platform
import ReplicaControl
import Replication
import Locks
import TestSupport
import Testing

@testable import Needles
@testable import Volume
@testable import VolumeAPI

/// The periodic work and the listing of a server, which must not depend on visiting all volumes.
@Suite(.timeLimit(.minutes(2))) struct ReportedVolumesTests {
    /// Keeps the sweep and all other background work from announcing changes.
    private func withoutSweep(_ configuration: inout VolumeConfiguration) {
        configuration.heartbeatSeconds = 100_000
        configuration.scrubPeriodSeconds = 0
        configuration.hintReplaySeconds = 1e5
        configuration.store.checkpointSeconds = 100_000
    }

    /// Returns a value whose first update visits every volume.
    private func fresh(_ service: VolumeService) -> ReportedVolumes {
        ReportedVolumes(
            store: service.store, host: service.replicas, hintLog: service.compatibility.hintLog)
    }

    private func change(_ id: VolumeID, _ server: ServiceFixture, _ random: inout Seed) async throws
    {
        let store = server.service.store
        let host = server.service.replicas
        let flag = Bool.random(using: &random)
        let hints = server.service.compatibility.hintLog
        guard let volume = store.volume(id), let status = host.status(of: volume) else {
            guard store.presence(of: id) == nil else { return try store.mount(id) }
            let ttl = flag ? TimeToLive(minutes: 1) : TimeToLive.none
            _ = try store.create(id, collection: "", replication: .single, ttl: ttl, diskType: "")
            return
        }
        let file = FileID(volume: id, key: flag ? 1 : .max, cookie: 1)
        func direct(_ action: Directive.Action, epoch: Epoch) async throws {
            _ = try await host.perform(
                Directive(volume: id, openID: status.openID, epoch: epoch, action: action))
        }
        switch random.next() % 26 {
        case 0: if flag { try store.delete(id) } else { try store.unmount(id) }
        case 1: volume.setReadOnly(flag ? "marked" : nil)
        case 2:
            try volume.sealAtNextOpen()
            try store.unmount(id)
            try store.mount(id)
        case 3, 4: if flag { volume.releaseHold() } else { try volume.resume() }
        case 5: try volume.configure(ReplicaPlacement(stored: flag ? 1 : 0))
        case 6: host.configured(volume)
        case 7: host.claim(volume)
        case 8: try volume.prepareFingerprints()
        case 9: try volume.verifyRecords()
        case 10:
            try volume.compact()
            _ = try volume.commitCompaction()
        case 11: try await direct(.fence(resetsChanges: flag), epoch: status.epoch + 1)
        case 12: try await direct(.storeEpoch, epoch: status.epoch)
        case 13:
            let activation = Activation(mode: .single, replication: nil, peers: [])
            try await direct(.activate(activation), epoch: status.epoch)
        case 14:
            let standby = Standby(isMember: flag, witnesses: [])
            try await direct(.standBy(standby), epoch: status.epoch + 1)
        case 15: hints.recordHint(for: file) {}
        case 16: hints.dropHints(of: id)
        case 17: host.follow(flag ? .withoutCatalog : .catalog(authority: random.next()))
        case 18:
            guard let entry = try volume.locate(file.key)?.1, !entry.isDeleted else { return }
            let handle = try FileHandle(forUpdating: URL(fileURLWithPath: volume.paths.data))
            try handle.seek(toOffset: entry.offset + 20)
            try handle.write(contentsOf: Data([0]))
            try handle.close()
            _ = try volume.scrub(isReading: true)
        case 19: _ = try await volume.removeValue(at: file.key, cookie: 1)
        default: _ = try await volume.put(Array("\(random.next())".utf8), at: file.key, cookie: 1)
        }
    }

    @Test func theReportEqualsAFullWalkAfterEveryOperation() async throws {
        let disk = TightDisk()
        disk.setFree(1 << 39)
        let configure = { (configuration: inout VolumeConfiguration) in
            withoutSweep(&configuration)
            configuration.store.disk = disk
        }
        try await ServiceFixture.run(configure) { server async throws in
            var random = Seed("reported volumes")
            let service = server.service
            service.replicas.follow(.catalog(authority: 5))
            var kept = fresh(service)
            var now = WallClock.seconds
            var successes = 0
            for step in 0..<600 {
                if step % 100 >= 95 {
                    disk.setFree(step % 100 == 99 ? 1 << 39 : UInt64(step) << 20)
                    service.store.space.measureAll()
                } else if step % 50 == 40 || step % 50 == 45 {
                    now = step % 50 == 40 ? now + 1000 : now - 1000
                } else {
                    let id = VolumeID(random.next() % 4 + 1)
                    if (try? await change(id, server, &random)) != nil { successes += 1 }
                }
                var walked = fresh(service)
                kept.update(now: TrustedTime(seconds: now))
                walked.update(now: TrustedTime(seconds: now))
                try #require(kept.replicas.all == walked.replicas.all, "step \(step)")
                #expect(kept.absences == walked.absences && kept.expired == walked.expired)
                #expect(kept.held == walked.held && kept.damaged == walked.damaged)
                #expect(
                    service.replicas.knownVolumes.allSatisfy { service.store.volume($0) != nil })
                // This empties the feed, so that the next operation has to announce itself.
                kept.update(now: TrustedTime(seconds: now))
            }
            #expect(successes > 200)
        }
    }

    @Test func onlyChangedVolumesAreVisited() async throws {
        try await ServiceFixture.run(withoutSweep) { server async throws in
            try await VolumePeer(service: server.service).allocateVolume(AllocateVolume(id: 4))
            var kept = fresh(server.service)
            var now = WallClock.seconds
            for _ in 0..<2 { kept.update(now: TrustedTime(seconds: now)) }
            now += 5
            let idle = kept.update(now: TrustedTime(seconds: now))
            #expect(try await server.post("/3,01637037d6", [65]).status == 201)
            let busy = kept.update(now: TrustedTime(seconds: now))
            #expect(idle == 0 && busy == 1)
        }
    }

    @Test func aRemovedDataFileIsReportedFromTheSweepUntilItIsBack() async throws {
        try await ServiceFixture.run(withoutSweep) { server async throws in
            let check = RemovedDataFiles(in: 0, of: server.service)
            #expect(check.run().isEmpty)
            let path = server.directory + "/3.dat"
            try FileManager.default.moveItem(atPath: path, toPath: path + ".away")
            server.service.store.sweep(1)
            for _ in 0..<3 { #expect(check.run().first?.hasPrefix("3.dat is open but") == true) }
            try FileManager.default.moveItem(atPath: path + ".away", toPath: path)
            #expect(check.run().isEmpty)
        }
    }

    @Test(arguments: [false, true])
    func theStatusIsTheSameInPiecesOfAnySize(pretty: Bool) async throws {
        let disk = TightDisk()
        disk.setFree(1 << 39)
        let configure = { (configuration: inout VolumeConfiguration) in
            withoutSweep(&configuration)
            configuration.store.disk = disk
        }
        try await ServiceFixture.run(configure) { server async throws in
            try await VolumePeer(service: server.service).allocateVolume(AllocateVolume(id: 4))
            for volume in server.service.store.volumes {
                volume.state.withLock { $0.counts.damagedBytes = 9 }
            }
            let whole = try await server.send("GET", pretty ? "/status?pretty=y" : "/status")
            let parsed = try JSONSerialization.jsonObject(with: Data(whole.body)) as? [String: Any]
            let losses = parsed?["DamagedVolumes"] as? [Any]
            #expect(losses?.count == 2)
            var document = StatusDocument(server.service, pretty: pretty)
            var pieces: [[UInt8]] = []
            while !document.isComplete { pieces.append(document.nextPiece(bytes: 1)) }
            #expect(pieces.count == 10)
            #expect(Array(pieces.joined()) == whole.body)
        }
    }
}
