import Allocation
import Model
import ReplicaControl

/// Plans the job that moves a volume's data into the object store.
///
/// One member compacts its replica if it can, and uploads it. Then every member is rebased, which
/// replaces its data with a reference to the objects.
struct TierPlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    private var preconditions: Preconditions<Map> { planner.preconditions(of: self.set) }

    /// Returns the job, or throws if the volume cannot be tiered now.
    func tier() throws(Obstacle) -> Job {
        guard !set.isTiered else { return try completion() }
        let members = try EncodingPlanner(planner: planner, set: set).sources()
        try requireStore()
        // Tiering is the way out of full disks, so without room the garbage is uploaded too.
        let rewrites = RewritePlanner(planner: planner, set: set, isTemporary: true)
        let site = members.filter { $0.status?.damagedFiles == members[0].status?.damagedFiles }
            .flatMap(rewrites.sites).first(where: \.isInPlace)
        let source = site?.member ?? members[0]
        let compacts =
            site != nil
            && (source.base == nil || source.info.deletedByteCount > Self.terminatorBytes)

        let rebased =
            [source.directory] + members.map(\.directory).filter { $0 != source.directory }
        let resuming = rebased.filter { directory in
            members.contains {
                $0.directory == directory && mayResume($0, insteadOfCompacting: compacts)
            }
        }
        var steps: [ErasureStep] = resuming.isEmpty ? [] : [.findUpload(among: resuming)]
        if compacts { steps.append(.rebase(source.directory, .full(acceptsLoss: false))) }
        steps +=
            [.upload(from: source.directory), .confirm] + rebased.map { .rebase($0, .written) }
        var job = Job(
            .tier, set, [.prepare, .heal] + steps.map(Step.erasure) + [.plan(.completion)],
            load: .compaction)
        job.bytes = compacts ? source.liveSize : source.info.size
        job.diskBytes = (set.diskSize, Footprint(set).thin * UInt64(members.count))
        if compacts, let site { job.claims = [site.claim] }
        if site == nil, source.info.deletedByteCount > Self.terminatorBytes {
            job.remark =
                "its deleted files are uploaded too, because no disk has room to compact it"
        }
        return job
    }

    /// Returns whether the member has changed so little that the last upload is worth resuming.
    ///
    /// Its later files would stay on the disks, and its deleted ones in the bucket.
    private func mayResume(_ member: ObservedReplica, insteadOfCompacting: Bool) -> Bool {
        guard let size = set.row.encodings.lastUpload?.baseSize else { return false }
        let added = member.info.size - min(size, member.info.size)
        return max(added, insteadOfCompacting ? member.info.deletedByteCount : 0)
            <= max(size / 10, 64 << 10)
    }

    func discardUpload() -> Job {
        var row = set.row
        return Job(.remove, set, row.encodings.resumable.take() == nil ? [] : [.record(.put(row))])
    }

    /// The number of deleted bytes that a thin replica reports even if nothing was deleted.
    private static var terminatorBytes: UInt64 { 32 }

    private func requireStore() throws(Obstacle) {
        guard let server = set.members.first(where: { !$0.server.hasObjectStore })?.server else {
            return
        }
        throw Obstacle(.refused, server.lacksObjectStore)
    }

    /// Plans what an interrupted job has left undone, if anything.
    private func completion() throws(Obstacle) -> Job {
        guard
            set.members.contains(where: { $0.base?.kind != .objects })
                || set.row.encodings.listed.count > 1
        else {
            var job = Job(.tier, set, [])
            job.remark = "it is already tiered"
            return job
        }
        try requireStore()
        try preconditions.requireRebasable()
        for base in set.bases where base.shards == nil {
            try preconditions.requireReadable(base)
        }
        return Job(.tier, set, [.plan(.completion)], load: .compaction)
    }
}

extension ConnectedServer {
    /// The message for a server that cannot reach a bucket, with its remedy.
    var lacksObjectStore: String {
        "\(url) has no object store: "
            + (isWeed ? "add [tier] to its security.toml" : "upgrade it")
    }
}
