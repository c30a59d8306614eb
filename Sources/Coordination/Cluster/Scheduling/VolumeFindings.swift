package import Model

/// What the latest check of each volume has found, as far as it matters beyond that volume.
package struct VolumeFindings: Sendable {
    /// The findings about one volume.
    struct Entry {
        var awaitsShardRepair = false
        var hasUnreadableBase = false
        var isEncodePostponed = false
        var vacuumHold: RewriteHold?
        var finalThrough: UInt64?
    }

    /// The volumes whose shards await a repair.
    ///
    /// Encodes by age and balancing wait for them, or they would fill a replaced disk that is the only
    /// right place for those shards.
    package private(set) var shardRepairs: Set<VolumeID> = []
    /// The volumes whose members cannot read their shards or objects, although their digests count those files.
    private(set) var unreadableBases: Set<VolumeID> = []
    /// The full volumes without a rule whose encode waits for ``shardRepairs``.
    package private(set) var postponedEncodes: Set<VolumeID> = []
    /// The volumes with garbage whose automatic vacuum waits for a late replica or a lagging standby.
    package private(set) var heldVacuums: [VolumeID: RewriteHold] = [:]
    /// The volumes whose recent deletes a lack of room has made final, with the Unix second of the last.
    package private(set) var shortenedUndo: [VolumeID: UInt64] = [:]

    mutating func remove(_ id: VolumeID) {
        shortenedUndo[id] = nil
        heldVacuums[id] = nil
        shardRepairs.remove(id)
        unreadableBases.remove(id)
        postponedEncodes.remove(id)
    }

    mutating func add(_ entry: Entry, for id: VolumeID) {
        if entry.awaitsShardRepair { shardRepairs.insert(id) }
        if entry.hasUnreadableBase { unreadableBases.insert(id) }
        if entry.isEncodePostponed { postponedEncodes.insert(id) }
        if let second = entry.finalThrough { shortenedUndo[id] = second }
        if let hold = entry.vacuumHold { heldVacuums[id] = hold }
    }
}
