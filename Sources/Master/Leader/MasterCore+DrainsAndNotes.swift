package import Allocation
import Cluster
import Locks
import Model
import ReplicaControl

/// Changes the drains and the notes, each of which is replaced as a whole.
extension MasterCore {
    /// Starts or stops draining a server or directory, and returns once the change is committed.
    func setDrained(_ marks: [DirectoryID], _ isDrained: Bool) async throws(PeerError) {
        let lost = PeerError(.failed, "this master lost leadership: try again")
        guard let (term, before) = await beginChangeOfTable() else { throw lost }
        defer { endChangeOfTable(term) }
        let drains = (isDrained ? Set(before).union(marks) : Set(before).subtracting(marks))
            .sorted()
        guard drains != before else { return }
        do throws(ProposalError) {
            _ = try await consensus.propose(.setDrains(drains))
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
        let bytes = try body(consensus.state[note])
        precondition(bytes.count <= MasterNote.sizeLimit, "note \(note) has \(bytes.count) bytes")
        do throws(ProposalError) {
            _ = try await consensus.propose(.setNote(note, bytes))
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
}
