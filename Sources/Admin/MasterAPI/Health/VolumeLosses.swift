import AdminDocuments
import Allocation
import Cluster
import Master
import Model
import ReplicaControl

/// Sums up what the faults of all volumes cost, by bucket and by data directory.
struct VolumeLosses {
    /// The data that misses its replica in one place.
    struct Share {
        var bytes: UInt64 = 0
        var bytesWithOneCopy: UInt64 = 0
        var bytesWithoutCopy: UInt64 = 0
        var unavailableVolumes = 0
    }

    /// A server's address and a path on it.
    struct Place: Hashable {
        let url, path: String
    }

    private(set) var shares: [Place: Share] = [:]
    /// The live bytes of the readable volumes that lack a replica or a shard.
    private(set) var bytesAtRisk: UInt64 = 0
    private(set) var unreadableBuckets: Set<BucketName> = []
    private var lackingBuckets: Set<BucketName> = []
    /// The buckets whose names take no change, so that all their puts fail.
    private(set) var frozenBuckets: Set<BucketName> = []
    /// The number of volumes without a member whose server responds.
    private(set) var unreachableVolumes = 0
    /// The number of volumes whose members are all on failing disks, or all wait for a missing one.
    private(set) var doubtfulVolumes = 0
    /// The number of volumes with files by id whose members have restarted, and wait for a missing one.
    private(set) var unprovenVolumes = 0

    mutating func add(_ volume: VolumeHealth, in topology: Topology) {
        let set = volume.set
        guard set.isLive, !volume.issues.isEmpty, !volume.has(.expired) else { return }
        if let bucket = set.kind.bucketOfNames, !volume.takesChanges {
            frozenBuckets.insert(bucket)
        }
        guard !volume.isHealthy else { return }
        let failing = set.replicas.compactMap(\.observed).filter { Self.isFailing($0, topology) }
        let sound = set.members.count { one in !failing.contains { $0.directory == one.directory } }
        let isUnreachable = set.responsive.isEmpty
        let isUnreadable = isUnreachable || volume.has(.shardsLost) || volume.has(.objectsLost)
        let isLacking = volume.has(.underReplicated) || sound < set.members.count
        if isUnreachable {
            unreachableVolumes += 1
        } else if sound == 0 || (set.kind.holdsNames && !set.hasSource) {
            doubtfulVolumes += 1
        }
        // Disk servers can tell that a missing disk is lost, and then serve all the same.
        if set.kind == .files, set.row.mode == .epochs, !isUnreachable, !set.hasSource,
            !set.members.contains(where: \.server.isDiskServer)
        {
            unprovenVolumes += 1
        }
        let bytes = isUnreadable ? 0 : set.members.map(\.info.liveBytes).max() ?? 0
        let isAtRisk = isLacking || volume.has(.shardsMissing)
        if isAtRisk { bytesAtRisk = bytesAtRisk.saturatingAdd(bytes) }
        if let bucket = set.kind.bucket {
            if isUnreadable { unreadableBuckets.insert(bucket) }
            if isAtRisk, set.wanted > 1 || set.isEncoded { lackingBuckets.insert(bucket) }
        }
        guard isLacking || isUnreachable else { return }
        let directories = set.awaited.map(\.directory) + failing.map(\.directory)
        let rows = directories.compactMap { topology.catalog.directories[$0] }
        for place in Set(rows.map { Place(url: $0.url, path: $0.path) }) {
            var share = shares[place] ?? Share()
            share.bytes = share.bytes.saturatingAdd(bytes)
            if sound == 0 { share.bytesWithoutCopy = share.bytesWithoutCopy.saturatingAdd(bytes) }
            if sound == 1 { share.bytesWithOneCopy = share.bytesWithOneCopy.saturatingAdd(bytes) }
            if isUnreachable { share.unavailableVolumes += 1 }
            shares[place] = share
        }
    }

    /// Returns whether a connected replica is no safe copy, because of its server or its disk.
    private static func isFailing(_ replica: ObservedReplica, _ topology: Topology) -> Bool {
        guard !replica.server.isSilent else { return true }
        guard replica.info.isReadOnly, let server = topology.servers[replica.server.key]
        else { return false }
        return server.isFailing(disk: replica.info.diskID)
    }

    /// Returns the groups for the report, without ordinary collections that only have such a name.
    func groups(_ leader: ClusterView.LeaderHealth) -> [BucketSummary.Group] {
        guard !leader.health.isWarmingUp else { return [] }
        let table = leader.view.topology.catalog.buckets
        return [
            ("partly or wholly unreadable", unreadableBuckets),
            ("lacking copies", lackingBuckets.subtracting(unreadableBuckets)),
        ]
        .map { form, buckets in
            BucketSummary.Group(
                form: form,
                buckets: buckets.filter { !table[$0].names.isEmpty }.sorted().map(\.description))
        }.filter { $0.buckets > 0 }
    }
}
