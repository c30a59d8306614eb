import Cluster
import ReplicaControl
import Testing

/// These names are in the masters' JSON and metrics, so renaming a Swift case must not change them.
@Suite struct WireNameTests {
    private func expect<Name: CaseIterable & RawRepresentable<String>>(
        _: Name.Type, _ names: String...
    ) {
        #expect(
            Name.allCases.map(\.rawValue).joined(separator: " ") == names.joined(separator: " "))
    }

    @Test func volumesAndReplicas() {
        expect(StageName.self, "creating adopting established deleted converting")
        expect(EncodingStateName.self, "pending ready retired unlisted")
        expect(ShardStateName.self, "intact damaged")
        expect(ModeName.self, "single epochs compatibility")
        expect(RoleName.self, "member joining excluded redundant retired unlisted")
        expect(
            ReplicaStateName.self,
            "inactive fenced single active compatibility suspended open opening",
            "unmounted failed expired removed gone disconnected")
        expect(
            VolumeIssue.Kind.self,
            "lost onlyStale shardsLost objectsLost storeUnreachable",
            "filesLost underReplicated shardsMissing shardDamaged",
            "damaged incomplete diverged hints",
            "unreplicatedChanges failing silent peerFailure inactive unverified misplaced",
            "shardsMisplaced underProtected encoding converting",
            "overReplicated settingsDiffer notAdopted readOnly uniqueFiles uncompared orphan",
            "unlistedShards stale marked scrubOverdue compatibility expired")
    }

    @Test func jobsAndDrains() {
        expect(
            Job.Kind.self, "record reconfigure notify create repair rejoin join move drain balance",
            "placement migrate replication prepare heal audit compare merge accept forget cleanup",
            "remove delete expire vacuum encode decode convert rebuild rebase retire verify tier")
        expect(JobState.self, "waiting running done failed stopped")
        expect(DrainState.self, "running stuck done away stopped")
        expect(
            CauseName.self,
            "busy refused notFound invalid overloaded failed unreachable stale cancelled quota standby"
        )
    }
}
