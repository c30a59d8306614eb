import Allocation
import Model
import ReplicaControl

/// Decides how a replica that cannot be opened is deleted, so that it can be copied again.
struct UnopenableReplicas<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    /// Whether the members can show that they have every change, and that all their files are intact.
    var isProofPossible: Bool {
        // Damage to the only other member would fail every proof, and nothing is left to heal it from.
        let isHopeless =
            self.set.row.members.count == 2 && self.set.members.count == 1
            && (self.set.members[0].status?.damagedFiles ?? 0) > 0
        return self.set.hasSource && !isHopeless
    }

    /// Plans to delete a damaged one once the members are verified, which needs no operator.
    ///
    /// Any other cause, such as a permission or a later release's format, may pass. An unlisted
    /// replica may have changes of its own, and in compatibility mode every replica may.
    func removal() -> Job? {
        let damaged = set.replicas.first { replica in
            replica.absence == .failed && replica.role != nil
                && replica.server.map { !$0.isSilent && $0.damagedVolumes.contains(set.id) } == true
        }
        guard let server = damaged?.server, set.row.stage == .established, set.canFence,
            !set.members.isEmpty, isProofPossible
        else { return nil }
        return try? planner.plan(.remove(server.key, .proof, isTool: false), for: set.id)
    }
}
