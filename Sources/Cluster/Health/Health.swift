package import Allocation
package import Model

/// The difference between the catalog and what servers report; what is unknown is not healthy.
///
/// It goes through every volume, so make it from copies and outside any lock.
package struct Health: Sendable {
    /// Volumes that are kept as examples of each kind of issue.
    package static let exampleLimit = 256

    /// The volumes that have one kind of issue.
    package struct Finding: Sendable {
        package fileprivate(set) var count = 0
        /// The first of them, by id.
        package fileprivate(set) var examples: [VolumeHealth] = []
        /// The earliest time since which one of them has lacked a member.
        package fileprivate(set) var degradedSince: Duration?
    }

    package private(set) var findings: [VolumeIssue.Kind: Finding] = [:]
    /// Volumes that clients may use, lost ones included.
    package private(set) var volumeCount = 0
    /// How many volumes each cause keeps in compatibility mode.
    package private(set) var compatibility: [CompatibilityCause: Int] = [:]
    /// Connected servers that send no heartbeats.
    package let silentServers: [ServerFacts]
    /// By address.
    package private(set) var absentServers: [AbsentServer] = []
    /// Servers that the last leader knew may still be on their way.
    package let isWarmingUp: Bool

    /// `visit` sees every volume that has an issue, and may see others.
    package init(
        _ map: some ClusterMap, _ scheduler: Scheduler, _ conditions: Conditions,
        visit: (VolumeHealth) -> Void = { _ in }
    ) {
        isWarmingUp = conditions.isWarmingUp
        silentServers = map.connectedServers.filter(\.isSilent)
        var missing: [PlaceID: Int] = [:]
        for id in map.volumeIDs {
            guard !map.isKnownHealthy(id) else {
                volumeCount += 1
                continue
            }
            guard let set = ReplicaSet(id, in: map) else { continue }
            let volume = VolumeHealth(set, map, scheduler, conditions)
            count(volume)
            for member in set.awaited where set.isLive {
                missing[member.directory, default: 0] += 1
            }
            visit(volume)
        }
        absentServers = AbsentServer.all(map, members: missing)
    }

    package var isHealthy: Bool {
        !isWarmingUp && silentServers.isEmpty && !findings.keys.contains { $0.severity.isFault }
    }

    /// How many volumes have one of these issues, which must exclude each other.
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
        if let since = volume.note?.degradedSince {
            degradedSince = min(degradedSince ?? since, since)
        }
    }
}

/// The directories that the catalog knows at one address, and that no connected server has.
///
/// It is no fault by itself: the volumes that miss it are.
package struct AbsentServer: Sendable {
    package let url: String
    /// By path.
    package let directories: [DirectoryRow]
    /// Replicas in them that their volumes miss.
    package let members: Int
    /// A server is connected at the address, without these directories: a disk failed or was replaced.
    package let isRunning: Bool

    /// Unix seconds; 0 until a leader has recorded it.
    package var lastSeen: UInt64 { directories.map(\.lastSeen).max() ?? 0 }

    fileprivate static func all(_ map: some ClusterMap, members: [PlaceID: Int]) -> [AbsentServer] {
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
    /// The volumes that the catalog or a connected server has, ascending.
    package var volumeIDs: [VolumeID] {
        let (ids, others) = (catalog.volumeIDs, uncataloguedVolumes)
        return others.isEmpty ? ids : (ids + others).sorted()
    }

    /// Directories of the catalog that no connected server has, by address and path.
    var disconnectedDirectories: [DirectoryRow] {
        catalog.directories.values.filter { server(holding: $0.id) == nil }
            .sorted { ($0.url, $0.path, $0.id) < ($1.url, $1.path, $1.id) }
    }
}
