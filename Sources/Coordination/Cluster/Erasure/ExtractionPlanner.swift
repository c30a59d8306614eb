import Allocation
import Model
import ReplicaControl

/// Plans the jobs that build a replica from shards alone.
///
/// That is how SeaweedFS's shards are converted, and the last resort when every member is lost.
struct ExtractionPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet
    let holders: [UnconvertedHolder]

    private var map: Map { planner.map }
    private var preconditions: Preconditions<Map> { planner.preconditions(of: self.set) }

    init(planner: Planner<Map>, set: ReplicaSet) {
        self.planner = planner
        self.set = set
        holders = planner.map.unconvertedHolders(of: set.id)
    }

    /// Whether the volume's content is in SeaweedFS's shards.
    var isUnconverted: Bool {
        self.set.row.stage == .converting || (self.set.row.mayBeginConversion && !holders.isEmpty)
    }

    /// Plans a request that concerns a volume without a member, or returns `nil` for any other.
    func plan(_ request: JobRequest) throws(Obstacle) -> Job? {
        switch request {
        case .delete, .deleteInCollection, .remove: try planRemoval(request)
        default: isUnconverted ? try planUnconverted(request) : try planWithoutMember(request)
        }
    }

    private func planRemoval(_ request: JobRequest) throws(Obstacle) -> Job? {
        let id = set.id
        switch request {
        case .delete where set.hasOnlyShards:
            return try deletion()
        case .deleteInCollection(let name) where set.hasOnlyShards:
            // The servers delete SeaweedFS's shards of a collection themselves.
            guard holders.isEmpty, set.shards.allSatisfy({ $0.status.collection.isExactly(name) })
            else { throw Obstacle(.notFound, "volume \(id) is not in the catalog") }
            return try deletion()
        case .remove(_, .proof, isTool: false) where set.row.stage == .converting:
            // There is no member to verify, and SeaweedFS's shards have no checksums.
            throw Obstacle(
                .refused,
                "volume \(id) is being converted, and its replica may have files that the shards "
                    + "have lost: finish that first (weed volume decode \(id))")
        default: return nil
        }
    }

    /// SeaweedFS's shards can only be converted, which both an encode and a decode begin with.
    private func planUnconverted(_ request: JobRequest) throws(Obstacle) -> Job {
        switch request {
        case .encode(let wanted, let force, let domain):
            let ratio = wanted ?? planner.usualRatio(of: set)
            var job = try conversion(force: force)
            let layout = try ShardPlanner(planner: planner, set: set).layout(
                ratio, domain, bytes: job.bytes)
            job.kind = .encode
            job.ratio = ratio
            job.shards = layout.targets.map(\.location)
            job.steps.append(.plan(.encoding(ratio, domain)))
            return job
        case .decode(let force):
            var job = try conversion(force: force)
            job.kind = .decode
            return job
        default:
            throw Obstacle(
                .refused,
                "volume \(set.id) is in SeaweedFS's shards: convert it first (weed volume encode \(set.id))"
            )
        }
    }

    private func planWithoutMember(_ request: JobRequest) throws(Obstacle) -> Job? {
        let hasNoMember = set.hasOnlyShards || (set.isLive && set.members.isEmpty)
        if hasNoMember, case .decode(let force) = request { return try salvage(force: force) }
        guard set.hasOnlyShards, request != .discardShards else { return nil }
        throw Obstacle(
            .notFound, "only shards of volume \(set.id) are left: see weed cluster status")
    }

    private func deletion() throws(Obstacle) -> Job {
        try requireCurrentHolders()
        return Job(.delete, set, freezing(holders) + [.erasure(.removeUnlisted)])
    }

    private func requireCurrentHolders() throws(Obstacle) {
        guard let older = holders.first(where: { !$0.server.isWeed }) else { return }
        throw Obstacle(.refused, "\(older.server.lacksErasureCoding): upgrade it")
    }

    private func freezing(_ holders: [UnconvertedHolder]) -> [Step] {
        holders.isEmpty ? [] : [.erasure(.freeze(holders.map(\.server.key), converts: false))]
    }

    /// The steps that stop holders which missed the conversion from serving outdated files.
    var freezingOfLateHolders: [Step] {
        guard self.set.row.encodings.wasConverted else { return [] }
        return freezing(holders.filter { $0.server.isWeed && !isFrozen($0) })
    }

    /// Returns whether a holder reports its SeaweedFS shards as an encoding, as frozen ones do.
    ///
    /// The row may no longer list that encoding, so every shard counts that is not known as weed's.
    private func isFrozen(_ holder: UnconvertedHolder) -> Bool {
        set.shards.contains { shard in
            shard.server.key == holder.server.key
                && set.row.encodings[shard.encoding]?.encoding.kind != .shards
        }
    }

    /// Whether a conversion has to be forced, because shards are missing.
    var lacksShards: Bool { presentShards < holders.ratio.total }

    /// The number of distinct shards on responsive holders.
    private var presentShards: Int { holders.responsiveNumbers.nonzeroBitCount }

    /// Plans to turn SeaweedFS's shards into a plain volume.
    func conversion(force: Bool) throws(Obstacle) -> Job {
        try requireCurrentHolders()
        let present = holders.filter { !$0.server.isSilent }
        let count = presentShards
        let ratio = holders.ratio
        try preconditions.requireWarmLeader()
        guard count >= (force ? 1 : ratio.total) else {
            throw Obstacle(
                .refused,
                "only \(count) of the \(ratio.total) shards of volume \(set.id) are connected, and "
                    + "the other holders may know of deletes: start them, or use -force, which can "
                    + "bring deleted files back")
        }
        let bytes = (present.map(\.shardSize).max() ?? 0) &* UInt64(ratio.data)
        // An interrupted conversion may have built the replica already.
        let built = set.replicas.first {
            set.row.stage == .converting && $0.role != nil && $0.observed?.server.isSilent == false
        }
        var job = try extraction(.convert, bytes: bytes, on: built?.server, acceptsLoss: force)
        job.steps.insert(.erasure(.freeze(present.map(\.server.key), converts: true)), at: 0)
        job.steps.append(.plan(.completion))
        if lacksShards {
            job.remark = "deletes that only the holders of the missing shards know are undone"
        }
        return job
    }

    /// Plans to restore the content that a volume had when it was encoded.
    func salvage(force: Bool) throws(Obstacle) -> Job {
        try preconditions.requireWarmLeader()
        if let url = set.replicas.lazy.compactMap(\.observed).first?.server.url {
            throw Obstacle(
                .refused,
                "volume \(set.id) has only a stale replica: go on with it first (weed volume accept "
                    + "-node=\(url.shellWord) \(set.id))")
        }
        if set.salvageableShards.isEmpty, set.isTiered {
            throw Obstacle(
                .refused,
                "no replica of volume \(set.id) is connected: start its servers, or else \(set.rescueFromObjects)"
            )
        }
        guard let shard = set.salvageableShards.first else {
            throw Obstacle(.refused, "no replica or shard of volume \(set.id) is connected")
        }
        var loss = "undoes the deletes and overwrites since the volume was encoded"
        if !set.hasEnoughShardsToSalvage {
            loss += ", and loses the files in the missing shards, because too few are connected"
        }
        guard force else {
            throw Obstacle(
                .refused,
                "no replica of volume \(set.id) is connected: start its servers, or use -force, "
                    + "which \(loss)")
        }
        let bytes = shard.status.size &* UInt64(shard.status.ratio?.data ?? 1)
        var job = try extraction(.decode, bytes: bytes, on: nil, acceptsLoss: true)
        job.remark = "building it from shards alone \(loss)"
        return job
    }

    private func extraction(
        _ kind: Job.Kind, bytes: UInt64, on chosen: ConnectedServer?, acceptsLoss: Bool
    ) throws(Obstacle) -> Job {
        let type = set.row.diskType
        let failed = planner.scheduler.states[set.id]?.failedTargets ?? []
        let near = set.shards.map(\.server.key)
        func rank(_ server: ConnectedServer) -> (Int, Int, Double) {
            (
                failed.firstIndex(of: server.key) ?? -1, near.contains(server.key) ? 0 : 1,
                planner.targets.fill(server.key, type)
            )
        }
        // SeaweedFS may have left an empty data file behind, which only a holder knows to replace.
        let servers = kind == .convert ? holders.map(\.server) : map.connectedServers
        func objection(to server: ConnectedServer) -> String? {
            guard server.isWeed else { return server.lacksErasureCoding }
            return planner.targets.whyIneligible(server, for: set)
                ?? planner.room(on: server, for: set).shortage(of: bytes, needsSlot: true)
        }
        let pool = servers.filter { objection(to: $0) == nil }
        guard let target = chosen ?? pool.min(by: { rank($0) < rank($1) }) else {
            throw Obstacle(
                .refused,
                "no \(kind == .convert ? "holder" : "server") can build a replica of volume "
                    + "\(set.id): \(servers.compactMap(objection).listed(4))")
        }
        let step = ErasureStep.extract(on: target.key, acceptsLoss: acceptsLoss)
        var job = Job(kind, set, [.erasure(step)], load: .compaction)
        job.target = target
        job.servers = [target.key]
        job.bytes = bytes
        job.claims = [RoomClaim(bytes, on: target.key, for: set)]
        return job
    }
}

extension VolumeRow {
    /// Whether SeaweedFS's shards, if there are any, are all that is left of the volume.
    var mayBeginConversion: Bool { stage == .deleted && !encodings.wasConverted }
}

extension ReplicaSet {
    /// Whether the ``salvageableShards`` of some encoding can restore all of its files.
    var hasEnoughShardsToSalvage: Bool { !salvageableEncodings.isEmpty }

    /// The encodings whose ``salvageableShards`` can restore all of their files.
    var salvageableEncodings: Set<EncodingID> {
        let complete = Dictionary(grouping: salvageableShards, by: \.encoding).filter { _, shards in
            shards.contains { Set(shards.map(\.number)).count >= ($0.status.ratio?.data ?? .max) }
        }
        return Set(complete.keys)
    }

    /// The shards from which a volume without members can be built, of any encoding.
    ///
    /// SeaweedFS's frozen shards, which have no checksum, need a conversion instead.
    var salvageableShards: [ObservedShard] {
        shards.filter {
            !$0.server.isSilent && $0.status.ratio != nil && $0.status.checksum != 0
                && !row.encodings.retired.contains($0.encoding)
                && row.encodings[$0.encoding]?.isReady != false
        }
    }
}
