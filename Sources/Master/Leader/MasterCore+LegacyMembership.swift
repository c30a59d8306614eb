package import Allocation
import Cluster
import Model
import Locks
import ReplicaControl

/// Maintains ``LegacyMembership``, a table in the Raft state that predates the catalog.
///
/// The table holds the active drains and, for each repaired volume, a *replica set*: the
/// directories that have a valid replica. No new replica set is written.
extension MasterCore {
    /// The maximum number of replica sets deleted per round.
    private static let legacyUpdateLimit = 256

    /// Starts or stops draining a server or directory, and returns once the change is committed.
    func setDrained(_ marks: [DirectoryID], _ isDrained: Bool) async throws(PeerError) {
        let lost = PeerError(.failed, "this master lost leadership: try again")
        guard let (term, before) = await beginChangeOfTable() else { throw lost }
        defer { endChangeOfTable(term) }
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

    /// Replaces a note with what `body` makes of it, and returns once the change is committed.
    package func changeNote(
        _ note: MasterNote, _ body: ([UInt8]) throws(Refusal) -> [UInt8]
    ) async throws(Refusal) {
        guard let (term, _) = await beginChangeOfTable() else { throw .lostLeadership }
        defer { endChangeOfTable(term) }
        let bytes = try body(note.bytes(in: consensus.state))
        do throws(ProposalError) {
            _ = try await consensus.propose(note.command(writing: bytes))
        } catch {
            throw Refusal(503, "\(error)")
        }
    }

    private func endChangeOfTable(_ term: LeaderTerm) {
        change { shared in
            if shared.leader?.term == term { shared.leader?.isChangingTable = false }
            shared.stateVersion += 1
        }
    }

    /// Waits for exclusive access to the drains and notes, and returns the term and the drains.
    ///
    /// Each change commits a whole entry, so concurrent changes would overwrite each other.
    private func beginChangeOfTable() async -> (LeaderTerm, [DirectoryID])? {
        while isLeading, !Task.isCancelled {
            let begun = shared.withLock { shared -> (LeaderTerm, [DirectoryID])? in
                guard let term = shared.leader?.term, shared.leader?.isChangingTable == false
                else { return nil }
                shared.leader?.isChangingTable = true
                return (term, shared.topology.drains)
            }
            if let begun { return begun }
            await shared.stateChanged.wait(within: nil) {
                shared.withLock { $0.leader?.isChangingTable != true }
            }
        }
        return nil
    }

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
