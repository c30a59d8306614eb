import Model

/// Every reason for which the simulator lets a key differ from what its clients were told.
///
/// A check applies an excuse to one key, after it has found both the wrong content and the cause.
enum Excuse: String, CaseIterable {
    // These are the lost changes of `docs/design/lost-changes.md`.
    case mergeByClocks = "Merge by clocks"
    case damageBesideFailedWrite = "Damage beside a failed write"
    case unidentifiedDamage = "Unidentified damage"
    case faultAfterVerification = "Fault after verification"
    case unfinishedCopy = "Unfinished copy"
    case changeWithoutEpoch = "Change without an epoch"
    case misdatedVersion = "Misdated version"
    case compactedDelete = "Compacted delete"
    case lostRange = "Lost range beside a restored disk"
    case restoredCatalog = "Restored catalog"
    case staleTail = "Tail from a stale replica"
    case shardsDeletedMeanwhile = "Shards deleted meanwhile"

    /// Faults have left no current member; the ``Ledger`` still guards the copies on other disks.
    case noCurrentMember = "No current member"
    /// The members were adopted as they were found; the ``Ledger`` still guards the other copies.
    case adoption = "Adoption"
    /// A merge took a file that another cluster had written later.
    case foreignFile = "Foreign file"
    /// Damage to the last records looked like a torn write.
    case damagedTail = "Damaged tail"
    /// An index rebuild found the record of a change that had failed on that disk.
    case failedChange = "Failed change"
    /// No journal that a conversion could read had the delete.
    case lostJournal = "Lost journal"
    /// SeaweedFS's shards had too little parity left to restore the file.
    case damagedShards = "Damaged shards"
    /// A forced decode has given the file up, and the store still denied having it at the last check.
    case deniedObject = "Denied object"
    /// Only a removed member knew of a partial write, so the others are reported as diverged.
    case removedMember = "Removed member"

    /// The excuses that `docs/design/lost-changes.md` lists, in its order.
    static let documented = Array(allCases.prefix { $0 != .noCurrentMember })

    /// How many keys an excuse may cover for each seed that ``bound(among:)`` allows.
    static let keysPerSeed = 4

    /// The share of seeds that may need the excuse, which is about twice the usual one.
    private var share: Double {
        switch self {
        case .noCurrentMember: 0.35
        case .damagedShards: 0.2
        case .adoption, .compactedDelete, .lostJournal: 0.1
        case .foreignFile, .mergeByClocks: 0.04
        case .damageBesideFailedWrite, .faultAfterVerification, .unfinishedCopy: 0.025
        case .changeWithoutEpoch, .misdatedVersion, .unidentifiedDamage: 0.01
        case .damagedTail, .deniedObject, .failedChange, .lostRange, .removedMember,
            .restoredCatalog,
            .shardsDeletedMeanwhile:
            0.003
        // No simulated tool tails a volume.
        case .staleTail: 0
        }
    }

    /// Returns how many of these seeds may need the excuse, with a margin for chance.
    func bound(among seeds: Int) -> Int {
        let mean = share * Double(seeds)
        return share == 0 ? 0 : Int(mean + 3 * mean.squareRoot()) + 3
    }
}

extension World {
    /// Counts an excuse against its bound.
    func apply(_ excuse: Excuse, toKey key: Int, of id: VolumeID) {
        tell("\"\(excuse.rawValue)\" excuses key \(key) of volume \(id)")
        coverage.note(excuse, in: seed)
    }
}
