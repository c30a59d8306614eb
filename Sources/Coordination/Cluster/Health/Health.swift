package import Allocation
package import Model
package import ReplicaControl

/// The cluster's health report: the differences between the catalog and the servers' heartbeats.
///
/// An unknown state counts as unhealthy. Building the report visits every volume, so build it from
/// a snapshot, outside any lock.
package struct Health: Sendable {
    /// The maximum number of example volumes kept for each kind of issue.
    package static let exampleLimit = 256

    /// The volumes that have one kind of issue.
    package struct Finding: Sendable {
        package fileprivate(set) var count = 0
        /// The affected volumes with the lowest ids.
        package fileprivate(set) var examples: [VolumeHealth] = []
        /// The earliest time at which an affected volume lost a member or a shard.
        package fileprivate(set) var degradedSince: Duration?
    }

    package private(set) var findings: [VolumeIssue.Kind: Finding] = [:]
    /// The number of volumes, including lost ones but not those being created or deleted.
    package private(set) var volumeCount = 0
    /// The number of volumes in compatibility mode, by cause.
    package private(set) var compatibility: [CompatibilityCause: Int] = [:]
    /// Connected servers that send no heartbeats.
    package let silentServers: [ConnectedServer]
    /// The servers with disconnected directories, sorted by address.
    ///
    /// A running server is listed only while a volume misses one of those directories.
    package private(set) var absentServers: [AbsentServer] = []
    /// The volumes in SeaweedFS's shards whose holders are all gone, and where the shards were.
    package private(set) var absentUnconvertedVolumes: [VolumeID: [DirectoryRow]] = [:]
    /// Whether the new leader is still waiting for known servers to reconnect.
    package let isWarmingUp: Bool

    /// Builds the report.
    ///
    /// `visit` is called for every volume that has an issue, and possibly for some healthy volumes.
    package init(
        _ map: some ClusterMap, _ scheduler: Scheduler, _ conditions: Conditions,
        visit: (VolumeHealth) -> Void = { _ in }
    ) {
        isWarmingUp = conditions.isWarmingUp
        silentServers = map.connectedServers.filter(\.isSilent)
        var missing: [DirectoryID: Int] = [:]
        for id in map.volumeIDs {
            guard !map.isKnownHealthy(id) else {
                volumeCount += 1
                continue
            }
            guard let set = ReplicaSet(includingShards: id, in: map),
                !set.hasOnlyShards || !set.shards.isEmpty
            else { continue }
            let volume = VolumeHealth(set, map, scheduler, conditions)
            count(volume)
            for member in set.awaited where set.isLive {
                missing[member.directory, default: 0] += 1
            }
            visit(volume)
        }
        absentUnconvertedVolumes = map.absentUnconvertedVolumes
        for row in absentUnconvertedVolumes.values.joined() { missing[row.id, default: 0] += 1 }
        absentServers = AbsentServer.all(map, members: missing)
            .filter { !$0.isRunning || $0.members > 0 }
    }

    /// Builds the report of a single volume.
    package init(_ volume: VolumeHealth, _ conditions: Conditions) {
        isWarmingUp = conditions.isWarmingUp
        silentServers = volume.set.members.map(\.server).filter(\.isSilent)
        count(volume)
    }

    package var isHealthy: Bool {
        !isWarmingUp && silentServers.isEmpty && absentUnconvertedVolumes.isEmpty
            && !findings.keys.contains { $0.severity.isFault }
    }

    /// Returns the sum of the volume counts of these kinds of issue.
    ///
    /// Pass only kinds that cannot occur together, or a volume is counted twice.
    package func count(_ kinds: VolumeIssue.Kind...) -> Int {
        kinds.reduce(0) { $0 + (findings[$1]?.count ?? 0) }
    }

    private mutating func count(_ volume: VolumeHealth) {
        if volume.set.isLive { volumeCount += 1 }
        for (index, issue) in volume.issues.enumerated()
        where !volume.issues[..<index].contains(where: { $0.kind == issue.kind }) {
            findings[issue.kind, default: Finding()].add(volume)
        }
        if volume.has(.compatibility), let cause = volume.compatibilityCause {
            compatibility[cause, default: 0] += 1
        }
    }
}

extension Health.Finding {
    fileprivate mutating func add(_ volume: VolumeHealth) {
        count += 1
        if examples.count < Health.exampleLimit { examples.append(volume) }
        if let since = volume.state?.degradedSince ?? volume.state?.shardsMissingSince {
            degradedSince = min(degradedSince ?? since, since)
        }
    }
}

/// A server with data directories that are in the catalog, but that no connected server reports.
///
/// This alone does not make the cluster unhealthy. The affected volumes are reported separately.
package struct AbsentServer: Sendable {
    package let url: String
    /// The disconnected directories, sorted by path.
    package let directories: [DirectoryRow]
    /// The number of replicas in these directories that their volumes still need.
    package let members: Int
    /// Whether a server is connected at this address, which means a disk failed or was replaced.
    package let isRunning: Bool

    /// When the directories were last seen, in Unix seconds; 0 until a leader records it.
    package var lastSeen: UInt64 { directories.map(\.lastSeen).max() ?? 0 }

    fileprivate static func all(_ map: some ClusterMap, members: [DirectoryID: Int])
        -> [AbsentServer]
    {
        let running = Set(map.connectedServers.map(\.url))
        return Dictionary(grouping: map.disconnectedDirectories, by: \.url)
            .sorted { $0.key < $1.key }.map { url, rows in
                AbsentServer(
                    url: url, directories: rows,
                    members: rows.reduce(0) { $0 + (members[$1.id] ?? 0) },
                    isRunning: running.contains(url))
            }
    }
}

extension ClusterMap {
    /// The directories in the catalog that no connected server has, sorted by address and path.
    var disconnectedDirectories: [DirectoryRow] {
        catalog.directories.values.filter { server(holding: $0.id) == nil }
            .sorted { ($0.url, $0.path, $0.id) < ($1.url, $1.path, $1.id) }
    }
}
