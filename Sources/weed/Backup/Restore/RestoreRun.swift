internal import ClusterClient
internal import Model
internal import Needles

/// What a restore may do.
struct RestoreOptions: Sendable {
    var addsMissing = false
    var overwrites = false
    var replacesLost = false
    /// For the volumes that it creates, in place of the backup's.
    var replication: ReplicaPlacement?
    var diskType: String?
}

/// Restores volumes or files of a generation.
struct RestoreRun {
    /// Ids that are skipped in another cluster: the old one went on issuing after its last backup.
    private static let margin = IssuedIDs(maxVolumeId: 1 << 10, maxFileKey: 1 << 32)
    /// Masters issue no key from here on.
    private static let keyLimit: NeedleKey = 1 << 63

    let cluster: AdminSession
    let reader: GenerationReader
    let options: RestoreOptions

    /// Restores the volumes in a scope.
    func restore(_ scope: VolumeScope, _ outcomes: Outcomes) async throws {
        let backups = try reader.backups(in: scope, outcomes)
        guard !backups.isEmpty else { return }
        try await reserveIDs()
        for backup in backups {
            do {
                outcomes.done(backup.volume, try await restore(reader.open(backup)))
            } catch {
                outcomes.failed(backup.volume, CommandFailure(thrown: error))
            }
        }
    }

    /// Before anything else, or the cluster could give a new volume the id of one that is still to come.
    func reserveIDs() async throws {
        try await cluster.requireJobs()
        var ids = reader.newest.ids
        if try await cluster.topologyID() != reader.newest.cluster {
            ids.maxVolumeId += min(RestoreRun.margin.maxVolumeId, .max - ids.maxVolumeId)
            ids.maxFileKey += min(RestoreRun.margin.maxFileKey, .max - ids.maxFileKey)
        }
        try await raise(ids)
    }

    private func raise(_ ids: IssuedIDs) async throws {
        let key = min(ids.maxFileKey, RestoreRun.keyLimit - 1)
        _ = try await cluster.client.ask(
            IssuedIDs.self, "POST", "/vol/ids",
            [("maxVolumeId", "\(ids.maxVolumeId)"), ("maxFileKey", "\(key)")], isFollowing: true)
    }

    /// What the catalog has under a volume's id; throws if that is in the way.
    ///
    /// No key of the volume is issued afterwards.
    func prepare(_ volume: VerifiedVolume) async throws -> CatalogVolume? {
        let backup = volume.backup
        try await raise(
            IssuedIDs(
                maxVolumeId: backup.volume,
                maxFileKey: volume.image.largestKey(below: RestoreRun.keyLimit)))
        guard let row = try await cluster.client.catalogVolume(backup.volume) else { return nil }
        guard row.collection.isExactly(backup.collection) else {
            throw CommandFailure(
                "not restored: the cluster has used its id for a volume of collection "
                    + "\"\(row.collection)\"; restore it into another cluster")
        }
        guard !row.hasMembers else { return row }
        if let other = row.replicas.first(where: \.isOpen) {
            throw CommandFailure(
                "not restored: \(other.node) has a replica that is no member; use it with `weed "
                    + "volume accept -node=\(other.node.shellWord) \(row.volume)`, or delete it")
        }
        guard row.isDeleted || row.missing.isEmpty || options.replacesLost else {
            throw CommandFailure(
                "not restored: its replicas on \(row.missing.map(\.node).listed(8)) are not connected "
                    + "and may have newer files; start them, or pass -replaceLost")
        }
        return row
    }

    func install(
        _ ranges: [Range<UInt64>], of volume: VerifiedVolume
    ) async throws {
        let replication = options.replication ?? volume.backup.info.replication
        try await VolumeInstaller(
            cluster: cluster, volume: volume, replication: replication,
            diskType: options.diskType ?? volume.backup.diskType
        ).install(ranges)
    }

    /// Works on the files of a volume on the members that it has now.
    func restorer(
        of volume: VerifiedVolume, _ row: CatalogVolume, _ options: RestoreOptions
    ) throws -> FileRestorer {
        guard row.hasMembers else { throw CommandFailure("no member is connected") }
        return FileRestorer(
            channels: cluster.channels, volume: volume, members: row.members.compactMap(\.address),
            options: options)
    }

    private func restore(_ volume: VerifiedVolume) async throws -> String {
        let before = try await prepare(volume)
        let isNew = before?.hasMembers != true
        if isNew {
            // the leader would delete these at once
            if !volume.backup.ttl.isEmpty || before?.isDeleted == true, try !volume.image.hasFiles()
            {
                if let problem = volume.problem { throw CommandFailure(problem) }
                return "not restored: it has no files, or all have expired"
            }
            try await install(VolumeInstaller.content(of: volume), of: volume)
        }
        var row = try await cluster.client.requireVolume(volume.backup.volume)
        // what differs in a new volume was changed by a client just now
        var tally = try await restorer(of: volume, row, isNew ? RestoreOptions() : options)
            .restoreAll()
        // as an interrupted restore leaves it
        if !isNew, row.absence != nil, row.missing.isEmpty, tally[.restored] == 0,
            problems(tally).isEmpty
        {
            try await VolumeInstaller.replicate(row, from: nil, as: row.info.replication, cluster)
            row = try await cluster.client.requireVolume(row.volume)
            tally = try await restorer(of: volume, row, RestoreOptions()).restoreAll()
        }
        let files = Quantity.count(tally[.same] + tally[.restored], "file")
        var text =
            (isNew ? "created, " : tally[.restored] > 0 ? "\(tally[.restored]) restored, " : "")
            + "\(files) verified on \(Quantity.count(row.members.count, "replica"))"
        if tally[.expired] > 0 { text += ", \(tally[.expired]) expired" }
        let problems = problems(tally) + [volume.problem, row.absence].compactMap(\.self)
        guard problems.isEmpty else {
            throw CommandFailure(([text] + problems).joined(separator: "; "))
        }
        return text
    }

    private func problems(_ tally: FileRestorer.Tally) -> [String] {
        let kinds: [(FileRestorer.Outcome, String, String)] = [
            (.missing, "deleted or lost since the backup", ": -missing puts them back"),
            (
                .changed, "changed since the backup, or damaged",
                options.overwrites
                    ? ": their keys belong to other files" : ": -overwrite replaces them"
            ),
            (.damaged, "damaged in the backup", ""),
        ]
        return kinds.filter { tally[$0.0] > 0 }.map { outcome, what, advice in
            let examples = tally.examples[outcome] ?? []
            let more = tally[outcome] > examples.count ? " ..." : ""
            return "\(tally[outcome]) \(what) (\(examples.joined(separator: " "))\(more))\(advice)"
        }
    }
}

extension CatalogVolume {
    /// Whether it exists, and can be read.
    var hasMembers: Bool { !isDeleted && !members.isEmpty }
}
