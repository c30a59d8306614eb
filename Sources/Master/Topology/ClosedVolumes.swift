import Cluster
import Model

/// The healthy volumes of a layout that get no new files, because their ``Intake`` has closed them.
///
/// If the leader cannot create a volume, it *reopens* some of these, so that uploads go on.
struct ClosedVolumes {
    /// The place of a closed volume in the order of reopening; the lowest is reopened first.
    struct Rank: Comparable {
        let closure: Intake.Closure
        private let order: UInt64

        /// Ranks a volume by its reason first, and then the smallest first.
        ///
        /// Among aged volumes, the one with the latest write comes first instead. New files delay
        /// its expiry or its rule's next step the least, and the other volumes keep aging.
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

    /// Whether a reopened volume has room on its disks.
    ///
    /// The layout then lacks a slot or a server for a new volume, and not disk space.
    var hasReopenedWithRoom: Bool { reopened.contains { ranks[$0]?.closure != .lowOnSpace } }

    /// Records a volume's rank, which is `nil` if it is open, or cannot take files at all.
    mutating func set(_ id: VolumeID, to rank: Rank?) {
        guard rank != nil || !ranks.isEmpty else { return }
        ranks[id] = rank
        if rank == nil { reopened.remove(id) }
    }

    /// Reopens up to `count` of the volumes for which `fits` is true, and returns them.
    ///
    /// Only volumes with the least compelling reason are reopened. If that reason is their age, one
    /// is enough, so that the others keep aging.
    mutating func reopen(count: Int, where fits: (VolumeID) -> Bool) -> [VolumeID] {
        var candidates: [(rank: Rank, id: VolumeID)] = []
        for id in ranks.keys where fits(id) {
            if let rank = ranks[id] { candidates.append((rank, id)) }
        }
        candidates.sort { $0.rank < $1.rank }
        guard let reason = candidates.first?.rank.closure else { return [] }
        let limit = reason == .aged ? min(count, 1) : count
        let ids = candidates.prefix(limit).filter { $0.rank.closure == reason }.map(\.id)
        reopened.formUnion(ids)
        return ids
    }

    /// Closes the reopened volumes again, and returns them.
    ///
    /// An aged volume stays open until the layout has another volume with room (`hasSuccessor`). The
    /// others are always closed, so that the next assign can reopen those that are the smallest then.
    mutating func endReopening(hasSuccessor: Bool) -> [VolumeID] {
        let ids = reopened.filter { hasSuccessor || ranks[$0]?.closure != .aged }
        reopened.subtract(ids)
        return ids.sorted()
    }
}
