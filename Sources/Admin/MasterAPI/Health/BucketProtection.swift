import AdminDocuments
import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// Judges each bucket by its data, because its names can have more copies than any object.
struct BucketProtection {
    /// The value is `nil` in a cluster without buckets.
    private(set) var summary: BucketSummary?
    /// The buckets with data that has fewer copies than their new data gets.
    private var outgrown: [(bucket: BucketName, copies: Int, next: ReplicaPlacement)] = []

    init(_ topology: Topology) {
        let catalog = topology.catalog
        guard !catalog.buckets.isEmpty else { return }
        // The volumes outside of buckets are counted together, under a name that no bucket's has.
        let tallies = CopyTally.all(in: topology) { catalog.buckets.owner(of: $0) == nil ? "" : $0 }
        var forms: [(spare: Int, form: String, bucket: String)] = []
        for bucket in catalog.buckets.all {
            let data = tallies[bucket.dataCollection]
            let next =
                catalog.rules.rule(for: bucket.dataCollection)?.replication
                ?? topology.defaultReplication
            // The catalog also has the volumes whose servers are all down.
            let listed = catalog.buckets[bucket].dataForms.keys.map(\.replication.copies).min()
            let weakest = data?.weakest ?? CopyTally.form(ofCopies: listed ?? next.copies)
            forms.append((weakest.spare, weakest.form, bucket.description))
            if let copies = data?.fewestCopies, copies < next.copies, topology.servesClients {
                outgrown.append((bucket, copies, next))
            }
        }
        let groups = Dictionary(grouping: forms.sorted { $0 < $1 }, by: \.form).values
        summary = BucketSummary(
            stored: groups.sorted { $0[0] < $1[0] }.map {
                BucketSummary.Group(form: $0[0].form, buckets: $0.map(\.bucket))
            }, otherVolumes: tallies[""]?.counts ?? [])
    }

    /// The note about data from before a higher replication, which nothing changes by itself.
    func issues(_ advice: Advice) -> [HealthIssue] {
        guard let first = outgrown.first else { return [] }
        return [
            HealthIssue(
                .note,
                Advice.count(outgrown.count, "bucket", "has", "have")
                    + " older data with fewer copies than new data gets",
                reasons: outgrown.map {
                    "\($0.bucket): \(CopyTally.form(ofCopies: $0.copies).form) instead of \($0.next.copies)"
                }.limited,
                remedy: "To copy the older data of \(first.bucket): "
                    + advice.command("bucket set -replication=\(first.next) \(first.bucket)"))
        ]
    }
}
