import Allocation
import Cluster
import Model
import Pages
import ReplicaControl
import Testing

@testable import Master
@testable import MasterAPI

/// The leader's view of volumes that are still in SeaweedFS's shards.
@Suite(.timeLimit(.minutes(2))) struct UnconvertedVolumeTests {
    private let holder = FakeServer("s0:1")

    private func report(_ bits: UInt32, ratio: String = "", to core: MasterCore) async throws {
        var heartbeat = Heartbeat(holder.report)
        heartbeat.ecShards = [
            ShardInfo(id: 3, ecIndexBits: bits, ratio: ShardRatio(parsing: ratio))
        ]
        try await core.take(heartbeat, from: ServerLink(holder))
    }

    private func awaitRecord(_ ids: [VolumeID], _ core: MasterCore) async {
        await settled {
            core.topology.catalog.directories.values.map(\.unconvertedVolumes) == [ids]
        }
    }

    @Test func aVolumeWithoutHoldersIsUnavailableUntilTheyAreForgotten() async throws {
        try await withMasters { masters in
            let core = masters.cores[0]
            try await core.awaitCatalog()
            try await report(0x3fff, to: core)
            await awaitRecord([3], core)
            core.disconnected(holder.id)
            let issues = HealthIssues(core: core).all(ClusterView.of(core)).filter {
                $0.effect == .unreadable
            }
            #expect("\(issues.map(\.reasons))".contains("its shards were on s0:1"))
            for (path, text) in [
                ("/dir/lookup?volumeId=3", "temporarily unavailable"),
                ("/vol/replicas?limit=1", #""absentSeaweedFSVolumes":[3]"#),
                ("/cluster/report", #""volumesUnavailable":1"#),
            ] {
                let body = try await http(masters.ports[0], "GET", path).body
                #expect(body.contains(text))
            }
            await settled { core.topology.catalog.directories.values.first?.lastSeen != 0 }
            try await core.executor?.forgetServer("s0:1")
            await settled { core.topology.unavailability(of: 3) == nil }
        }
    }

    @Test func removedShardsAreNotMissed() async throws {
        try await withMasters { masters in
            let core = masters.cores[0]
            try await core.awaitCatalog()
            try await report(0x3fff, to: core)
            await awaitRecord([3], core)
            try await report(0, to: core)
            await awaitRecord([], core)
            core.disconnected(holder.id)
            #expect(core.topology.absentUnconvertedVolumes.isEmpty)
        }
    }

    @Test func healthFollowsTheReportedRatio() async throws {
        try await withMasters { masters in
            let cases: [(UInt32, String, VolumeIssue.Kind?)] = [
                (0x3f, "4+2", nil), (0xf, "4+2", .shardsMissing), (0x7, "4+2", .shardsLost),
                (0x3fff, "10+6", .shardsMissing), (0x3fff, "", nil),
            ]
            for (bits, ratio, issue) in cases {
                try await report(bits, ratio: ratio, to: masters.cores[0])
                #expect(
                    UnconvertedVolume.all(in: masters.cores[0].topology).map(\.issue) == [issue])
            }
        }
    }

    @Test(arguments: [0, 1] as [UInt16])
    func anEmptyReplicaHidesShardsOnlyIfItWasVacuumed(vacuums: UInt16) async throws {
        try await withMasters { masters in
            holder.add(VolumeInfo(id: 3, compactRevision: vacuums))
            try await report(0x3fff, to: masters.cores[0])
            #expect(masters.cores[0].topology.servingHolders(of: 3).isEmpty == (vacuums > 0))
        }
    }
}
