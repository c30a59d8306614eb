import ClusterClient
import Model
import Needles
import Platform
import Synchronization
import ReplicaControl
import VolumeCopy
import WireMessages

/// Saves volumes into one numbered backup (a ``Generation``).
///
/// For each volume, it chooses a replica, copies the data with retries, and commits the result.
struct VolumeSaver {
    /// The result that was committed for a volume.
    enum Outcome: CustomStringConvertible {
        case whole(kind: String, copied: UInt64)
        /// The backup lacks files, for the given reason.
        case partial(String)
        case deleted
        /// An interrupted run has saved the volume, which the cluster has deleted since.
        case savedBeforeDeletion

        /// Returns the sum of this save and an earlier one of the same run.
        func following(_ earlier: Outcome?) -> Outcome {
            guard case .whole(let kind, let copied) = self,
                case .whole(let firstKind, let firstCopied) = earlier
            else { return self }
            return .whole(kind: firstCopied > 0 ? firstKind : kind, copied: firstCopied + copied)
        }

        var description: String {
            switch self {
            case .whole(let kind, let copied): "\(kind), \(Quantity.size(copied)) copied"
            case .partial(let problem): problem
            case .deleted: "deleted"
            case .savedBeforeDeletion: "saved before its deletion"
            }
        }
    }

    /// The failure to reach the leader or any replica, which a restart may end.
    struct Unreachable: Error, CustomStringConvertible {
        let description: String
    }

    /// Everything that the leader and the replicas say of a volume.
    struct Observation: Equatable {
        let members: VolumeMembers
        let replicas: [PeerAddress: VolumeTransfer.FileStatus]
    }

    /// The maximum number of attempts per volume; a concurrent vacuum or move fails an attempt.
    private static let attempts = 5
    /// The number of consecutive failures after which a server is skipped, to avoid more timeouts.
    private static let failureLimit = 3

    let source: any BackupSource
    let directory: BackupDirectory
    var options: BackupOptions
    let generation: Int
    let commands: SuggestedCommands
    let meter: any ProgressMeter
    var links: ServedLinks
    /// What the cluster said of each bucket's volume just before this run has saved it whole.
    var saved: [VolumeID: Observation] = [:]
    var failures: [PeerAddress: Int] = [:]
    /// Whether a volume keeps what this generation has saved of it, if it has been deleted since.
    var keepsDeleted = true

    /// Backs up one volume, and throws if nothing was committed.
    mutating func save(_ id: VolumeID) async throws -> Outcome {
        let history = directory.history(of: id)
        var earlier = saved.removeValue(forKey: id)
        var tried: [PeerAddress] = []
        var failure: any Error = Unreachable(
            description: "no member is connected; see `weed cluster status`")
        for attempt in 1...VolumeSaver.attempts {
            if attempt > 1 { try await Task.sleep(for: options.retryPause) }
            let members = try await self.members(of: id)
            guard let members, !members.isDeleted else {
                return try await noteAbsence(history, isDeleted: members != nil)
            }
            try checkName(of: members.info, history)
            let nodes = members.nodes.filter { failures[$0, default: 0] < VolumeSaver.failureLimit }
            if nodes.isEmpty, attempt == 1, !members.nodes.isEmpty {
                failure = Unreachable(description: "\(members.nodes.listed(8)): not responding")
            }
            guard !nodes.isEmpty else { throw Unreachable(description: "\(failure)") }
            do {
                // A server that has failed is the last choice.
                let replicas = try await ask(
                    nodes.filter { !tried.contains($0) } + nodes.filter(tried.contains), of: members
                )
                let seen = Observation(
                    members: members,
                    replicas: Dictionary(replicas.map { ($0.node, $0.status) }) { one, _ in one })
                // The rounds save every bucket again, and most buckets have not changed meanwhile.
                let outcome =
                    earlier.take() == seen
                    ? Outcome.whole(kind: "unchanged", copied: 0)
                    : try await copy(members, from: replicas, history) { tried.append($0.node) }
                if case .whole = outcome, CollectionKind(members.info.collection) != .files {
                    saved[id] = seen
                }
                return outcome
            } catch  where LocalFault(error) == nil {
                failure = error is Unreachable ? error : ClientFailure(thrown: error)
            }
        }
        throw failure
    }

    private func members(of id: VolumeID) async throws -> VolumeMembers? {
        do {
            return try await source.members(of: id)
        } catch  where !Task.isCancelled {
            throw Unreachable(description: "\(error)")
        }
    }

    /// Throws if the volume's name is unusable, or its id has backups from another collection.
    private func checkName(of info: VolumeInfo, _ history: VolumeHistory) throws {
        guard VolumeName.isValid(collection: info.collection) else {
            throw ClientFailure("its collection's name cannot be part of a file name")
        }
        let served = "\(directory.path)/\(VolumeName(collection: info.collection, id: info.id)).dat"
        guard try !history.generations().isEmpty || !directory.disk.exists(served) else {
            throw ClientFailure("\(served) is there, and is no backup: move it away")
        }
        guard !options.isFull, let last = try history.newest(), last.content != nil,
            !last.collection.isExactly(info.collection)
        else { return }
        throw ClientFailure(
            "its id was that of a volume in collection \"\(last.collection)\", whose generations "
                + "are kept; \(commands.fullBackup(of: info.id)) backs up the new volume, after which "
                + "later runs delete the old one's \(Quantity.count(try history.generations().count, "generation"))"
        )
    }

    /// Returns the replicas that respond to a status request, or throws if none does.
    private mutating func ask(
        _ nodes: [PeerAddress], of volume: VolumeMembers
    ) async throws -> [SourceReplica] {
        var replicas = [SourceReplica]()
        var errors = [String]()
        for node in nodes {
            do {
                let status = try await source.status(of: volume.info.id, on: node)
                replicas.append(
                    SourceReplica(node: node, epoch: volume.epoch, status: status, cluster: source))
                failures[node] = nil
            } catch {
                if (error as? PeerError)?.kind == .unreachable { failures[node, default: 0] += 1 }
                errors.append("\(error)")
            }
        }
        guard !replicas.isEmpty else {
            throw Unreachable(description: errors.joined(separator: "; "))
        }
        return replicas
    }

    private mutating func copy(
        _ members: VolumeMembers, from replicas: [SourceReplica], _ history: VolumeHistory,
        onSource: (SourceReplica) -> Void
    ) async throws -> Outcome {
        var served = members.info
        served.replication = options.replication ?? served.replication
        served.ttl = options.ttl ?? served.ttl
        let copied = Atomic(0)
        let copier = VolumeCopier(
            info: served, history: history, generation: generation, sources: replicas,
            options: options, commands: commands, console: directory.console
        ) { [meter] count in
            copied.add(count, ordering: .relaxed)
            meter.advance(UInt64(count))
        }
        let (copy, kind) = try await copier.run(onSource: onSource)
        var content = copy
        content.base = members.base
        // An interrupted run of this generation may have saved the only copy of the lost files.
        if let saved = try? history.backup(generation).content, content.hasLost(since: saved),
            let loss = content.loss
        {
            try history.discardIncoming()
            return .partial(
                "\(loss); the earlier copy of the interrupted run is kept instead, so run it again")
        }
        try commit(content, of: members.info, history)
        let difference =
            "its replicas differ, and only the one on \(content.source.node) was copied; "
            + "\(commands.weed("volume merge \(served.id)")) shows the differences"
        if let problem = content.loss ?? (members.differ ? difference : nil) {
            return .partial(problem)
        }
        return .whole(kind: kind, copied: UInt64(copied.load(ordering: .relaxed)))
    }

    /// Saves a volume's generation, and has the top of the backup directory follow it.
    private mutating func commit(
        _ content: VolumeBackup.Content?, of info: VolumeInfo, _ history: VolumeHistory
    ) throws {
        try history.commit(content, of: info, generation: generation)
        let name = VolumeName(collection: info.collection, id: info.id)
        guard let content else { return try links.remove(name) }
        try links.link(
            history.path(of: content.file), as: name,
            replication: options.replication ?? info.replication)
    }

    /// Returns the failure for a volume that the leader no longer knows, with both ways out.
    private func loss(of last: VolumeBackup, _ files: UInt64, _ history: VolumeHistory) throws
        -> ClientFailure
    {
        let generations = Quantity.count(try history.generations().count, "generation")
        let links = "\(directory.path)/\(last.name)".shellWord + ".*"
        return ClientFailure(
            "it is on no connected server, and its generations are kept. If it is lost, "
                + commands.replaceLost(last.volume, from: last.generation, files: files)
                + ". Only if you no longer want them, `rm -r -- \(history.folder.shellWord) \(links)` "
                + "deletes its \(generations)")
    }

    /// Records the deletion of a volume that the cluster no longer has.
    ///
    /// Throws unless the volume is known to be deleted or expired, or was forgotten without files,
    /// as it may just be unreachable.
    private mutating func noteAbsence(_ history: VolumeHistory, isDeleted: Bool) async throws
        -> Outcome
    {
        guard let last = try history.newestIntact() else {
            guard isDeleted else { throw ClientFailure("it is on no connected server") }
            try history.discardIncoming()
            return .deleted
        }
        if !isDeleted, !history.hasExpired(last, at: await source.trustedTime()) {
            let files = try history.fileCount(of: last)
            // Without a catalog, the leader does not know a volume whose server is merely down.
            guard files == 0, source.hasCatalog else { throw try loss(of: last, files, history) }
        }
        // An interrupted run of this generation may have saved the volume's only backup. Keep that
        // backup, and let the next generation record the deletion.
        if keepsDeleted, last.generation == generation, let content = last.content {
            return content.loss.map(Outcome.partial) ?? .savedBeforeDeletion
        }
        try commit(nil, of: last.info, history)
        return .deleted
    }
}
