import Cluster
import Model

/// The volumes of a layout that could take files, although their ``Intake`` has closed them.
///
/// If no volume can be created, some are *reopened*, so that uploads go on.
struct ClosedVolumes {
    /// Why a volume is closed, and the order in which volumes of that kind are reopened.
    struct Rank: Comparable {
        let closure: Intake.Closure
        private let order: UInt64

        /// An aged volume that got the latest file comes first, so that all others keep aging.
        init(_ closure: Intake.Closure, size: UInt64, lastWrite: Int64) {
            self.closure = closure
            order = closure == .aged ? .max - UInt64(clamping: lastWrite) : size
        }

        static func < (one: Rank, other: Rank) -> Bool {
            (one.closure, one.order) < (other.closure, other.order)
        }
    }

    private var ranks = VolumeTable<Rank>()
    private(set) var reopened: Set<VolumeID> = []

    /// Whether a volume is reopened for lack of a slot or a server, and not of space.
    var hasReopenedWithRoom: Bool { reopened.contains { ranks[$0]?.closure != .lowOnSpace } }

    /// Records whether a volume is closed; `nil` if it is open, or cannot take files at all.
    mutating func set(_ id: VolumeID, to rank: Rank?) {
        guard rank != nil || !ranks.isEmpty else { return }
        ranks[id] = rank
        if rank == nil { reopened.remove(id) }
    }

    /// Reopens up to `count` of the volumes that `fit`, but only one that is aged, and returns them.
    mutating func reopen(count: Int, where fit: (VolumeID) -> Bool) -> [VolumeID] {
        let ranked = ranks.keys.filter(fit).compactMap { id in ranks[id].map { (rank: $0, id: id) }
        }
        guard let best = ranked.min(by: { $0.rank < $1.rank }) else { return [] }
        let alike =
            best.rank.closure == .aged
            ? [best] : ranked.filter { $0.rank.closure == best.rank.closure }
        let ids = alike.sorted { $0.rank < $1.rank }.prefix(count).map(\.id)
        reopened.formUnion(ids)
        return ids
    }

    /// Closes the reopened volumes again, and returns them.
    ///
    /// Without a `successor`, an aged one stays open. The others make way for smaller ones.
    mutating func endReopening(hasSuccessor successor: Bool) -> [VolumeID] {
        let ids = reopened.filter { successor || ranks[$0]?.closure != .aged }
        reopened.subtract(ids)
        return ids.sorted()
    }
}
