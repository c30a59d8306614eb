import AdminDocuments
import Allocation
import Cluster
import Master
import Model
import ReplicaControl

/// Collects the buckets whose volumes have a fault.
struct AffectedBuckets {
    private var unreadable: Set<BucketName> = []
    private var lacking: Set<BucketName> = []

    mutating func add(_ volume: VolumeHealth) {
        guard let bucket = volume.set.kind.bucket, !volume.isHealthy else { return }
        let losses: [VolumeIssue.Kind] = [.lost, .onlyStale, .shardsLost, .objectsLost]
        if losses.contains(where: volume.has) {
            unreadable.insert(bucket)
        } else if volume.has(.underReplicated) || volume.has(.shardsMissing) {
            lacking.insert(bucket)
        }
    }

    /// Returns the groups for the report, without ordinary collections that only have such a name.
    func groups(_ leader: ClusterView.LeaderHealth) -> [BucketSummary.Group] {
        guard !leader.health.isWarmingUp else { return [] }
        let table = leader.view.topology.catalog.buckets
        return [
            ("partly or wholly unreadable", unreadable),
            ("lacking copies", lacking.subtracting(unreadable)),
        ]
        .map { form, buckets in
            BucketSummary.Group(
                form: form,
                buckets: buckets.filter { !table[$0].names.isEmpty }.sorted().map(\.description))
        }.filter { $0.buckets > 0 }
    }
}
