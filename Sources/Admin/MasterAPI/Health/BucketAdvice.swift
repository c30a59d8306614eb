import Allocation
import Cluster
import Master
import Model
import Pages

/// Describes what is wrong with a bucket although each of its volumes is healthy.
struct BucketAdvice {
    let advice: Advice

    private var catalog: Catalog { advice.view.topology.catalog }

    private var buckets: [BucketName] {
        guard let id = advice.only else { return catalog.buckets.all }
        return [catalog[id].flatMap { BucketName(namesCollection: $0.collection) }].compactMap(
            \.self)
    }

    var duplicated: HealthIssue? {
        let found = buckets.filter { catalog.buckets[$0].names.count > 1 }
        guard !found.isEmpty else { return nil }
        return HealthIssue(
            .unreadable,
            Advice.count(found.count, "bucket", "has", "have") + " several names volumes",
            reasons: found.map { "\($0): volume \(catalog.buckets[$0].names.sorted().listed(8))" }
                .limited,
            remedy:
                "Requests fail until one is left. The lower id is that of an earlier bucket of the name, "
                + "as after a restore. To give up the objects of one: "
                + advice.command("volume delete <volume>"))
    }

    /// Reports the buckets that a loss would cost their names, although their data survives it.
    var weakNames: HealthIssue? {
        let found = buckets.compactMap {
            bucket -> (name: BucketName, names: VolumeRow, data: ReplicaPlacement)? in
            let volumes = catalog.buckets[bucket]
            guard let names = volumes.names.max().flatMap({ catalog[$0] }),
                let data = volumes.data.max().flatMap({ catalog[$0] }),
                names.replication.copies < data.replication.copies
            else { return nil }
            return (bucket, names, data.replication)
        }
        guard let first = found.first else { return nil }
        return HealthIssue(
            .attention,
            Advice.count(found.count, "bucket", "has", "have")
                + " fewer replicas of names than of data",
            reasons: found.map {
                "\($0): the names in volume \($1.id) have \($1.replication), and new data has \($2)"
            }.limited,
            remedy:
                "Objects cannot be read without their names. To protect those of \(first.name) too: "
                + advice.command("volume replication \(first.data) \(first.names.id)"))
    }
}
