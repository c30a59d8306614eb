import Allocation
import Cluster
import Model
import Synchronization
import ReplicaControl

/// Maintains the table of drains and replica sets that release 0.1 also reads from the Raft state.
extension MasterCore {
    /// Replica sets that are committed at a time.
    private static let legacyUpdateLimit = 256

    /// Begins to drain a server or directory, or goes back to using it; every master knows it on return.
    func setDrained(_ marks: [DirectoryID], _ isDrained: Bool) async throws(PeerError) {
        let lost = PeerError(.failed, "this master lost leadership: try again")
        guard let (term, before) = await beginChangeOfDrains() else { throw lost }
        defer {
            change { shared in
                if shared.leader?.term == term { shared.leader?.isChangingDrains = false }
                shared.stateVersion += 1
            }
        }
        let drains = (isDrained ? Set(before).union(marks) : Set(before).subtracting(marks))
            .sorted()
        guard drains != before else { return }
        do throws(ProposalError) {
            _ = try await consensus.propose(.setLegacyMembers(LegacyMembership.drained, drains))
        } catch {
            throw PeerError(.failed, "cannot commit the drain: \(error)")
        }
        change { if $0.leader?.term == term { $0.topology.setDrained(drains) } }
    }

    /// Waits for earlier changes, since each one commits the whole list; returns that list.
    private func beginChangeOfDrains() async -> (LeaderTerm, [DirectoryID])? {
        while isLeading, !Task.isCancelled {
            let begun = shared.withLock { shared -> (LeaderTerm, [DirectoryID])? in
                guard let term = shared.leader?.term, shared.leader?.isChangingDrains == false
                else { return nil }
                shared.leader?.isChangingDrains = true
                return (term, shared.topology.drains)
            }
            if let begun { return begun }
            await shared.stateChanged.wait(within: nil) {
                shared.withLock { $0.leader?.isChangingDrains != true }
            }
        }
        return nil
    }

    /// Keeps the replica sets of earlier releases from misleading a later adoption.
    ///
    /// A stored row replaces a set. While the catalog is off, the set follows the row instead.
    func syncLegacyMembership(_ term: LeaderTerm) async {
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            let stale = shared.withLock {
                $0.takeLegacyUpdates(limit: MasterCore.legacyUpdateLimit)
            }
            await withDiscardingTaskGroup { group in
                for (id, members) in stale {
                    group.addTask { await self.commitLegacyMembers(members, of: id, term) }
                }
            }
        }
    }

    private func commitLegacyMembers(_ members: [DirectoryID], of id: VolumeID, _ term: LeaderTerm)
        async
    {
        let isCommitted = (try? await consensus.propose(.setLegacyMembers(id, members))) != nil
        change { shared in
            guard shared.leader?.term == term else { return }
            guard isCommitted else { return _ = shared.leader?.pendingLegacyUpdates.insert(id) }
            shared.topology.legacyMembership.set(members, of: id)
            shared.topology.update([id])
        }
    }
}

extension MasterShared {
    /// Volumes whose replica set is out of date, with the one to commit.
    fileprivate mutating func takeLegacyUpdates(limit: Int) -> [(VolumeID, [DirectoryID])] {
        var stale: [(VolumeID, [DirectoryID])] = []
        while stale.count < limit, let id = leader?.pendingLegacyUpdates.popFirst() {
            let row = topology.catalog[id]
            // The adoption still needs the set; its end is a commit, which names the volume again.
            guard row?.stage != .adopting, topology.legacyMembership.know(id) else { continue }
            let members = topology.catalog.isEnabled ? [] : row?.members.sorted() ?? []
            if members != topology.legacyMembership.members[id] { stale.append((id, members)) }
        }
        return stale
    }
}
