import Allocation
import Cluster
import ClusterClient
import Locks
package import Model

/// Asks the volume servers for the markers that show which buckets have lost their names.
///
/// The marker of a names volume is the bucket's descriptor, and that of a data volume tells it from
/// an ordinary one. The survey runs only for a report, and so costs an idle cluster nothing.
package struct MarkerSurvey: Sendable {
    /// How long a report waits; the next one asks for the remaining volumes.
    private static let patience = Duration.seconds(3)
    private static let concurrency = 16
    /// The time that a gateway gets to store the descriptor of a bucket that it is creating.
    private static let creationTime = Duration.seconds(1)

    private let core: MasterCore

    package init(_ core: MasterCore) { self.core = core }

    /// Brings ``BucketNotes/markers`` up to date, in a round that concurrent callers share.
    package func update() async {
        let round = core.shared.withLock { shared -> Task<Void, Never>? in
            guard let leader = shared.leader, shared.warmUpSecondsLeft == nil else { return nil }
            let topology = shared.topology
            let term = leader.term
            let known = leader.buckets.markers
            let round = leader.buckets.survey ?? Task { await run(topology, term, known) }
            shared.leader?.buckets.survey = round
            return round
        }
        let timer = Task {
            if (try? await Task.sleep(for: Self.patience)) != nil { round?.cancel() }
        }
        await round?.value
        timer.cancel()
    }

    private func run(
        _ topology: Topology, _ term: LeaderTerm,
        _ known: [VolumeID: (isThere: Bool, until: ContinuousClock.Instant)]
    ) async {
        let table = topology.catalog.buckets
        let data = topology.namelessBuckets.flatMap {
            table[$0].data.sorted().prefix(BucketRequests.markerProbes)
        }
        let names = Set(table.all.flatMap { table[$0].names })
        let wanted = names.union(data)
        var markers = known.filter { wanted.contains($0.key) }
        let now = ContinuousClock.now
        let due = (data + names).filter { (markers[$0]?.until ?? now) <= now }
        await Window.run(due, width: Self.concurrency, while: { !Task.isCancelled }) {
            id -> (VolumeID, Bool?) in
            let isThere = await hasMarker(id, topology)
            guard isThere == false, names.contains(id), known[id]?.isThere != false
            else { return (id, isThere) }
            try? await Task.sleep(for: Self.creationTime)
            let isThereNow = await hasMarker(id, topology)
            return (id, isThereNow)
        } deliver: { id, isThere in
            // A missing descriptor is asked for each time, so that its remedy shows at once.
            let seconds = isThere == true ? 3600 : names.contains(id) ? 0 : 60
            if let isThere { markers[id] = (isThere, now + .seconds(seconds)) }
        }
        core.shared.withLock { [markers] shared in
            guard shared.leader?.term == term else { return }
            shared.leader?.buckets.markers = markers
            shared.leader?.buckets.survey = nil
        }
    }

    /// Returns `nil` if no member answers; a damaged marker counts, because damage has its own report.
    private func hasMarker(_ id: VolumeID, _ topology: Topology) async -> Bool? {
        guard let set = ReplicaSet(id, in: topology), set.isLive else { return nil }
        var answer: Bool?
        for member in set.members where !member.server.isSilent {
            let marker = await topology.marker(
                in: VolumeName(collection: set.row.collection, id: id), on: member.server.key)
            guard !Task.isCancelled else { return nil }
            switch marker {
            case .there?, .unreadable?: return true
            case .missing?: answer = false
            case .unreachable?, nil: break
            }
        }
        return answer
    }
}

extension Topology {
    /// Asks a server for the marker in its replica of a volume; returns `nil` if it is not connected.
    func marker(in volume: VolumeName, on server: ServerKey) async -> FoundFile? {
        await servers[server]?.peer.stat(BucketName.markerKey, in: volume).file
    }

    /// The collections of connected volumes that have a bucket's name, but no names volume.
    package var namelessBuckets: Set<BucketName> {
        Set(layouts.compactMap { CollectionKind($0.key.collection).bucketOfData })
            .filter { catalog.buckets[$0].names.isEmpty }
    }
}
