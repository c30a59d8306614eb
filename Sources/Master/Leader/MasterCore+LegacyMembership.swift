import Allocation
import Cluster
import Locks
import Model

/// Empties ``LegacyMembership``, a table in the Raft state that predates the catalog.
///
/// The table has a *replica set* for each repaired volume: the directories with a valid replica.
extension MasterCore {
    /// The maximum number of replica sets deleted per round.
    private static let legacyUpdateLimit = 256

    /// Deletes the replica sets of the volumes whose catalog rows have been built from them.
    func clearLegacyMembership(_ term: LeaderTerm) async {
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            let obsolete = shared.withLock {
                $0.takeObsoleteReplicaSets(limit: MasterCore.legacyUpdateLimit)
            }
            await withDiscardingTaskGroup { group in
                for id in obsolete { group.addTask { await self.deleteReplicaSet(of: id, term) } }
            }
        }
    }

    private func deleteReplicaSet(of id: VolumeID, _ term: LeaderTerm) async {
        let isCommitted = (try? await consensus.propose(.setLegacyMembers(id, []))) != nil
        change { shared in
            guard shared.leader?.term == term else { return }
            guard isCommitted else { return _ = shared.leader?.pendingLegacyUpdates.insert(id) }
            shared.topology.legacyMembership.set([], of: id)
            shared.topology.update([id])
        }
    }
}

extension MasterShared {
    /// Dequeues up to `limit` volumes whose replica set is no longer needed.
    fileprivate mutating func takeObsoleteReplicaSets(limit: Int) -> [VolumeID] {
        var obsolete: [VolumeID] = []
        while obsolete.count < limit, let id = leader?.pendingLegacyUpdates.popFirst() {
            // Keep the replica set while the volume's catalog row is still being built
            // (`adopting`). The volume is queued again when its row leaves that stage.
            if topology.catalog[id]?.stage != .adopting, topology.legacyMembership.know(id) {
                obsolete.append(id)
            }
        }
        return obsolete
    }
}
