import Allocation
import Model
import ReplicaControl

/// The epochs that a volume's replicas had stored under masters whose catalog is lost.
///
/// They are the evidence that a power cut leaves too, so such replicas can be merged without an
/// operator. An activation overwrites them, which is why the leader notes them before the first one.
struct LostEpochs: Sendable {
    /// What the epochs say about some replicas.
    struct Order {
        /// The replicas with an older epoch than an intact one, which have nothing to add.
        let outdated: [DirectoryID]
        /// Whether all members of the newest epoch are there, so that none has gone on to a later one.
        let isComplete: Bool
    }

    private struct Entry {
        /// The epoch plus the lost catalog's id.
        let stored: UInt64
        let peers: PeerSummary
    }

    /// Every member that this leader has seen in compatibility mode; `nil` if it had no such epoch.
    private var entries: [DirectoryID: Entry?] = [:]

    var isEmpty: Bool { entries.isEmpty }

    /// Notes the members of a volume in compatibility mode, before a reconfiguration directs them.
    mutating func observe(_ set: ReplicaSet) {
        for member in set.members {
            guard let status = member.status, status.hasUsedEpochs, status.storedEpoch != 0 else {
                entries[member.directory] = .some(nil)
                continue
            }
            if status.peers.count > 0,
                ReplicaEvidence.storedEpoch(status, authority: set.authority) == nil
            {
                entries[member.directory] = Entry(stored: status.storedEpoch, peers: status.peers)
            } else if entries[member.directory] == nil {
                // The replica has been in compatibility mode, where an epoch says nothing about its files.
                entries[member.directory] = .some(nil)
            }
        }
        // A migration from SeaweedFS would otherwise keep entries for every volume.
        if entries.values.allSatisfy({ $0 == nil }) { entries = [:] }
    }

    /// Returns `nil` unless all replicas have epochs of one lost catalog, with no unproven step between them.
    func order(of replicas: [ObservedReplica]) -> Order? {
        let known = replicas.compactMap { entries[$0.directory] ?? nil }
        guard known.count == replicas.count, let first = known.first else { return nil }
        // Within one catalog its id cancels out, and another catalog's gives a huge difference.
        let epochs = known.map { Int64(bitPattern: $0.stored &- first.stored) }
        let intact = replicas.indices.filter { replicas[$0].status?.isIncomplete == false }
        guard epochs.allSatisfy({ $0.magnitude < epochLimit }),
            let newest = intact.max(by: { epochs[$0] < epochs[$1] }),
            epochs.allSatisfy({ epochs[newest] - $0 < Int64(VolumeRow.unprovenEpochGap) })
        else { return nil }
        let outdated = replicas.indices.filter { epochs[$0] < epochs[newest] }
        let peers = known[newest].peers
        // A member may have missed the activation of the newest epoch, and is then known by its address.
        let others = replicas.indices.filter { $0 != newest }.map { replicas[$0].server.url }
        return Order(
            outdated: outdated.map { replicas[$0].directory },
            isComplete: replicas.count - outdated.count > peers.count
                || peers == PeerSummary(others))
    }

    /// Returns the members that a merge must leave out, or `nil` if they need an operator.
    func outdated(among members: [ObservedReplica], wanted: Int) -> Set<DirectoryID>? {
        guard let order = order(of: members) else { return nil }
        // With further members, the outdated ones may have taken changes without the others since.
        let hadOthers = members.count > wanted || entries.count > members.count
        return order.outdated.isEmpty || (order.isComplete && !hadOthers)
            ? Set(order.outdated) : nil
    }
}
