import Allocation
import ReplicaControl

/// The content with which restarted members went on, after the others were given up.
///
/// A member that returns with just this content had no change of its own. A comparison could not
/// show that, because a file that was deleted meanwhile looks like a write that the members lack.
struct Resumption: Sendable {
    let digest: ReplicaDigest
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

    /// Returns whether all those members have been reopened or replaced, so it cannot hold again.
    ///
    /// Its first use does not end it, because further members may return later.
    func isObsolete(in set: ReplicaSet) -> Bool {
        set.isWhole && set.isActive
            && set.members.allSatisfy { $0.status.map { openIDs.contains($0.openID) } == false }
    }
}
