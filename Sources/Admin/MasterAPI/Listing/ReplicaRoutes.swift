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
        stream.json.key("volumes")
        stream.json.begin(.array)
        for id in named.map({ [$0] }) ?? topology.volumeIDs where id >= first {
            scanned += 1
            if scanned.isMultiple(of: LeaderView.pageLimit) { try await stream.listing.pause() }
            // A backup would take a volume that has only shards for a deleted or lost one.
            guard
                isEncoded
                    ? hasShards(id)
                    : topology.catalog.contains(id) || !topology.replicas(of: id).isEmpty,
                let write = entry(id, isNamed: named != nil, isEncoded: isEncoded, kinds, node)
            else { continue }
            guard written < limit else {
                next = id
                break
            }
            written += 1
            stream.json.object { json in
                write(&json)
                guard showsObjects, let use = health(of: id).map({ ObjectUse($0, conditions) })
                else { return }
                json.array("usedEncodings") {
                    for id in use.used { $0.value(Encoding.name(of: id)) }
                }
                json.array("retiredEncodings") {
                    for id in use.retired { $0.value(Encoding.name(of: id)) }
                }
            }
            try await stream.sendIfFull()
        }
        stream.json.end(.array)
        if let next { stream.json.field("next", next) }
        if named == nil, first == 0, case let ids = topology.absentUnconvertedVolumes.keys,
            !ids.isEmpty
        {
            stream.json.array("absentSeaweedFSVolumes") { for id in ids.sorted() { $0.value(id) } }
        }
        stream.json.field("isWarmingUp", conditions.isWarmingUp)
        stream.json.end(.object)
    }

    private func hasShards(_ id: VolumeID) -> Bool {
        !topology.shardIndex[id].isEmpty || !topology.currentUnconvertedHolders(of: id).isEmpty
            || topology.catalog[id]?.encodings.listed.isEmpty == false
    }

    /// Returns the function that writes a volume's fields, or `nil` if the filters exclude it.
    private func entry(
        _ id: VolumeID, isNamed: Bool, isEncoded: Bool, _ kinds: [VolumeIssue.Kind], _ node: String
    )
        -> ((inout JSONWriter) -> Void)?
    {
        let isHeld =
            node.isEmpty || topology.unconvertedHolders(of: id).contains { $0.server.url == node }
        let volume = health(of: id)
        if isEncoded, let shards = UnconvertedVolume(id, in: topology) {
            let issues = (shards.issue.map { [$0] } ?? []) + (volume?.issues.map(\.kind) ?? [])
            guard isHeld, kinds.isEmpty || kinds.contains(where: issues.contains) else {
                return nil
            }
            return { json in
                write(shards.row, issues, to: &json)
                json.array("replicas") { _ in }
            }
        }
        guard let volume, isNamed || volume.set.isLive || !volume.issues.isEmpty,
            kinds.isEmpty || kinds.contains(where: volume.has),
            isHeld || volume.set.replicas.contains(where: { url(of: $0) == node })
                || volume.set.shards.contains(where: { $0.server.url == node })
        else { return nil }
        return { write(volume, to: &$0) }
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

    private func write(_ row: VolumeRow, _ issues: [VolumeIssue.Kind], to json: inout JSONWriter) {
        json.field("volume", row.id)
        json.field("collection", row.collection)
        json.field("replication", row.replication.description)
        json.field("ttl", row.ttl.description)
        json.field("diskType", DiskTypeName.shown(row.diskType))
        json.field("stage", StageName(row.stage).rawValue)
        json.field("mode", ModeName(row.mode).rawValue)
        json.field("epoch", row.epoch)
        json.field("healthy", !issues.contains { $0.severity.isFault })
        json.array("issues") { json in
            for kind in VolumeIssue.Kind.allCases where issues.contains(kind) {
                json.value(kind.rawValue)
            }
        }
        guard case let holders = topology.currentUnconvertedHolders(of: row.id), !holders.isEmpty
        else { return }
        json.array("seaweedFSShards") { json in
            for holder in holders {
                json.object {
                    $0.field("node", holder.server.url)
                    $0.array("numbers") { for number in holder.shardNumbers { $0.value(number) } }
                    $0.field(
                        "size",
                        holder.shardSize.saturatingMultiply(UInt64(holder.numbers.nonzeroBitCount)))
                }
            }
        }
    }

    private func write(_ volume: VolumeHealth, to json: inout JSONWriter) {
        write(volume.set.row, volume.issues.map(\.kind), to: &json)
        if volume.set.isLive {
            json.object("survives", volume.set.protection.write)
            let intake = Intake(volume.set, in: topology)
            json.field("isFull", intake.isFull)
            json.field("isNearlyFull", intake.isNearlyFull)
        }
        if volume.set.isTiered { json.field("isTiered", true) }
        if let base = volume.set.base?.shards {
            json.field("failureDomain", volume.set.row.encodings.domain.description)
            json.field("ratio", base.ratio.description)
        }
        if let plain = volume.set.row.encodings.plainReplication {
            json.field("decodedReplication", plain.description)
        }
        if case let encodings = EncodingReport.all(of: volume.set), !encodings.isEmpty {
            json.array("encodings") { for encoding in encodings { $0.object(encoding.write) } }
        }
        if let cause = volume.compatibilityCause { json.field("compatibility", cause.rawValue) }
        if let obstacle = volume.obstacle { json.field("obstacle", obstacle) }
        if let job = volume.job { json.field("job", job.id) }
        json.array("replicas") { json in
            for replica in volume.set.replicas {
                json.object { write(replica, of: volume, to: &$0) }
            }
        }
    }

    private func write(
        _ replica: ReplicaSet.Replica, of volume: VolumeHealth, to json: inout JSONWriter
    ) {
        let directory =
            replica.server?.directories.first { $0.id == replica.directory }
            ?? topology.catalog.directories[replica.directory]
        json.field("node", url(of: replica))
        if let server = replica.server { json.field("grpcPort", server.address.grpcPort) }
        json.field("directory", directory?.path ?? "")
        json.field("dataCenter", directory?.dataCenter ?? "")
        json.field("rack", directory?.rack ?? "")
        json.field("role", RoleName(replica.role).rawValue)
        let issues = volume.issues(in: replica.directory)
        json.array("issues") { json in
            for issue in issues { json.value(issue.kind.rawValue) }
        }
        guard let observed = replica.observed else {
            let absence = replica.absence.map(ReplicaStateName.init) ?? .gone
            return json.field("state", (replica.server == nil ? .disconnected : absence).rawValue)
        }
        json.field("state", (observed.status.map { ReplicaStateName($0.phase) } ?? .open).rawValue)
        json.field("witness", observed.isWitness)
        json.field("size", observed.info.size)
        json.field("files", observed.info.files)
        if let size = observed.indexSize { json.field("indexSize", size) }
        if let base = observed.status?.base {
            json.field("base", Encoding.name(of: base.id))
            json.field("localSize", observed.localSize)
        }
        if let count = volume.note?.uniqueFiles(in: replica.directory, of: volume.set) {
            json.field("uniqueFiles", count)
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
        guard job == nil, let note else { return nil }
        if !note.obstacle.isEmpty { return note.obstacle }
        let ranked = note.errors.compactMap { kind, text in
            kind.policy.obstacleRank.map { (rank: $0, text: text) }
        }
        return ranked.min { $0.rank < $1.rank }?.text
    }
}
