import Allocation
import BucketMessages
import Cluster
import Model
import ReplicaControl

/// Decides from the leader's state whether a bucket exists, where it is, and whether it may be swept.
struct BucketDirectory {
    /// The most buckets in a cluster.
    private static let limit = 10_000
    /// The most buckets, and the most servers, in a sample.
    private static let sampleCount = 3

    let topology: Topology
    let isWarmingUp: Bool
    /// The volumes that a standby only keeps, and whose buckets no longer exist for the caller.
    var withheld: [VolumeID] = []
    /// Whether the site is fenced and may be out of date, so that it tells the caller nothing.
    var isFenced = false
    /// Whether servers of lost masters may still bring buckets, so that the caller is denied none.
    var awaitsLostServers = false

    private var table: BucketTable { topology.catalog.buckets }

    /// The buckets that exist for the caller.
    private var visible: [BucketName] {
        table.all.filter { !table[$0].names.contains(where: withheld.contains) }
    }

    /// Throws unless the catalog has every bucket, which that of new masters does not at first.
    private func requireComplete() throws(BucketError) {
        let isComplete =
            !isWarmingUp && !topology.servers.values.isEmpty && topology.outdated.isEmpty
            && topology.servers.values.allSatisfy { server in
                server.absences.allSatisfy {
                    $0.value != .opening || topology.catalog.contains($0.key)
                }
            }
            && topology.layouts.allSatisfy { layout in
                CollectionKind(layout.key.collection) == .files
                    || layout.volumes.allSatisfy(isAccountedFor)
            }
        guard !isComplete else { return }
        throw BucketError(.unavailable, "the leader is still waiting for its volume servers")
    }

    private func requireUnfenced() throws(BucketError) {
        if isFenced { throw BucketError(.notCurrent, SiteState.fenceText) }
    }

    /// Throws if a bucket that has no names here may have them on a server that has yet to return.
    func requireKnown(_ bucket: BucketName) throws(BucketError) {
        guard awaitsLostServers, table[bucket].names.isEmpty else { return }
        var wasDeleted = false
        let collection = bucket.namesCollection
        topology.catalog.forEachRow { row in
            if row.stage == .deleted, !row.isAbandoned, row.collection == collection {
                wasDeleted = true
            }
        }
        guard !wasDeleted else { return }
        throw BucketError(
            .notCurrent,
            "the masters were lost, and bucket \(bucket) may be on a server that has not returned: "
                + "start all volume servers, or create the bucket if it is new")
    }

    /// Returns whether the catalog has a volume, or deliberately goes without it.
    private func isAccountedFor(_ id: VolumeID) -> Bool {
        topology.catalog.contains(id)
            || ReplicaSet(id, in: topology)?.isAbandonedNames(in: topology.catalog) == true
    }

    func list() throws(BucketError) -> LeaderReply {
        try requireUnfenced()
        try requireComplete()
        var reply = LeaderReply()
        reply.buckets = visible.map(\.description)
        return reply
    }

    /// Returns a few buckets and servers that are up, by which a gateway can test whether it serves.
    ///
    /// If all of several buckets are away, some are named all the same, and the test fails. A fenced site
    /// refuses, so that load balancers stop sending clients to its outdated objects.
    func sample() throws(BucketError) -> LeaderReply {
        guard topology.catalog.site.state.role != .fenced else {
            throw BucketError(.standby, "this site is fenced")
        }
        let servers = topology.connectedServers.filter { !$0.isSilent && !$0.directories.isEmpty }
        var reply = LeaderReply(servers: servers.prefix(Self.sampleCount).map(\.url))
        let all = visible
        for bucket in all where reply.buckets.count < Self.sampleCount && isUp(bucket) {
            reply.buckets.append(bucket.description)
        }
        if reply.buckets.isEmpty, all.count > 1 { reply.buckets = [all[0].description] }
        return reply
    }

    private func isUp(_ bucket: BucketName) -> Bool {
        guard let names = try? find(bucket).volume else { return false }
        return ReplicaSet(names, in: topology)?.responsive.isEmpty == false
    }

    /// Returns a bucket's names volume, which must be `expected` unless that is 0.
    func find(_ bucket: BucketName, expected: VolumeID = 0) throws(BucketError) -> LeaderReply {
        try requireUnfenced()
        let volumes = table[bucket]
        guard volumes.names.count <= 1 else {
            throw BucketError(
                .failed,
                "bucket \(bucket) has several names volumes (\(volumes.names.sorted().listed(8))): "
                    + "the last is the newest; delete those that you do not want with `weed volume delete`"
            )
        }
        guard let id = volumes.names.first, expected == 0 || id == expected, !withheld.contains(id)
        else {
            try requireComplete()
            try requireKnown(bucket)
            if volumes.names.isEmpty, !volumes.data.isEmpty {
                guard topology.catalog.site.state.role != .standby else {
                    throw BucketError(
                        .notCurrent, "the names of bucket \(bucket) have yet to arrive")
                }
                throw BucketError(.failed, Self.lackOfNames(bucket))
            }
            throw BucketError(.noBucket, "there is no bucket \(bucket)")
        }
        guard let row = topology.catalog[id], row.stage == .established, row.mode != .compatibility
        else {
            throw BucketError(
                .unavailable,
                "volume \(id), with the names of bucket \(bucket), is not ready: see `weed status`")
        }
        var reply = locate(id)
        reply.formerMembers = formerMembers(of: id)
        return reply
    }

    /// Returns the servers whose replicas may have a part of the history that the members lack.
    private func formerMembers(of id: VolumeID) -> [String]? {
        let servers = (ReplicaSet(id, in: topology)?.replicas ?? [])
            .filter { ($0.role == .excluded || $0.role == nil) && !$0.hasVanished }
            .compactMap { $0.server?.url ?? topology.catalog.directories[$0.directory]?.url }
        return servers.isEmpty ? nil : servers
    }

    private static func lackOfNames(_ bucket: BucketName) -> String {
        "the collection \(bucket.dataCollection) exists, but no names for it: if it is an ordinary "
            + "collection, choose another name; otherwise start the servers of \(bucket.namesCollection)"
    }

    /// Returns the members of a volume; those that have not reached this leader may still serve.
    func locate(_ id: VolumeID) -> LeaderReply {
        let connected = ReplicaSet(id, in: topology).flatMap { $0.isLive ? $0.members : nil } ?? []
        var reply = LeaderReply(volume: id, servers: connected.map(\.server.url))
        let absent = (topology.memberDirectories(of: id) ?? []).map(\.url).filter {
            !reply.servers.contains($0)
        }
        reply.servers = isWarmingUp ? (reply.servers + absent).sorted() : reply.servers + absent
        return reply
    }

    /// Returns whether a bucket still has to be created, or throws why it cannot be.
    func needsCreation(_ bucket: BucketName) throws(BucketError) -> Bool {
        guard table[bucket].names.isEmpty else { return false }
        if let reason = topology.catalog.site.state.refusal() {
            throw BucketError(.standby, reason)
        }
        try requireComplete()
        let hasShards = topology.servers.values.contains {
            $0.unconvertedShards.collections.contains(bucket.dataCollection)
        }
        guard table[bucket].data.isEmpty, !hasShards else {
            throw BucketError(.nameTaken, Self.lackOfNames(bucket))
        }
        if let old = topology.sortedServers.first(where: { !$0.isWeed }) {
            throw BucketError(
                .oldServer, "buckets need weed on every volume server: upgrade \(old.url)")
        }
        guard table.all.count < Self.limit else {
            throw BucketError(.tooManyBuckets, "a cluster can have \(Self.limit) buckets")
        }
        return true
    }

    /// Returns the plans for a names volume, the best first.
    ///
    /// A volume that lacks a replica while a server is away gets it on that server's return. It
    /// therefore comes before one whose setting asks for as few.
    func plans(forNames bucket: BucketName, beside data: LayoutKey) -> [GrowthPlan] {
        let full = NamesProtection(forData: data.replication).initialSettings.flatMap { setting in
            ["ssd", data.diskType].map {
                let layout = LayoutKey(
                    collection: bucket.namesCollection, replication: setting, diskType: $0)
                return GrowthPlan(layout: layout, volumes: 1)
            }
        }
        let reduced = full.compactMap { plan in
            ReducedPlacement(topology: topology, layout: plan.layout).placement.map { placement in
                var plan = plan
                plan.placement = placement
                return plan
            }
        }
        let most = full[0].placement.copies
        return full.prefix { $0.placement.copies == most } + reduced
            + full.drop { $0.placement.copies == most }
    }

    /// Returns a bucket's data volumes.
    func describe(_ bucket: BucketName, names: VolumeID) throws(BucketError) -> LeaderReply {
        try requireComplete()
        var reply = try find(bucket, expected: names)
        reply.dataVolumes = table[bucket].data.sorted().filter {
            topology.catalog[$0]?.stage != .creating
        }
        return reply
    }

    /// Like ``describe(_:names:)``, unless the bucket may have names that its members do not show.
    func survey(
        _ bucket: BucketName, names: VolumeID, _ scheduler: Scheduler, _ conditions: Conditions
    )
        throws(BucketError) -> LeaderReply
    {
        let reply = try describe(bucket, names: names)
        let site = topology.catalog.site
        guard site.state.role.servesClients, !site.awaitsResolution else {
            throw BucketError(.standby, "this site is a standby, or `weed mirror resolve` is due")
        }
        for id in [names] + reply.dataVolumes {
            guard let set = ReplicaSet(id, in: topology), set.unlisted.isEmpty,
                !scheduler.isArriving(id, conditions),
                VolumeHealth(set, topology, scheduler, conditions).isHealthy
            else {
                throw BucketError(.unavailable, "volume \(id) is not healthy: see `weed status`")
            }
        }
        return reply
    }
}
