import Cluster
import Model
import PeerCalls
import ReplicaControl
import TestSupport
import Testing
import WireMessages

@testable import Master
@testable import MasterClient
@testable import RPC

/// A server's deltas and digests, from its composer through the wire format into a topology.
@Suite struct DeltaHeartbeatTests {
    private struct Stream {
        var composer = HeartbeatComposer(
            id: "", leader: FoundLeader(address: PeerAddress(host: "m", port: 1), topologyID: "t"))
        var reader = HeartbeatReader()
        var topology = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: 100)
        let link = ServerLink(FakeServer("a:1"))

        /// Returns whether the digests agree afterwards.
        mutating func deliver(_ message: MasterPb_Heartbeat) throws -> Bool {
            let read = reader.read(
                try MasterPb_Heartbeat(call: Array(message.framed.first.dropFirst(5))))
            let heartbeat = try #require(read)
            for part in heartbeat.parts(of: 4, after: topology.server(id: heartbeat.server.id)) {
                try topology.take(part, from: link)
            }
            topology.checkInvariants()
            #expect(heartbeat.digest != nil)
            return heartbeat.digest == topology.digest(of: heartbeat.server.id)
        }

        func has(_ report: ServerReport) -> Bool {
            guard let server = topology.server(at: report.url) else { return false }
            let shards = topology.shardVolumes(on: server.key).flatMap(topology.shards).map(
                \.status)
            guard shards == report.shards.all, topology.shardCount == shards.count else {
                return false
            }
            return server.absences == report.absences
                && server.volumes.count == report.volumes.count
                && report.volumes.allSatisfy {
                    server.volumes[$0.id]?.listed
                        == ListedReplica(
                            info: VolumeInfo($0.message), status: report.replicas[$0.id]?.status,
                            isMarked: report.replicas[$0.id]?.isMarked == true)
                }
        }
    }

    private static var changes: [(inout ListedReplica) -> Void] {
        [
            { $0.info.size += 1 }, { $0.info.fileCount += 1 }, { $0.info.deleteCount += 1 },
            { $0.info.deletedByteCount += 1 }, { $0.info.modifiedAtSecond += 1 },
            { $0.info.diskID += 1 }, { $0.info.compactRevision += 1 },
            { $0.info.replication = ReplicaPlacement(stored: 10) }, { $0.info.version = 2 },
            { $0.info.ttl = TimeToLive(minutes: 3) }, { $0.info.collection += "c" },
            { $0.info.diskType = "SSD" }, { $0.info.readOnlyReason = "" },
            { $0.info.readOnlyCanDelete.toggle() }, { $0.isMarked.toggle() },
            { $0.status?.openID += 1 }, { $0.status?.epoch += 1 }, { $0.status?.phase = .active },
            { $0.status?.isWitness.toggle() }, { $0.status?.hasUnreplicatedChanges.toggle() },
            { $0.status?.hasFingerprints.toggle() }, { $0.status?.isIncomplete.toggle() },
            { $0.status?.damagedFiles += 1 }, { $0.status?.hints += 1 },
            { $0.status?.configured = .single }, { $0.status?.standby += 1 },
            { $0.status?.scrubbedAt += 1 }, { $0.status?.isScrubOverdue.toggle() },
            { $0.status?.base = .sample(1) }, { $0.info.id += 1 },
        ]
    }

    private func emptyReport() -> ServerReport {
        var report = FakeServer("a:1").report
        report.level = .current
        return report
    }

    private func change(_ report: inout ServerReport, _ random: inout Seed) {
        let id = VolumeID(random.next() % 12 + 1)
        var shard = Encoding.sample(random.next() % 2 + 1).shard(Int(random.next() % 2), of: id + 4)
        shard.nonce = random.next()
        shard.isDamaged = random.next() % 2 == 0
        report.shards[shard.id] = random.next() % 3 == 0 ? shard : nil
        var replica =
            report.replicas[id]
            ?? ListedReplica(
                info: VolumeInfo(id: id, maxKey: 9), status: ReplicaStatus(openID: 1))
        report.replicas[id] = nil
        report.absences[id] = nil
        switch random.next() % 8 {
        case 0: break
        case 1: report.absences[id] = Absence(rawValue: UInt8(random.next() % 4))
        default:
            Self.changes.dropLast().randomElement(using: &random)?(&replica)
            report.replicas[id] = replica
        }
    }

    @Test func everyFieldCountsInTheDigest() {
        let plain = ListedReplica(info: VolumeInfo(id: 1), status: ReplicaStatus(openID: 1))
        let digests = Self.changes.map { change in
            var replica = plain
            change(&replica)
            return replica.digest
        }
        let all = digests + [plain.digest] + Absence.allCases.map { $0.digest(of: 1) }
        #expect(Set(all).count == all.count)
        // Servers and masters of different releases must agree.
        #expect(plain.digest == 0x4c89_2b26_1ea1_98ef)
    }

    @Test(arguments: [false, true])
    func theDigestsAgreeExactlyWhenTheListsDo(isLossy: Bool) throws {
        var random = Seed("heartbeat deltas")
        var stream = Stream()
        var report = emptyReport()
        var mismatches = 0
        var earlier = stream.composer.full(report, topologyID: "t")
        _ = try stream.deliver(earlier)
        for _ in 0..<400 {
            for _ in 0..<random.next() % 7 { change(&report, &random) }
            let composed = stream.composer.changes(report, topologyID: "t", isDue: true)
            let message = try #require(composed)
            #expect(message.volumes.isEmpty && !message.hasNoVolumes_p)
            if isLossy, random.next() % 8 == 0 { continue }
            if isLossy, random.next() % 8 == 0 { _ = try stream.deliver(earlier) }
            if random.next() % 8 == 0 { _ = try stream.deliver(message) }
            if random.next() % 4 == 0 { earlier = message }
            let agrees = try stream.deliver(message)
            try #require(agrees == stream.has(report))
            guard !agrees else { continue }
            mismatches += 1
            let list = stream.composer.full(report, topologyID: "t")
            let isRestored = try stream.deliver(list)
            try #require(isRestored && stream.has(report))
        }
        #expect((mismatches > 0) == isLossy)
    }

    @Test func anIdleServerSendsNoVolumes() throws {
        var stream = Stream()
        var report = emptyReport()
        report.volumes = (1...90).map { VolumeInfo(id: $0) }
        _ = stream.composer.full(report, topologyID: "t")
        let early = stream.composer.changes(report, topologyID: "t", isDue: false)
        let interval = stream.composer.changes(report, topologyID: "t", isDue: true)
        #expect(early == nil && (interval?.framed.count ?? .max) < 200)
        report.volumes[7].size += 1
        let grown = stream.composer.changes(report, topologyID: "t", isDue: false)
        #expect(grown?.changedVolumes.map(\.id) == [8])
    }
}
