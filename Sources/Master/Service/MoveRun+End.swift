import Allocation
import Log
import Model
import Synchronization
import Wire

/// The end of moves, whole and broken off.
extension MasterCore {
    /// Deletes the old copy, which counts no more.
    func deleteSource(_ job: MoveJob) async throws(PeerError) {
        do throws(PeerError) {
            try await job.source.peer.deleteVolume(job.volume)
        } catch {
            guard error.kind == .notFound else {
                throw PeerError(
                    error.kind,
                    "the volume is now on \(job.target.location.url), but its source replica was "
                        + "not deleted: \(error)")
            }
        }
        change { shared in
            if shared.reign == job.reign { shared.topology.deleted(job.volume, on: job.source.key) }
        }
        // nothing is left that has to be told apart, and a million volumes may be moved
        guard !job.wasKnown else { return }
        do throws(PeerError) {
            try await agree(on: .setHolders(job.volume, []), job.reign)
            change { if $0.reign == job.reign { $0.topology.known.set([], of: job.volume) } }
        } catch {
            logger.debug("cannot clear the committed replica set of volume \(job.volume): \(error)")
        }
    }

    /// Deletes what a move that failed has left on its target, if it never counted.
    func removeCopy(_ job: MoveJob) async {
        let isThere = shared.withLock { shared in
            shared.reign == job.reign && !job.control.isDecided.load(ordering: .relaxed)
                && !shared.topology.counts(job.volume, on: job.target.key)
                && shared.topology.volumes[job.volume]?.holders.contains(job.target.key) == true
        }
        guard isThere else { return }
        // else it is found again by its waiting changes
        guard (try? await job.target.peer.deleteVolume(job.volume)) != nil else { return }
        change { shared in
            if shared.reign == job.reign { shared.topology.deleted(job.volume, on: job.target.key) }
        }
    }

    /// A copy whose changes wait although no master moves it.
    private struct HeldCopy {
        let volume: VolumeID
        let server: MoveJob.Side
        let fate: HeldFate
        let reign: LeaderTerm
    }

    /// Ends moves that were broken off because a leader was lost: changes go on where a copy counts, and one that
    /// does not is deleted if the others have all its files.
    func settleHeld(_ peers: PeerSource) async {
        let found = shared.withLock { shared -> [HeldCopy] in
            guard let reign = shared.reign else { return [] }
            var found: [HeldCopy] = []
            for server in shared.topology.servers.values where !server.held.isEmpty {
                for id in server.held
                where shared.moves.running[id] == nil && shared.repairs.running[id] == nil
                    && !shared.moves.hasJustEnded(id)
                {
                    let fate = shared.topology.fate(of: id, heldBy: server.key)
                    if case .unknown = fate { continue }
                    if let last = shared.moves.failures[id]?.failure, last.retryAt > .now {
                        continue
                    }
                    found.append(
                        HeldCopy(
                            volume: id, server: MoveJob.Side(server), fate: fate, reign: reign))
                }
            }
            shared.moves.settling = Set(found.map(\.volume))
            return found
        }
        guard !found.isEmpty else { return }
        for copy in found {
            do throws(PeerError) {
                try await settle(copy, peers)
                change { shared in
                    shared.topology.withServer(copy.server.key) { $0.held.remove(copy.volume) }
                }
            } catch {
                let text = "\(error)"
                change { shared in
                    guard shared.reign == copy.reign else { return }
                    let failure = VolumeFailure(
                        after: shared.moves.failures[copy.volume]?.failure,
                        first: MasterCore.moveBackOff)
                    shared.moves.failures[copy.volume] = (failure, text)
                }
                logger.warning(
                    "volume \(copy.volume) on \(copy.server.location.url): cleanup of an "
                        + "interrupted move is still pending: \(text)")
            }
        }
        shared.withLock { $0.moves.settling = [] }
    }

    private func settle(_ copy: HeldCopy, _ peers: PeerSource) async throws(PeerError) {
        let (id, server) = (copy.volume, copy.server)
        switch copy.fate {
        case .unknown: return
        case .goesOn:
            try await server.peer.hold(id, .resume, term: copy.reign.term)
            logger.notice(
                "volume \(id) resumed on \(server.location.url) after an interrupted move")
        case .isExtra(let doubtful):
            guard let doubtful, try await peers.countLoneFiles(doubtful) == 0 else {
                throw PeerError(
                    .refused, "the replica has files that exist nowhere else and is kept")
            }
            guard isCurrent(copy.reign) else {
                throw PeerError(.failed, "this master lost leadership")
            }
            try await server.peer.deleteVolume(id)
            change { $0.topology.deleted(id, on: server.key) }
            logger.notice(
                "volume \(id): deleted the replica left on \(server.location.url) by an interrupted move"
            )
        }
    }
}
