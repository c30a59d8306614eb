import Model
import Locks

/// Keeps running totals over the volumes of each directory.
final class DirectoryUsage: Sendable {
    struct Totals: Equatable {
        /// The number of volumes, in any state.
        var taken = 0
        /// The number of thin replicas and names volumes, which take no slot.
        var withoutSlot = 0
        /// The number of slots that shards take.
        var shardSlots = 0
        /// The number of failed and unmounted volumes.
        var unusable = 0
        /// The number of volumes that can still grow.
        var growing = 0
        var growingByCollection: [String: Int] = [:]
        /// The bytes that the growing volumes need to become full.
        var claimed: UInt64 = 0
        /// The space needed to compact the largest volume.
        var largestCompaction: UInt64 = 0
        /// The space needed to decode the largest thin replica.
        var largestDecoding: UInt64 = 0
        /// The largest total size of the shards of one encoding.
        var largestShardSet: UInt64 = 0
        var deletes = SpaceNeeds.Deletes()
        var compacting: Set<VolumeID> = []
    }

    /// What one volume contributes to the totals.
    private struct Share: Equatable {
        let directory: Int
        let collection: String
        var isUnusable = false
        var isThin = false
        let kind: CollectionKind
        var claimed: UInt64 = 0
        var needs = SpaceNeeds()
        var isCompacting = false

        init(_ slot: VolumeStore.Slot, fullSize: UInt64) {
            directory = slot.directory
            collection = slot.name.collection
            kind = CollectionKind(collection)
            var size = fullSize
            switch slot {
            case .open(let volume):
                isThin = volume.base != nil
                if !volume.isReadOnly, !isThin {
                    size = volume.state.withLock { $0.end }
                }
                needs = SpaceNeeds(of: volume)
                isCompacting = volume.state.withLock { $0.isCompacting }
            case .opening: size = 0
            case .failed, .unmounted: isUnusable = true
            case .deleting: break
            }
            claimed = kind.hasSizeLimit ? min(fullSize - min(size, fullSize), 1 << 44) : 0
        }
    }

    private struct State {
        var fullSize: UInt64
        var totals: [Totals]
        var compactedBytes, decodedBytes: [SortedList<UInt64>]
        var shares: [VolumeID: Share] = [:]

        mutating func set(_ id: VolumeID, to share: Share?) {
            let old = exchange(&shares[id], with: share)
            guard old != share else { return }
            if let old { count(old, of: id, isAdded: false) }
            if let share { count(share, of: id, isAdded: true) }
        }

        private mutating func count(_ share: Share, of id: VolumeID, isAdded: Bool) {
            let number = share.directory
            let step = isAdded ? 1 : -1
            totals[number].taken += step
            if share.isThin || !share.kind.takesSlot { totals[number].withoutSlot += step }
            if share.isUnusable { totals[number].unusable += step }
            if share.claimed > 0 {
                totals[number].growing += step
                let count = (totals[number].growingByCollection[share.collection] ?? 0) + step
                totals[number].growingByCollection[share.collection] = count > 0 ? count : nil
            }
            if isAdded {
                totals[number].claimed += share.claimed
                totals[number].deletes += share.needs.deletes
                compactedBytes[number].insert(share.needs.compaction)
                if share.isThin { decodedBytes[number].insert(share.needs.decoding) }
                if share.isCompacting { totals[number].compacting.insert(id) }
            } else {
                totals[number].claimed -= share.claimed
                totals[number].deletes -= share.needs.deletes
                compactedBytes[number].remove(share.needs.compaction)
                if share.isThin { decodedBytes[number].remove(share.needs.decoding) }
                totals[number].compacting.remove(id)
            }
            totals[number].largestCompaction = compactedBytes[number].elements.last ?? 0
            totals[number].largestDecoding = decodedBytes[number].elements.last ?? 0
        }
    }

    private let table: VolumeStore.Table
    private let feed: ChangeFeed
    private let state: Mutex<State>

    init(_ table: VolumeStore.Table, _ configuration: StoreConfiguration) {
        self.table = table
        feed = table.makeFeed()
        state = Mutex(
            State(
                fullSize: max(1, configuration.volumeSizeLimit),
                totals: configuration.directories.map { _ in Totals() },
                compactedBytes: configuration.directories.map { _ in SortedList() },
                decodedBytes: configuration.directories.map { _ in SortedList() }))
    }

    func setShards(slots: Int, largestSet: UInt64, inDirectory number: Int) {
        state.withLock {
            $0.totals[number].shardSlots = slots
            $0.totals[number].largestShardSet = largestSet
        }
    }

    /// Returns the current totals by directory, without accessing a disk.
    ///
    /// `fullSize` is the size of a full volume; `nil` keeps the size of the previous call.
    func totals(fullSize: UInt64? = nil) -> [Totals] {
        state.withLock { state in
            var ids = feed.take()
            let full = fullSize ?? state.fullSize
            if exchange(&state.fullSize, with: full) != full { ids.formUnion(state.shares.keys) }
            for id in ids { state.set(id, to: table.slot(id).map { Share($0, fullSize: full) }) }
            return state.totals
        }
    }
}
