internal import ClusterClient
internal import Model
internal import Needles
internal import Platform
internal import Synchronization
internal import Volume
internal import Wire

/// What a backup is asked to do.
struct BackupOptions: Sendable {
    /// Generations of each volume that are kept unless the directory remembers another number.
    static let usualGenerations = 7

    var scope = VolumeScope()
    var generations: Int?
    /// 0 is no limit.
    var bytesPerSecond = 0
    /// Whether nothing is taken over from earlier generations.
    var isFull = false
    /// Settings for the backup, in place of the volume's.
    var replication: ReplicaPlacement?
    var ttl: TimeToLive?
}

/// Makes one generation, volume by volume; each is committed on its own.
struct BackupRun {
    /// How often a volume is tried; a vacuum or a move spoils one attempt.
    private static let attempts = 5
    private static let pause = Duration.milliseconds(500)
    /// Failures in a row after which a server is not asked any more: each may have cost a timeout.
    private static let failureLimit = 3

    private let cluster: AdminSession
    private let directory: BackupDirectory
    private let options: BackupOptions
    private let outcomes: Outcomes
    private let hasCatalog: Bool
    private(set) var generation: Generation
    /// The volumes to back up, with their sizes.
    private var sizes: [VolumeID: UInt64] = [:]
    private var failures: [PeerAddress: Int] = [:]

    /// Begins a generation in a locked directory, or goes on with an interrupted one.
    init(
        _ cluster: AdminSession, _ directory: BackupDirectory, _ options: BackupOptions,
        _ outcomes: Outcomes
    ) async throws {
        (self.cluster, self.directory, self.options) = (cluster, directory, options)
        self.outcomes = outcomes
        hasCatalog = try await cluster.client.hasJobs()
        let id = try await cluster.topologyID()
        let last = try directory.newestGeneration()
        if let last, last.cluster != id {
            throw CommandFailure.state(
                "\(directory.path) has backups of cluster \"\(last.cluster)\", and \(cluster.leader.http) "
                    + "leads cluster \"\(id)\": check -master, or choose another -dir")
        }
        let newest = try directory.generations().last ?? 0
        let resumed = last?.finished == nil && last?.number == newest ? last : nil
        generation = Generation(
            number: resumed?.number ?? newest + 1, started: WallClock.seconds, cluster: id,
            keeps: options.generations ?? last?.keeps ?? BackupOptions.usualGenerations,
            ids: last?.ids ?? IssuedIDs(), volumes: resumed?.volumes ?? [])
        try await plan()
    }

    /// Finds the volumes: those that the leader knows, and those that were backed up before.
    private mutating func plan() async throws {
        if hasCatalog { try await cluster.awaitWarmUp() }
        let scope = options.scope
        var names: [VolumeID: VolumeName] = [:]
        for id in try scope.volume.map({ [$0] }) ?? directory.volumes() {
            guard let name = try directory.history(of: id).newest()?.name, scope.contains(name)
            else { continue }
            (names[id], sizes[id]) = (name, 0)
        }
        for volume in try await cluster.volumesIncludingLost(
            collection: scope.collection, scope.volume.map { [$0] } ?? [])
        {
            names[volume.id] = VolumeName(collection: volume.info.collection, id: volume.id)
            sizes[volume.id] = volume.info.size
        }
        guard !names.isEmpty || scope.isEverything else {
            throw CommandFailure("the cluster has no \(scope); see `weed volume list`")
        }
        generation.volumes = Set(generation.volumes + names.values.map(\.description)).sorted()
        generation.ids.include(IssuedIDs(maxVolumeId: names.keys.max() ?? 0))
        let answer = try await cluster.client.send("GET", "/vol/ids", [], isFollowing: true).answer
        // SeaweedFS and earlier releases do not tell
        generation.ids.include(answer.decoded(IssuedIDs.self) ?? IssuedIDs())
    }

    /// Throws if the directory cannot be written; the generation then stays unfinished.
    mutating func run() async throws {
        let ids = sizes.keys.sorted()
        // first, so that a lower number of generations makes room on a full disk
        for id in ids { try prune(id, upTo: generation.number - 1) }
        try directory.save(generation)
        let bar = ProgressBar("backup", total: sizes.values.reduce(0, +))
        defer { bar.finish() }
        var done: UInt64 = 0
        for id in ids {
            bar.note("volume \(id)")
            try await backUp(id, bar)
            done += sizes[id] ?? 0
            bar.update(done: done, total: sizes.values.reduce(0, +))
        }
        generation.finished = WallClock.seconds
        try directory.save(generation)
        for id in ids { try prune(id, upTo: generation.number) }
        try directory.pruneGenerations(before: generation.number)
    }

    private func prune(_ id: VolumeID, upTo number: Int) throws {
        let history = directory.history(of: id)
        guard PosixDisk().exists(history.folder) else { return }
        try history.prune(keeping: generation.keeps, upTo: number)
    }

    private mutating func backUp(_ id: VolumeID, _ bar: ProgressBar) async throws {
        let history = directory.history(of: id)
        var tried: [PeerAddress] = []
        var failure = CommandFailure("no member is connected; see `weed cluster status`")
        for attempt in 1...BackupRun.attempts {
            if attempt > 1 { try await Task.sleep(for: BackupRun.pause) }
            let members = try await cluster.members(of: id, hasCatalog: hasCatalog)
            guard let members, !members.isDeleted else {
                return try noteAbsence(history, isDeleted: members != nil)
            }
            let nodes = members.nodes.filter { failures[$0, default: 0] < BackupRun.failureLimit }
            if nodes.isEmpty, attempt == 1, !members.nodes.isEmpty {
                failure = CommandFailure("\(members.nodes.listed(8)): not responding")
            }
            guard !nodes.isEmpty else { break }
            do {
                // one that has failed is the last choice
                let sources = try await ask(
                    nodes.filter { !tried.contains($0) } + nodes.filter(tried.contains), of: members
                )
                return try await copy(members, from: sources, history, bar) {
                    tried.append($0.node)
                }
            } catch  where BackupRun.isLocal(error) {
                try? history.discardIncoming()
                throw CommandFailure(
                    "volume \(id): \(error); generation \(generation.number) is unfinished and "
                        + "earlier ones are intact: fix that, or lower -generations to make room, and run it again"
                )
            } catch {
                failure = CommandFailure(thrown: error)
            }
        }
        outcomes.failed(id, CommandFailure("not backed up: \(failure)"))
    }

    private static func isLocal(_ error: any Error) -> Bool {
        switch error {
        case is DiskError, NeedleError.diskFull, NeedleError.io: true
        default: false
        }
    }

    /// The replicas that answer; throws if none does.
    private mutating func ask(_ nodes: [PeerAddress], of volume: VolumeMembers) async throws
        -> [SourceReplica]
    {
        var (sources, errors) = ([SourceReplica](), [String]())
        for node in nodes {
            do {
                let status = try await VolumeTransfer.status(
                    of: volume.info.id, at: node, cluster.channels)
                sources.append(
                    SourceReplica(
                        node: node, epoch: volume.epoch, status: status, channels: cluster.channels)
                )
                failures[node] = nil
            } catch {
                if (error as? PeerError)?.kind == .unreachable { failures[node, default: 0] += 1 }
                errors.append("\(error)")
            }
        }
        guard !sources.isEmpty else { throw CommandFailure(errors.joined(separator: "; ")) }
        return sources
    }

    private func copy(
        _ members: VolumeMembers, from sources: [SourceReplica], _ history: VolumeHistory,
        _ bar: ProgressBar, onSource: (SourceReplica) -> Void
    ) async throws {
        var info = members.info
        info.replication = options.replication ?? info.replication
        info.ttl = options.ttl ?? info.ttl
        let name = VolumeName(collection: info.collection, id: info.id)
        guard VolumeName.isValid(collection: info.collection) else {
            throw CommandFailure("its collection's name cannot be part of a file name")
        }
        guard
            try !history.generations().isEmpty
                || !PosixDisk().exists("\(directory.path)/\(name).dat")
        else {
            throw CommandFailure(
                "\(directory.path)/\(name).dat is there, and is no backup: move it away")
        }
        let copied = Atomic(0)
        let copier = VolumeCopier(
            info: info, history: history, generation: generation.number, sources: sources,
            options: options
        ) { count in
            copied.add(count, ordering: .relaxed)
            bar.advance(UInt64(count))
        }
        let (content, kind) = try await copier.run(onSource: onSource)
        try history.commit(content, of: info, generation: generation.number)
        let difference =
            "its replicas differ, and only the one on \(content.source.node) was copied; see `weed "
            + "volume merge \(info.id)`"
        if let problem = content.loss ?? (members.differ ? difference : nil) {
            outcomes.failed(info.id, CommandFailure("backed up in part: \(problem)"))
        } else {
            let bytes = UInt64(copied.load(ordering: .relaxed))
            outcomes.done(info.id, "\(kind), \(Quantity.size(bytes)) copied")
        }
    }

    /// Whether a generation has nothing left to lose; a volume with a TTL then goes without a trace.
    private func hasExpired(_ backup: VolumeBackup, in history: VolumeHistory) -> Bool {
        guard let content = backup.content else { return true }
        guard !backup.ttl.isEmpty else { return false }
        let image = try? VolumeImage(
            history.path(of: content.file), volume: backup.volume, length: content.length,
            scratch: BackupDirectory.scratch)
        return (try? image?.hasFiles()) == false
    }

    /// A volume that was backed up before is gone: unless it is known to be deleted, it is only out of reach.
    private func noteAbsence(_ history: VolumeHistory, isDeleted: Bool) throws {
        let id = history.volume
        guard let last = try history.newest() else {
            guard !isDeleted else { return outcomes.done(id, "deleted") }
            return outcomes.failed(
                id, CommandFailure("not backed up: it is on no connected server"))
        }
        guard isDeleted || hasExpired(last, in: history) else {
            let text =
                "not backed up: it is on no connected server, and its generations are kept; if it "
                + "is gone for good, remove \(history.folder) and \(directory.path)/\(last.name).*"
            return outcomes.failed(id, CommandFailure(text))
        }
        try history.commit(nil, of: last.info, generation: generation.number)
        outcomes.done(id, "deleted")
    }
}

extension VolumeBackup {
    /// The volume's settings.
    var info: VolumeInfo {
        VolumeInfo(
            id: volume, collection: collection,
            replication: (try? ReplicaPlacement(parsing: replication)) ?? .single,
            ttl: (try? TimeToLive(parsing: ttl)) ?? .none, diskType: diskType)
    }
}
