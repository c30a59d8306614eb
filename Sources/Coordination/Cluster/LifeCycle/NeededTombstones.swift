import Allocation
import Model
import Platform
import ReplicaControl

/// Finds out who still has to learn of a volume's deletes, which a rewrite would make impossible.
///
/// Without its tombstone, a deleted file looks like one that the volume has lost. An operator would
/// then have to decide about a late replica, or about the standby's copy. On a standby, deleted chunks
/// are the old version of each object whose new name is still on its way.
struct NeededTombstones {
    /// The longest wait in seconds, after which the replica or the standby is unlikely to return.
    private static let limit: UInt64 = 7 * 86_400

    /// The lag in seconds above which a standby's names are waiting, and not just on their way.
    private static let usualLag: UInt64 = 15

    /// Whether the volume has resumed without a replica that may still return.
    private(set) var hasLateReplica = false
    /// The age in seconds below which the standby may lack a delete; `nil` if no standby is awaited.
    private(set) var unsyncedSeconds: UInt64?
    /// Whether the standby's lag is above the limit at which status reports it.
    private(set) var isStandbyBehind = false
    /// Whether the volume has a standby's chunks, and their names are late.
    private(set) var awaitsNames = false

    init(_ set: ReplicaSet, _ planner: Planner<some ClusterMap>) {
        let map = planner.map
        let now = planner.conditions.trustedTime.seconds
        hasLateReplica = (set.row.resumption?.late ?? []).contains { directory in
            if let server = map.server(holding: directory) {
                return set.replica(in: directory) != nil
                    || map.absence(of: set.id, on: server.key) == .opening
            }
            // A disk whose place another has taken is not expected back.
            guard let row = map.catalog.directories[directory], row.replacedAt == nil else {
                return false
            }
            return row.lastSeen == 0 || now < row.lastSeen + Self.limit
        }
        let site = map.catalog.site
        let hasChunks =
            site.state.role == .standby && set.kind.bucket != nil && !set.kind.holdsNames
        guard site.state.role == .primary || hasChunks, site.syncedAt > 0 else { return }
        let lag = now - min(now, site.syncedAt / 1_000_000)
        guard lag < Self.limit else { return }
        // Both times are rounded down to seconds.
        unsyncedSeconds = lag + 2
        isStandbyBehind = lag > site.maxLagSeconds
        awaitsNames = hasChunks && lag > Self.usualLag
    }
}
