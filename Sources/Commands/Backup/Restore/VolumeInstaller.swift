import AdminClient
import AdminDocuments
import ClusterClient
import Model
import Needles
import ReplicaControl

/// Creates a volume from its backup: sends it to one server, and has the leader replicate it.
///
/// Any step may be interrupted. The next run determines from the catalog where to resume.
struct VolumeInstaller {
    /// The files to put in the new volume.
    enum Content {
        case allFiles
        case file(VolumeImage.File)
    }

    /// The maximum number of attempts for each step, and the maximum number of servers to try for
    /// one volume.
    private static let attempts = 8
    /// How long to wait for a server that is still indexing the data of an interrupted restore.
    private static let mountTimeout = Duration.seconds(900)

    let target: any RestoreTarget
    let volume: VerifiedVolume
    let options: RestoreOptions
    let commands: SuggestedCommands
    let console: any Console

    private var id: VolumeID { volume.backup.volume }

    /// Returns the catalog entry for the volume's id, or throws if it conflicts with the restore.
    func inspect() async throws -> CatalogVolume? {
        guard let row = try await target.volume(id) else { return nil }
        guard row.collection.isExactly(volume.backup.collection) else {
            throw ClientFailure(
                "not restored: the cluster has used its id for a volume of collection "
                    + "\"\(row.collection)\"; restore it into another cluster")
        }
        guard !row.mayHaveNewerFiles(options) else {
            throw ClientFailure(
                "not restored: its replicas on \(row.missing.map(\.node).listed(8)) are not connected "
                    + "and may have newer files; start them if you can. If they are lost for good, "
                    + commands.replaceLost(
                        id, from: volume.backup.generation, files: volume.image.fileCount,
                        options.overrideFlags))
        }
        return row
    }

    /// Creates the volume, which must have no connected member.
    ///
    /// A dry run ends once a server has been found.
    func install(_ content: Content) async throws {
        var info = volume.backup.info
        info.replication = options.replication ?? info.replication
        info.diskType = options.diskType ?? info.diskType
        info.ttl = try options.ttl ?? volume.ownTTL()
        if !info.ttl.isNone, let bucket = volume.bucket {
            throw ClientFailure(
                "not restored: it belongs to the S3 bucket \(bucket), which cannot expire; leave out -ttl"
            )
        }
        let ranges = ranges(of: content)
        info.size = UInt64(ranges.map(\.count).reduce(0, +))
        var failed: [(node: PeerAddress, error: String)] = []
        let began = ContinuousClock.now
        while true {
            var unfinished: PeerAddress?
            if let row = try await inspect() {
                if row.hasMembers { return try await complete(row, as: info.replication) }
                // The catalog still has the volume's TTL, and a replica must match it.
                guard row.info.ttl.seconds == info.ttl.seconds else {
                    let flag = "-ttl=\(row.ttl.isEmpty ? "0" : row.ttl)"
                    throw ClientFailure(
                        "not restored: the cluster remembers it with another TTL; pass \(flag), or restore it "
                            + "into another cluster")
                }
                if let node = try await leftover(in: row, with: content) {
                    return try await complete(row, from: node, as: info.replication)
                }
                unfinished = row.replicas.first { $0.state == .opening }?.address
            }
            // An interrupted restore left an unfinished replica on this server. The server refuses
            // a new transfer if it is already mounting that replica, so after a refusal, wait for
            // the mount.
            if let unfinished, failed.contains(where: { $0.node == unfinished }) {
                guard ContinuousClock.now - began < VolumeInstaller.mountTimeout else {
                    throw ClientFailure(
                        "\(unfinished.http) is still opening a replica: try again later")
                }
                try await Task.sleep(for: ClusterClient.pause)
                continue
            }
            let node =
                if let unfinished { unfinished } else {
                    try await chooseServer(for: info, after: failed)
                }
            if options.isDryRun { return }
            let row: CatalogVolume
            do {
                row = try await send(ranges, as: info, to: node)
            } catch  where !Task.isCancelled {
                failed.append((node, "\(error)"))
                continue
            }
            return try await complete(row, from: node, as: info.replication)
        }
    }

    /// Makes the replica on `node` a member, and waits for the leader to create the other replicas.
    func complete(
        _ row: CatalogVolume, from node: PeerAddress? = nil, as replication: ReplicaPlacement
    ) async throws {
        if options.isDryRun { return }
        let meter = console.meter("replicating volume \(id)")
        defer { meter.finish() }
        var row = row
        var attempts = VolumeInstaller.attempts
        // Without `accept`, the leader would wait for the missing replicas to return.
        while awaitsMissingReplicas(row, isInstalled: node != nil) {
            do {
                try await target.accept(id, on: node)
                break
            } catch {
                // Retry, since the leader may have been updating the same catalog entry.
                attempts -= 1
                guard attempts > 0 else { throw error }
            }
            try await Task.sleep(for: ClusterClient.pause)
            row = try await target.requireVolume(id)
        }
        try await target.replicate(id, as: replication)
    }

    private func awaitsMissingReplicas(_ row: CatalogVolume, isInstalled: Bool) -> Bool {
        if !row.hasMembers { return true }
        // A replica that was installed in the directory of a lost member takes that member's place.
        if isInstalled, options.replacesLost, !row.missing.isEmpty { return true }
        return row.hasUnseenMembers
    }

    /// The parts of the data file to send.
    private func ranges(of content: Content) -> [Range<UInt64>] {
        if case .file(let file) = content { return [volume.image.superBlock, file.range] }
        var ranges = [Range<UInt64>]()
        var start = UInt64(0)
        // Omit the data file's gaps (damaged ranges) if they are known to hide no data. Otherwise
        // the server would report data loss.
        for gap in volume.hasHarmlessGaps ? volume.image.gaps : [] {
            ranges.append(start..<gap.lowerBound)
            start = gap.upperBound
        }
        return ranges + [start..<volume.image.length]
    }

    /// Returns the server on which an interrupted restore mounted a replica, if any.
    ///
    /// Throws if there are open replicas and none of them matches the backup.
    private func leftover(in row: CatalogVolume, with content: Content) async throws -> PeerAddress?
    {
        let replicas = row.replicas.filter(\.isOpen)
        for replica in replicas {
            guard let node = replica.address else { continue }
            let restorer = FileRestorer(
                target: target, volume: volume, members: [node], volumeTTL: row.info.ttl,
                options: RestoreOptions(), console: console)
            switch content {
            case .file(let file):
                if replica.files == 1, await restorer.restore(file) == .same { return node }
            case .allFiles:
                guard (replica.files ?? .max) <= volume.image.fileCount else { continue }
                if try await restorer.hasAllFiles() { return node }
            }
        }
        guard let other = replicas.first else { return nil }
        let selection = "-node=\(other.node.shellWord) \(id)"
        let files = Quantity.count(other.files ?? 0, "file")
        throw ClientFailure(
            "not restored: \(other.node) has a replica that is no member and differs from the "
                + "backup. If it is the newer one, \(commands.weed("volume accept \(selection)")) "
                + "serves its \(files), which revives any of them that were deleted since. "
                + "Otherwise move its files out of the data directory, and restart that server")
    }

    /// Asks the leader for a server for the first replica, excluding the servers in `failed`.
    ///
    /// The choice leaves room for the other replicas that the replication setting requires.
    private func chooseServer(
        for info: VolumeInfo, after failed: [(node: PeerAddress, error: String)]
    ) async throws -> PeerAddress {
        var errors = failed.map(\.error)
        if failed.count < VolumeInstaller.attempts {
            do {
                let nodes = try await target.placement(of: info, excluding: failed.map(\.node))
                if let node = nodes.first { return node }
            } catch {
                errors.append(
                    "no place for replication \(info.replication): \(error); add servers, or pass "
                        + "-replication or -disk")
            }
        }
        throw ClientFailure(
            errors.isEmpty ? "the leader named no server" : errors.joined(separator: "; "))
    }

    /// Sends the data file, and returns the catalog entry once it lists the new replica.
    private func send(
        _ ranges: [Range<UInt64>], as info: VolumeInfo, to node: PeerAddress
    ) async throws -> CatalogVolume {
        let meter = console.meter("restoring volume \(id)", total: info.size)
        defer { meter.finish() }
        // Send a new superblock. The one in the backup may have the `-replication` and `-ttl` of
        // `weed backup` instead of the settings to restore.
        let head = volume.image.head(replication: info.replication, ttl: info.ttl)
        let rest = [UInt64(head.count)..<ranges[0].upperBound] + ranges.dropFirst()
        try await target.send(info, to: node) { [image = volume.image] write in
            try await write(head)
            try await image.send(rest) { bytes in
                try await write(bytes)
                meter.advance(UInt64(bytes.count))
            }
            meter.note("indexing")
        }
        var deadline = ContinuousClock.now + AdminSession.timeout
        while ContinuousClock.now < deadline {
            let found = try await target.volume(id)
            let replicas = found?.replicas.filter { $0.node == node.http } ?? []
            if let found, replicas.contains(where: \.isOpen) { return found }
            if replicas.contains(where: { $0.state == .opening }) {
                deadline = .now + AdminSession.timeout
            }
            try await Task.sleep(for: .milliseconds(20))
        }
        throw ClientFailure("\(node.http) has not reported it to the leader; see that server's log")
    }
}

extension CatalogVolume {
    /// Whether the volume is not deleted and has a connected member.
    var hasMembers: Bool { !isDeleted && !members.isEmpty }
    /// Whether the volume has too few members although no replica is missing, as after an
    /// interrupted restore.
    var awaitsReplicas: Bool { absence != nil && missing.isEmpty && ratio == nil }

    /// Returns whether all replicas are disconnected, and the operator has not given them up.
    func mayHaveNewerFiles(_ options: RestoreOptions) -> Bool {
        !(hasMembers || isDeleted || missing.isEmpty || options.replacesLost)
    }
}

extension RestoreTarget {
    func requireVolume(_ id: VolumeID) async throws -> CatalogVolume {
        guard let row = try await volume(id) else { throw ClientFailure.unknownVolume }
        return row
    }
}
