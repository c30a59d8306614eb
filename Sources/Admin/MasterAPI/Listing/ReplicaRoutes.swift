import AdminDocuments
import Allocation
import Cluster
import Master
import Model
import ReplicaControl

/// `/vol/replicas`: each volume's replicas with role and health, lost volumes included.
extension LeaderView {
    /// The maximum number of volumes in one response.
    private static let pageLimit = 10_000

    func writeReplicas(_ parameters: Parameters, to stream: JSONStream) async throws {
        let named = try parameters.number("volumeId", as: VolumeID.self)
        let first = try parameters.number("from", as: VolumeID.self) ?? 0
        let asked = try parameters.number("limit", as: Int.self) ?? .max
        let limit = min(max(asked, 1), LeaderView.pageLimit)
        let node = parameters["node"]
        let kinds = try LeaderView.issues(parameters["issue"])
        let isEncoded = try parameters.flag("encoded")
        let showsObjects = try parameters.flag("objects")
        var scanned = 0
        var written = 0
        var next = VolumeID?.none
        stream.json.begin(.object)
        stream.json.key(CatalogPage.volumesKey)
        stream.json.begin(.array)
        for id in named.map({ [$0] }) ?? topology.volumeIDs where id >= first {
            scanned += 1
            if scanned.isMultiple(of: LeaderView.pageLimit) { try await stream.listing.pause() }
            // A backup would take a volume that has only shards for a deleted or lost one.
            guard
                isEncoded
                    ? hasShards(id)
                    : topology.catalog.contains(id) || !topology.replicas(of: id).isEmpty,
                var entry = entry(id, isNamed: named != nil, isEncoded: isEncoded, kinds, node)
            else { continue }
            guard written < limit else {
                next = id
                break
            }
            written += 1
            if showsObjects, let use = health(of: id).map({ TierUse($0, conditions) }) {
                entry.usedEncodings = use.used.map { Encoding.name(of: $0) }
                entry.retiredEncodings = use.retired.map { Encoding.name(of: $0) }
                entry.resumableEncoding = use.resumable.map { Encoding.name(of: $0) }
            }
            stream.json.encode(entry)
            try await stream.sendIfFull()
        }
        stream.json.end(.array)
        var summary = CatalogPage.Summary(isWarmingUp: conditions.isWarmingUp)
        summary.next = next
        if named == nil, first == 0 {
            summary.absentSeaweedFSVolumes =
                topology.absentUnconvertedVolumes.keys.sorted().unlessEmpty
        }
        stream.json.fields(of: summary)
        stream.json.end(.object)
    }

    private func hasShards(_ id: VolumeID) -> Bool {
        !topology.shardIndex[id].isEmpty || !topology.currentUnconvertedHolders(of: id).isEmpty
            || topology.catalog[id]?.encodings.listed.isEmpty == false
    }

    /// Returns a volume's entry, or `nil` if the filters exclude it.
    private func entry(
        _ id: VolumeID, isNamed: Bool, isEncoded: Bool, _ kinds: [VolumeIssue.Kind], _ node: String
    ) -> CatalogVolume? {
        let isHeld =
            node.isEmpty || topology.unconvertedHolders(of: id).contains { $0.server.url == node }
        let volume = health(of: id)
        if isEncoded, let shards = UnconvertedVolume(id, in: topology) {
            let issues = (shards.issue.map { [$0] } ?? []) + (volume?.issues.map(\.kind) ?? [])
            guard isHeld, kinds.isEmpty || kinds.contains(where: issues.contains) else {
                return nil
            }
            return describe(shards.row, issues)
        }
        guard let volume, isNamed || volume.set.isLive || !volume.issues.isEmpty,
            kinds.isEmpty || kinds.contains(where: volume.has),
            isHeld || volume.set.replicas.contains(where: { url(of: $0) == node })
                || volume.set.shards.contains(where: { $0.server.url == node })
        else { return nil }
        return describe(volume)
    }

    private static func issues(_ text: String) throws(Refusal) -> [VolumeIssue.Kind] {
        try text.split(separator: ",").map { word throws(Refusal) in
            guard let kind = VolumeIssue.Kind(rawValue: String(word)) else {
                let all = VolumeIssue.Kind.allCases.map(\.rawValue).joined(separator: ", ")
                throw Refusal(400, "\"\(word)\" is no issue: use \(all)")
            }
            return kind
        }
    }

    /// Returns an entry with the fields that need no replica.
    private func describe(_ row: VolumeRow, _ issues: [VolumeIssue.Kind]) -> CatalogVolume {
        let distinct = issues.isEmpty ? [] : VolumeIssue.Kind.allCases.filter(issues.contains)
        var entry = CatalogVolume(
            volume: row.id, collection: row.collection, replication: row.replication.description,
            ttl: row.ttl.description, diskType: DiskTypeName.shown(row.diskType),
            stage: StageName(row.stage), mode: ModeName(row.mode),
            issues: distinct.map { Reported($0) }, replicas: [])
        entry.epoch = row.epoch
        entry.healthy = !issues.contains { $0.severity.isFault }
        entry.seaweedFSShards = topology.currentUnconvertedHolders(of: row.id).unlessEmpty?.map {
            var shards = CatalogVolume.SeaweedFSShards(node: $0.server.url)
            shards.numbers = $0.shardNumbers
            shards.size = $0.shardSize.saturatingMultiply(UInt64($0.numbers.nonzeroBitCount))
            return shards
        }
        return entry
    }

    private func describe(_ volume: VolumeHealth) -> CatalogVolume {
        let set = volume.set
        var entry = describe(set.row, volume.issues.map(\.kind))
        if set.isLive {
            let intake = Intake(set, in: topology)
            entry.survives = set.protection
            entry.isFull = intake.isFull
            entry.isNearlyFull = intake.isNearlyFull
        }
        if set.isTiered { entry.isTiered = true }
        if let base = set.base?.shards {
            entry.failureDomain = set.row.encodings.domain.description
            entry.ratio = base.ratio.description
        }
        entry.decodedReplication = set.row.encodings.plainReplication?.description
        entry.encodings = EncodingReport.all(of: set).map(\.listed).unlessEmpty
        entry.compatibility = volume.compatibilityCause?.rawValue
        entry.obstacle = volume.obstacle
        entry.job = volume.job?.id
        entry.replicas = set.replicas.map { describe($0, of: volume) }
        return entry
    }

    private func describe(_ replica: ReplicaSet.Replica, of volume: VolumeHealth)
        -> CatalogVolume.Replica
    {
        let directory =
            replica.server?.directories.first { $0.id == replica.directory }
            ?? topology.catalog.directories[replica.directory]
        var entry = CatalogVolume.Replica(
            node: url(of: replica), role: RoleName(replica.role),
            issues: volume.issues(in: replica.directory).map { Reported($0.kind) },
            state: ReplicaStateName(of: replica))
        entry.grpcPort = replica.server?.address.grpcPort
        entry.directory = directory?.path ?? ""
        entry.dataCenter = directory?.dataCenter ?? ""
        entry.rack = directory?.rack ?? ""
        guard let observed = replica.observed else { return entry }
        entry.witness = observed.isWitness
        entry.size = observed.info.size
        entry.files = observed.info.files
        entry.indexSize = observed.indexSize
        if let base = observed.status?.base {
            entry.base = Encoding.name(of: base.id)
            entry.localSize = observed.localSize
        }
        entry.uniqueFiles = volume.state?.uniqueFiles(in: replica.directory, of: volume.set)
        return entry
    }
}

extension ReplicaStateName {
    fileprivate init(of replica: ReplicaSet.Replica) {
        if let observed = replica.observed {
            self = observed.status.map { ReplicaStateName($0.phase) } ?? .open
        } else if replica.server == nil {
            self = .disconnected
        } else {
            self = replica.absence.map { ReplicaStateName($0) } ?? .gone
        }
    }
}

extension StageName {
    fileprivate init(_ stage: VolumeRow.Stage) {
        switch stage {
        case .creating: self = .creating
        case .adopting: self = .adopting
        case .established: self = .established
        case .deleted: self = .deleted
        case .converting: self = .converting
        }
    }
}

extension RoleName {
    init(_ role: CatalogReplica.Role?) {
        switch role {
        case .member: self = .member
        case .joining: self = .joining
        case .excluded: self = .excluded
        case .redundant: self = .redundant
        case .retired: self = .retired
        case nil: self = .unlisted
        }
    }
}

extension VolumeHealth {
    /// The reason why the volume's next job cannot start or its last job failed.
    ///
    /// The value is `nil` while the volume has a job.
    var obstacle: String? {
        guard job == nil, let state else { return nil }
        if !state.obstacle.isEmpty { return state.obstacle }
        let ranked = state.errors.compactMap { kind, text in
            kind.policy.obstacleRank.map { (rank: $0, text: text) }
        }
        return ranked.min { $0.rank < $1.rank }?.text
    }
}
