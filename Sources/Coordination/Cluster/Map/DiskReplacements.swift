import Allocation
import Model

/// Decides whether absent replicas and shards were on a replaced disk, so that a repair need not wait.
struct DiskReplacements {
    /// The repair delay for such shards, which gives a restarted server time to report its others.
    static let shardDelay = Duration.seconds(10)

    private let catalog: Catalog
    /// The Unix time at which the repair delay began that would end now.
    private let horizon: UInt64

    init(_ catalog: Catalog, _ conditions: Conditions, repairDelay: Duration) {
        self.catalog = catalog
        let seconds = UInt64(clamping: repairDelay.components.seconds)
        horizon = conditions.wallSeconds - min(conditions.wallSeconds, seconds)
    }

    /// Returns whether one of these directories has just been replaced, and no other is worth a wait.
    func explainAbsence(of directories: [DirectoryID]) -> Bool {
        let rows = directories.compactMap { catalog.directories[$0] }
        let mayReturn = rows.contains {
            $0.replacedAt == nil && ($0.lastSeen == 0 || $0.lastSeen > horizon)
        }
        return !mayReturn && rows.contains { ($0.replacedAt ?? 0) > horizon }
    }
}
