import Allocation
import ReplicaControl

/// Remembers the content with which restarted members resumed a volume, after its other members
/// were given up.
///
/// A replica that returns later with exactly this content had no change of its own. A comparison
/// could not show that, because a file that was deleted meanwhile looks like a write that the
/// members lack.
struct Resumption: Sendable {
    let digest: ReplicaDigest
    /// The open ids that the members had when they resumed.
    private let openIDs: [OpenID]

    init(_ digest: ReplicaDigest, on members: [ObservedReplica]) {
        self.digest = digest
        openIDs = members.compactMap(\.status?.openID)
    }

    /// Returns whether one of those members has stayed open since, and so has every later change.
    func holds(in set: ReplicaSet) -> Bool {
        set.row.mode == .epochs
            && set.members.contains {
                $0.isWitness && $0.status.map { openIDs.contains($0.openID) } == true
            }
    }

    /// Returns whether all those members have been reopened or replaced, so that ``holds(in:)``
    /// stays false.
    ///
    /// Using the resumption once does not make it obsolete, because further replicas may return
    /// later.
    func isObsolete(in set: ReplicaSet) -> Bool {
        set.isWhole && set.isActive
            && set.members.allSatisfy { $0.status.map { openIDs.contains($0.openID) } == false }
    }
}
