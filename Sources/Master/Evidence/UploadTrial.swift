import Allocation
import Cluster
import Model
import Platform
import ReplicaControl

/// Finds out which uploads would get a volume now, by taking an assign's steps on a copy of the state.
///
/// The trial has no rules of its own: it asks the real placement and the real fallbacks. So it also
/// answers for an idle cluster, and cannot disagree with the next assign.
package struct UploadTrial {
    /// The most collections with one setting that are tried; the others share the last result.
    private static let trialLimit = 32
    /// For how many seconds a failure to create a volume counts in a cluster that has others.
    private static let creationMemory = 30

    /// Why an upload gets no volume.
    package enum Obstacle: Hashable {
        /// Too few servers have a working disk with room, or a free slot.
        case noRoom(diskType: String)
        /// The servers that are connected could not hold the replicas, however much room they had.
        case tooFewServers(String)
        /// A server was chosen, but has not created the volume.
        case creationFails(error: String, advertised: String, callsFrom: String)
        /// The replicas would fit, if it were not for a server that is out of contact, or a failed disk.
        case outage(String)
        case overQuota
    }

    /// The uploads to one collection that get no volume.
    package struct Failure {
        package let collection: String
        package let obstacle: Obstacle
        /// Whether a client has recently been refused.
        package let wasMet: Bool
    }

    private var state: MasterShared
    /// The number of trials for each setting, and the last one's result.
    private var results: [LayoutKey: (trials: Int, obstacle: Obstacle?)] = [:]
    /// The collections that get a volume; that of a bucket's data stands for the bucket.
    package private(set) var served: [String] = []
    package private(set) var failures: [Failure] = []

    package init(_ view: LeaderView, at now: ContinuousClock.Instant) {
        let topology = view.topology
        state = MasterShared(topology: topology, picks: SeededGenerator(seed: 1))
        let refused = view.evidence.refusedRequests(at: now).filter { Self.counts($0, topology) }
        var seen = Set<LayoutKey>()
        for (index, request) in (refused + Self.usualRequests(topology)).enumerated()
        where seen.insert(topology.layout(for: request)).inserted {
            guard let obstacle = obstacle(to: request) else {
                served.append(request.collection)
                continue
            }
            failures.append(
                Failure(
                    collection: request.collection, obstacle: obstacle,
                    wasMet: index < refused.count))
        }
    }

    /// Returns whether a refusal concerns the operator, unlike a setting that only a client has chosen.
    private static func counts(_ request: RequestedLayout, _ topology: Topology) -> Bool {
        if request.isForBucket {
            return topology.catalog.buckets.owner(of: request.collection) != nil
        }
        let key = topology.layout(for: request)
        return request.usesDefaultPlacement
            || topology.layouts.contains { $0.key == key && $0.volumeCount > 0 }
    }

    /// Returns a request for each bucket and collection, as its clients are likely to make it.
    private static func usualRequests(_ topology: Topology) -> [RequestedLayout] {
        var requests = topology.catalog.buckets.all.map { RequestedLayout(bucket: $0) }
        let layouts = topology.shownLayouts.filter { CollectionKind($0.key.collection) == .files }
        let groups = Dictionary(grouping: layouts, by: \.key.collection)
        for (name, layouts) in groups.sorted(by: { $0.key < $1.key }) {
            let plain = try? RequestedLayout(
                collection: name, replication: "", ttl: "", diskType: "")
            let usual = plain.map { topology.layout(for: $0) }
            let hasRule = topology.catalog.rules.rule(for: name) != nil
            if let plain, hasRule || layouts.contains(where: { $0.key == usual }) {
                requests.append(plain)
            } else if let largest = layouts.max(by: { $0.volumeCount < $1.volumeCount }) {
                requests.append(RequestedLayout(largest.key))
            }
        }
        guard requests.isEmpty else { return requests }
        // In a cluster without hdd, all clients name their disk type.
        let diskType = topology.usualDiskType ?? topology.connectedServers.first?.diskTypes.first
        let first = try? RequestedLayout(
            collection: "", replication: "", ttl: "", diskType: diskType ?? "")
        return [first ?? RequestedLayout()]
    }

    /// Returns the last failure of one of these servers to create a volume, unless it is old.
    private func failedCreation(on servers: [ServerNode]) -> Obstacle? {
        for server in servers {
            guard let failure = server.creationFailure,
                state.topology.volumes.isEmpty || failure.age < Self.creationMemory
            else { continue }
            return .creationFails(
                error: failure.error, advertised: server.url, callsFrom: server.link.host)
        }
        return nil
    }

    private mutating func obstacle(to request: RequestedLayout) -> Obstacle? {
        let rules = state.topology.catalog.rules
        if state.topology.collections.withState(of: request.collection, rules, { $0.isOverQuota }) {
            return .overQuota
        }
        let key = state.topology.uploadLayout(for: request)
        guard !hasWritableVolume(key) else { return nil }
        let setting = LayoutKey(replication: key.replication, diskType: key.diskType)
        let trials = results[setting]?.trials ?? 0
        guard trials < Self.trialLimit else { return results[setting]?.obstacle }
        let obstacle = attempt(AssignRequest(layout: request))
        results[setting] = (trials + 1, obstacle)
        return obstacle
    }

    private mutating func hasWritableVolume(_ key: LayoutKey) -> Bool {
        guard let index = state.topology.layouts.find(key) else { return false }
        return !state.topology.layouts[index].slots.isEmpty
    }

    /// Follows ``MasterCore/assign(_:)``, but only chooses the servers of a new volume.
    private mutating func attempt(_ first: AssignRequest) -> Obstacle? {
        var request = first
        var fallbacks = AssignFallbacks()
        while true {
            let key = state.topology.uploadLayout(for: request.layout)
            guard !hasWritableVolume(key) else { return nil }
            let plan = state.growthPlan(for: key, request)
            let placer = VolumePlacer(topology: state.topology, plan: plan)
            if let volume = placer.choose(1, random: &state.picks).volumes.first {
                return failedCreation(on: volume.servers.compactMap { state.topology.servers[$0] })
            }
            guard fallbacks.takeNext(for: &request, after: key, in: &state.topology) else { break }
        }
        let topology = state.topology
        let key = topology.layout(for: first.layout)
        if let lack = topology.lackOfServers(for: key.replication, diskType: key.diskType) {
            return .tooFewServers(lack)
        }
        let candidates = Candidates(topology, key)
        if let reason = candidates.reason(.contact) ?? candidates.reason(.disk),
            !key.replication.fits(on: candidates.able()),
            key.replication.fits(on: candidates.able(despite: [.contact, .disk]))
        {
            return .outage(reason)
        }
        let failing = candidates.servers.filter {
            $0.hindrance == .failure || topology.volumes.isEmpty
        }
        return failedCreation(on: failing.map(\.node)) ?? .noRoom(diskType: key.diskType)
    }
}
