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
        return [catalog[id].flatMap { CollectionKind($0.collection).bucketOfNames }].compactMap(
            \.self)
    }

    /// Returns a reason for each of these unavailable volumes that has a bucket's names.
    static func names(among volumes: [VolumeHealth]) -> [String] {
        volumes.compactMap { volume in
            volume.set.kind.bucketOfNames.map {
                "volume \(volume.set.id) has the names of bucket \($0), so all its requests fail"
            }
        }.limited
    }

    /// The issues that neither the volumes' advice nor ``duplicated`` and ``weakNames`` describe.
    var issues: [HealthIssue] {
        let health = BucketHealth(
            advice.view, advice.health, among: advice.only.map { _ in buckets })
        return BucketHealth.Issue.allCases.compactMap { kind in
            guard let found = health.found[kind], let first = found.first,
                let (effect, title, remedy) = words(for: kind, first, health)
            else { return nil }
            return HealthIssue(
                effect, Advice.count(found.count, "bucket", "has", "have") + " " + title,
                reasons: found.map(\.description).limited, remedy: remedy)
        }
    }

    private func words(for kind: BucketHealth.Issue, _ bucket: BucketName, _ health: BucketHealth)
        -> (HealthIssue.Effect, title: String, remedy: String)?
    {
        let volumes = catalog.buckets[bucket]
        let check = advice.command("bucket check \(bucket)")
        let count = advice.command("bucket sweep -dryRun \(bucket)")
        switch kind {
        case .namesUnavailable, .namesDuplicated: return nil
        case .namesMissing:
            let data = NamedVolumes(
                ids: Array(volumes.data.sorted().prefix(Health.exampleLimit)),
                total: volumes.data.count)
            return (
                .unreadable, "data, but no names volume",
                "Start any server that has \(bucket.namesCollection). "
                    + advice.inspection(of: data)
                    + ". If the names are lost for good, go back to those of the last backup: "
                    + advice.command("restore -dir=<backup> -collection=\(bucket.namesCollection)")
                    + ", then \(check). Without a backup, give up the bucket\(data.remark), which "
                    + "deletes \(data.count): " + advice.command("volume delete \(data)")
            )
        case .descriptorMissing:
            return (
                .unreadable, "no descriptor, as after an interrupted creation",
                "All requests fail. Create it again, which keeps its objects: "
                    + advice.command("bucket create \(bucket)")
            )
        case .dataMissing where catalog.site.awaitsResolution:
            return (
                .unreadable, "objects without data",
                "The old primary may have the data, which its way back brings; its status names the command. "
                    + "To list the objects: \(check). Only if that site is lost for good, restore a backup, or "
                    + "give up the listed objects: "
                    + advice.command("bucket check -repair \(bucket)")
            )
        case .dataMissing:
            return (
                .unreadable, "objects without data",
                "Sweeps wait until a check passes. To restore what is only deleted, and list the rest: "
                    + "\(check). Bring back missing disks or restore a backup, and check again. Without a "
                    + "backup, give up the listed objects: "
                    + advice.command("bucket check -repair \(bucket)")
            )
        case .namesWithoutSpare:
            // Another data center slows every change, so the operator may prefer two replicas.
            let options = health.thirdReplicas
            guard let third = options.first(where: { !$0.isRemote }) ?? options.first else {
                return nil
            }
            return (
                third.isRemote ? .note : .attention,
                "only two replicas of names, so writes stop while either is off",
                "To add a third\(third.isRemote ? ", in another data center" : ""): "
                    + advice.command("volume replication \(third.setting) \(third.id)")
            )
        case .sweepWaiting:
            return (
                .attention, "so many unused files that names may have been lost",
                "An outage leaves such files too. To count them: \(count). If objects are missing, restore "
                    + "the names from a backup. Otherwise delete the files, which takes the sweep's whole wait: "
                    + advice.command("bucket sweep -force \(bucket)")
            )
        case .sweepOverdue:
            return (
                .note, "not been swept for over two intervals",
                "Sweeps need healthy volumes, and a gateway that runs for the whole `-sweepWait`; its log "
                    + "says why one has failed. To sweep now: "
                    + advice.command("bucket sweep \(bucket)")
            )
        }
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
            let need = NamesProtection(
                of: bucket, in: catalog,
                defaultReplication: advice.view.topology.defaultReplication)
            guard let names = catalog.buckets[bucket].names.max().flatMap({ catalog[$0] }),
                let data = need.strongerData(than: names.replication)
            else { return nil }
            return (bucket, names, data)
        }
        guard let first = found.first else { return nil }
        return HealthIssue(
            .attention,
            Advice.count(found.count, "bucket", "has", "have")
                + " names that are less protected than the data",
            reasons: found.map {
                "\($0): the names in volume \($1.id) have \($1.replication), and some data has \($2)"
            }.limited,
            remedy:
                "Objects cannot be read without their names, which the leader copies once servers have room. "
                + "To do that now for \(first.name), or to see the obstacle: "
                + advice.command("volume replication \(first.data) \(first.names.id)"))
    }
}
