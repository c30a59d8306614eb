import Model

/// Every reason for which the simulator lets a key differ from what its clients were told.
///
/// A check applies an excuse to one key, after it has found both the wrong content and the cause.
/// `docs/internals/lost-changes.md` describes all of them, in this order.
enum Excuse: String, CaseIterable {
    case mergeByClocks = "Merge by clocks"
    case damageBesideFailedWrite = "Damage beside a failed write"
    case unidentifiedDamage = "Unidentified damage"
    case faultAfterVerification = "Fault after verification"
    case unfinishedCopy = "Unfinished copy"
    case changeWithoutEpoch = "Change without an epoch"
    case misdatedVersion = "Misdated version"
    case compactedDelete = "Compacted delete"
    case lostRange = "Lost range beside a restored disk"
    case twoRestoredDisks = "Late replica beside two restored disks"
    case restoredCatalog = "Restored catalog"
    case staleTail = "Tail from a stale replica"
    case shardsDeletedMeanwhile = "Shards deleted meanwhile"

    case noCurrentMember = "No current member"
    case adoption = "Adoption"
    case foreignFile = "Foreign file"
    case damagedTail = "Damaged tail"
    case failedChange = "Failed change"
    case lostJournal = "Lost journal"
    case damagedShards = "Damaged shards"
    case deniedObject = "Denied object"
    case removedMember = "Removed member"

    /// The cases in which weed itself loses a change, each of which has a line in the guarantees.
    static let lostChanges = Array(allCases.prefix { $0 != .noCurrentMember })

    /// How many keys an excuse may cover for each seed that ``bound(among:)`` allows.
    static let keysPerSeed = 4

    /// The share of seeds that may need the excuse, which is about twice the usual one.
    var share: Double {
        switch self {
        case .noCurrentMember: 0.35
        case .damagedShards: 0.2
        case .adoption, .compactedDelete, .lostJournal: 0.1
        case .foreignFile, .mergeByClocks: 0.04
        case .damageBesideFailedWrite, .faultAfterVerification, .unfinishedCopy: 0.025
        case .changeWithoutEpoch, .misdatedVersion, .twoRestoredDisks, .unidentifiedDamage: 0.01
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
    func apply(_ excuse: Excuse, toKey key: Int, of id: VolumeID) {
        tell("\"\(excuse.rawValue)\" excuses key \(key) of volume \(id)")
        claim(excuse)
    }

    /// Counts an excuse against its bound, and fails a run whose faults must not need any.
    func claim(_ excuse: Excuse) {
        coverage.note(excuse, in: seed)
        guard hasOnlyOutages else { return }
        fail(1, "power cuts, partitions and wrong clocks alone need \"\(excuse.rawValue)\"")
    }
}
