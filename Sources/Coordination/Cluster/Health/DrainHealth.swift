package import Allocation
package import Model
import ReplicaControl

/// The progress of draining a server or directory, and anything that blocks its removal.
package struct DrainHealth: Sendable {
    /// The server's `host:port` and persistent id.
    package let url, serverID: String
    /// The drained directory, or `nil` if the whole server is drained.
    package let directory: DirectoryRow?
    /// The server, or `nil` while the drained server or directory is disconnected.
    package let server: ConnectedServer?
    /// The keys under which the masters store this drain; see ``DrainKey``.
    package let keys: [DirectoryID]
    /// The volumes that remain to be moved, with their sizes, in id order.
    package private(set) var volumes: [(id: VolumeID, bytes: UInt64)] = []
    /// The remaining volumes that cannot be moved now, each with the reason.
    package private(set) var stuck: [VolumeID: String] = [:]
    /// Reasons that removal is unsafe, apart from the remaining volumes.
    ///
    /// The master appends reasons of its own, for example that the server has erasure-coded shards.
    package var problems: [String] = []
    /// Whether it is too early to tell that removal is safe.
    ///
    /// This is the case while a replica on the drained disks is being copied or awaits a
    /// comparison, and while a new leader waits for volume servers to reconnect.
    package private(set) var isBusy = false

    /// What the operator should know even if removal is safe.
    package var remarks: [String] = []

    private let directories: [DirectoryID]
    /// Whether a drained directory is disconnected, so that no heartbeat tells which shards it has.
    private var hasUnknownContent = false

    package var bytes: UInt64 { volumes.reduce(0) { $0 &+ $1.bytes } }
    package var isSafeToRemove: Bool { volumes.isEmpty && problems.isEmpty && !isBusy }

    /// Returns the progress of every drain, sorted by address and path.
    package static func all(
        _ map: some ClusterMap, _ scheduler: Scheduler, _ conditions: Conditions
    ) -> [DrainHealth] {
        var drains = places(map)
        guard !drains.isEmpty else { return [] }
        var listed: [DirectoryID: [VolumeID]] = [:]
        for directory in drains.flatMap(\.directories) { listed[directory] = [] }
        // The catalog does not say where shards are, so each of these may lack some that are on a
        // drained disk which is disconnected.
        var encodedWithIssues: [VolumeID] = []
        var ratios: [String: Set<ShardRatio>] = [:]
        map.catalog.forEachRow { row in
            if let ratio = row.encodings.listed.last?.encoding.ratio {
                ratios[row.diskType, default: []].insert(ratio)
                if !map.isKnownHealthy(row.id) { encodedWithIssues.append(row.id) }
            }
            for replica in row.replicas { listed[replica.directory]?.append(row.id) }
        }
        for index in drains.indices {
            drains[index].hasUnknownContent = drains[index].directories.contains {
                map.server(holding: $0) == nil
            }
            if drains[index].directory == nil {
                drains[index].remarks = lostProtection(ratios, map)
            }
            let open =
                drains[index].server.map { map.volumes(on: $0.key) + map.shardVolumes(on: $0.key) }
                ?? []
            let ids = Set(
                drains[index].directories.flatMap { listed[$0] ?? [] } + open + encodedWithIssues)
            drains[index].isBusy =
                conditions.isWarmingUp
                || scheduler.running.values.contains(where: drains[index].isFilled)
            for id in ids.sorted() {
                guard let set = ReplicaSet(includingShards: id, in: map) else { continue }
                drains[index].assess(VolumeHealth(set, map, scheduler, conditions), conditions)
            }
        }
        return drains
    }

    /// Returns whether a job may put data here that neither the catalog nor heartbeats show yet.
    private func isFilled(by job: Job) -> Bool {
        (!isAvoided(by: job) && job.shards.contains { $0.server == server?.address })
            || job.claims.compactMap(\.directory).contains(where: directories.contains)
    }

    /// Returns whether a job uses only the server's other directories.
    ///
    /// No job chooses a server that has not confirmed the drains of its directories.
    private func isAvoided(by job: Job) -> Bool {
        directory != nil && keys.contains(where: job.knownDrains.contains)
    }

    /// Describes the ratios that survive fewer losses on the servers that are not drained.
    private static func lostProtection(_ ratios: [String: Set<ShardRatio>], _ map: some ClusterMap)
        -> [String]
    {
        ratios.flatMap { type, ratios -> [String] in
            let servers = map.connectedServers.filter { $0.diskTypes.contains(type) }
            let left = servers.count { !map.isDrained($0) }
            return ratios.compactMap { ratio in
                let before = Protection.limit(of: ratio, over: servers.count)
                let after = Protection.limit(of: ratio, over: left)
                guard after < before, after > 0 else { return nil }
                return
                    "on the remaining \(left) servers, \(ratio) volumes survive the loss of at most "
                    + "\(Quantity.count(after, "server")), where \(servers.count) allow \(before)"
            }
        }.sorted()
    }

    /// Returns the drained servers and directories without examining their volumes.
    package static func places(_ map: some ClusterMap) -> [DrainHealth] {
        let keys = Set(map.drains)
        guard !keys.isEmpty else { return [] }
        var away = Dictionary(grouping: map.disconnectedDirectories, by: \.url)
        var drains: [DrainHealth] = []
        func add(_ url: String, _ id: String, _ rows: [DirectoryRow], _ server: ConnectedServer?) {
            let serverKeys = rows.flatMap {
                DrainKey.server(id: $0.serverID, directories: [$0.name])
            }
            if serverKeys.contains(where: keys.contains) {
                // A server with new disks may run at the address of a drained one. The drain then
                // covers only the old, disconnected directories.
                let drained = server.flatMap { map.isDrained($0) ? $0 : nil }
                let covered = rows.map(\.id).filter {
                    drained != nil || map.server(holding: $0) == nil
                }
                drains.append(
                    DrainHealth(
                        url: url, serverID: id, directory: nil, server: drained, keys: serverKeys,
                        directories: covered))
            }
            for row in rows where keys.contains(DrainKey.directory(row.name)) {
                drains.append(
                    DrainHealth(
                        url: url, serverID: id, directory: row, server: map.server(holding: row.id),
                        keys: [DrainKey.directory(row.name)], directories: [row.id]))
            }
        }
        for server in map.connectedServers {
            let gone = away.removeValue(forKey: server.url) ?? []
            add(server.url, server.id, server.directories + gone, server)
        }
        for (url, rows) in away.sorted(by: { $0.key < $1.key }) {
            add(url, rows[0].serverID, rows, nil)
        }
        return drains.sorted {
            ($0.url, $0.directory?.path ?? "") < ($1.url, $1.directory?.path ?? "")
        }
    }

    private init(
        url: String, serverID: String, directory: DirectoryRow?, server: ConnectedServer?,
        keys: [DirectoryID], directories: [DirectoryID]
    ) {
        self.url = url
        self.serverID = serverID
        self.directory = directory
        self.server = server
        self.keys = keys
        self.directories = directories
    }

    /// Lists a volume that still has data to move, or else checks that it can do without this place.
    private mutating func assess(_ volume: VolumeHealth, _ conditions: Conditions) {
        let set = volume.set
        let here = set.replicas.filter { directories.contains($0.directory) }
        guard !volume.has(.expired) else { return }
        let elsewhere = set.shards.filter { !directories.contains($0.directory) }
        let rest = set.shardSets.map { ShardSet($0.encoding, among: elsewhere) }
        // A copy that cannot be deleted, as on a read-only disk, must not block the drain forever.
        let isUndeletable = volume.state?.errors[.cleanup] != nil
        let shards = set.shards.filter { shard in
            directories.contains(shard.directory)
                && !set.row.encodings.retired.contains(shard.encoding)
                && !(isUndeletable
                    && rest.contains { $0.encoding.id == shard.encoding && $0.isComplete })
        }
        let shardBytes = shards.reduce(0) { $0 &+ $1.status.size }
        if let replica = here.first(where: { hasToLeave($0, of: volume) }) {
            volumes.append((set.id, shardBytes &+ (replica.observed?.localSize ?? 0)))
            stuck[set.id] = obstacle(to: replica, of: volume, conditions)
            return
        }
        if !shards.isEmpty {
            volumes.append((set.id, shardBytes))
            stuck[set.id] = obstacle(to: shards, of: volume, conditions)
            return
        }
        checkShardsElsewhere(rest, of: set)
        checkReplicasElsewhere(of: volume, leaving: here)
    }

    private mutating func checkShardsElsewhere(_ rest: [ShardSet], of set: ReplicaSet) {
        let domain = set.row.encodings.domain
        if hasUnknownContent, !rest.allSatisfy(\.isComplete) {
            problems.append("volume \(set.id) lacks shards, which may be here")
        } else if directory == nil,
            rest.contains(where: { $0.isComplete && !$0.protection.survivesLoss(of: domain) })
        {
            problems.append(
                "the shards of volume \(set.id) on the other servers do not survive the loss of a \(domain.noun)"
            )
        }
    }

    /// Checks that the non-members `here` have nothing of their own, and that the members suffice.
    private mutating func checkReplicasElsewhere(
        of volume: VolumeHealth, leaving here: [ReplicaSet.Replica]
    ) {
        let set = volume.set
        for replica in here {
            guard
                let issue = volume.issues(in: replica.directory).first(where: { $0.kind != .stale })
            else { continue }
            if issue.kind == .uncompared, volume.state?.errors[.compare] == nil {
                isBusy = true
            } else {
                problems.append(problem(issue, of: volume))
            }
        }
        if here.contains(where: { $0.role == .joining }), volume.job.map(isAvoided) == false {
            isBusy = true
        }
        let wasHere = !here.isEmpty || directories.contains { set.row[$0] != nil }
        let isBlocked = volume.state?.obstacle.isEmpty == false
        if wasHere, volume.has(.misplaced), !isBlocked { isBusy = true }
        // Once the place is disconnected, a missing replica is a matter for repair, not for the drain.
        if wasHere, set.isLive, !set.isWhole, !volume.isHealthy, server != nil {
            problems.append(
                "volume \(set.id) has only \(set.members.count) of \(set.wanted) replicas elsewhere"
            )
        }
    }

    /// Returns whether the drain must wait for a replica to be moved, or verified and deleted.
    private func hasToLeave(_ replica: ReplicaSet.Replica, of volume: VolumeHealth) -> Bool {
        guard volume.set.isLive else { return false }
        guard replica.role != .member else { return true }
        guard replica.observed != nil else { return false }
        switch replica.role {
        case .joining, .excluded: return true
        case .redundant:
            // Only the deletion of this replica remains. If that fails, as on a read-only disk, it
            // must not block the drain forever.
            let errors = volume.state?.errors ?? [:]
            return errors[.drain] == nil && errors[.cleanup] == nil
        default: return false
        }
    }

    private func obstacle(
        to replica: ReplicaSet.Replica, of volume: VolumeHealth, _ conditions: Conditions
    ) -> String? {
        guard replica.observed != nil else { return replica.absenceText }
        if let holder = conditions.lockHolder { return "\(holder) holds the admin lock" }
        let errors = volume.state?.errors ?? [:]
        guard replica.role == .member else {
            return volume.set.isWhole
                ? errors[.cleanup] : "it is under-replicated: it must be repaired first"
        }
        guard volume.job == nil else { return nil }
        if let obstacle = volume.state?.obstacle, !obstacle.isEmpty { return obstacle }
        return volume.has(.notAdopted) ? "its id is too far above the cluster's largest" : nil
    }

    private func obstacle(
        to shards: [ObservedShard], of volume: VolumeHealth, _ conditions: Conditions
    ) -> String? {
        if let holder = conditions.lockHolder { return "\(holder) holds the admin lock" }
        guard volume.job == nil else { return nil }
        if let obstacle = volume.state?.obstacle, !obstacle.isEmpty { return obstacle }
        let used = volume.set.shardSets.map(\.encoding.id)
        guard shards.contains(where: { used.contains($0.encoding) }) else {
            return
                "no member uses its shards here, but they cannot be deleted yet: see weed cluster status"
        }
        let errors = volume.state?.errors ?? [:]
        return errors[.drain] ?? errors[.cleanup] ?? errors[.rebuild]
    }

    private func problem(_ issue: VolumeIssue, of volume: VolumeHealth) -> String {
        let id = volume.set.id
        switch issue.kind {
        case .uniqueFiles:
            return
                "\(issue.count) files or deletes of volume \(id) are only here: see weed volume merge "
                + "-node=\(url.shellWord) \(id)"
        case .orphan:
            return "volume \(id) was deleted, but a replica here has files: see weed cluster status"
        default:
            return "volume \(id) has an unlisted replica here that could not be compared: "
                + (volume.state?.errors[.compare] ?? "")
        }
    }
}

extension ReplicaSet.Replica {
    /// The reason that the replica is not open, or `nil` if it is open.
    package var absenceText: String? {
        guard observed == nil else { return nil }
        guard server != nil else { return "its directory is not connected" }
        switch absence {
        case .opening: return "it is still being opened"
        case .unmounted: return "it is unmounted"
        case .failed: return "it could not be opened"
        case .expired: return "its TTL has run out"
        case .removed: return "it was deleted or unmounted"
        case nil: return "its files are gone"
        }
    }
}
