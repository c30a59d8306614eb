import HTTPServer
import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Sockets
import Synchronization
import Wire

/// Changes of a volume that moves from one server to another.
///
/// Nearly all of a move happens while the volume takes changes. Only for its end they stop: on every server that has
/// the volume those of clients wait, then nothing is under way, then the one that loses its copy refuses whatever
/// comes. What waited goes on where the volume is then.
extension VolumeService {
    /// How long a change waits before its client is asked to try again.
    static let holdTimeout = Duration.seconds(10)
    /// Time between two looks whether changes go on.
    private static let holdPause = Duration.milliseconds(10)
    /// How long changes under way are waited for while new ones wait: for a client that takes longer to send its
    /// file the others are not kept waiting, and the move is tried again later.
    static let settleTimeout = Duration.milliseconds(500)
    /// How long a newer leader's word counts more than an older one's.
    private static let termTime = Duration.seconds(60)

    /// Whether clients' changes wait for a hold to end; under a catalog they wait for an activation instead.
    private func isHeld(_ volume: Volume) -> Bool {
        guard volume.hold != .none else { return false }
        guard case .catalog = replicas.masters else { return true }
        return replicas.phase(of: volume) == .compatibility
    }

    /// Whether a change that a client sent has to wait; then `again` begins it anew, with the volume wherever it
    /// is.
    ///
    /// Called on the exchange's event loop, before the body is read. Changes that another server leads go on.
    func waits(
        _ request: HTTPRequest, _ exchange: Exchange, for volume: Volume, isReplicate: Bool,
        _ again: @escaping () -> Void
    ) -> Bool {
        // in this order: who stops the volume counts those that have not seen it
        exchange.subject = UInt64(volume.id)
        guard !isReplicate, isHeld(volume) else { return false }
        exchange.subject = 0
        wait(request, exchange, volume.id, until: .now + VolumeService.holdTimeout, again)
        return true
    }

    private func wait(
        _ request: HTTPRequest, _ exchange: Exchange, _ id: VolumeID,
        until end: ContinuousClock.Instant, _ again: @escaping () -> Void
    ) {
        exchange.loop.after(VolumeService.holdPause) { [self] in
            guard exchange.isConnected else { return }
            exchange.noteWait(since: end - VolumeService.holdTimeout)
            guard store.volume(id).map(isHeld) ?? false else { return again() }
            guard ContinuousClock.now < end else {
                counters.count(counters.failures)
                let error = NeedleError.moving(id).description
                return respond(exchange, to: request, 503, error: error, retryAfter: 1)
            }
            wait(request, exchange, id, until: end, again)
        }
    }

    /// Returns when a volume takes changes, is not here, or has been waited for long enough; whether it has
    /// waited.
    @discardableResult
    func changesGoOn(_ id: VolumeID) async -> Bool {
        let end = ContinuousClock.now + VolumeService.holdTimeout
        var hasWaited = false
        while let volume = store.volume(id), isHeld(volume), ContinuousClock.now < end {
            hasWaited = true
            guard (try? await Task.sleep(for: VolumeService.holdPause)) != nil else { break }
        }
        return hasWaited
    }

    /// Has the changes of a volume stop, or go on; see ``Wire/HoldStep``.
    func hold(_ id: VolumeID, _ step: HoldStep, term: UInt64) async throws(PeerError) {
        if step == .ask { return }
        guard let volume = store.volume(id) else {
            throw PeerError(.notFound, "\(url): \(NeedleError.noVolume(id))")
        }
        let newest = state.withLock { state in
            let now = ContinuousClock.now
            state.holdTerms = state.holdTerms.filter {
                now - $0.value.since < VolumeService.termTime
            }
            let newest = max(state.holdTerms[id]?.term ?? 0, term)
            state.holdTerms[id] = (newest, now)
            return newest
        }
        guard newest == term else {
            throw PeerError(
                .refused,
                "\(url): volume \(id) is being moved by the leader of term \(newest); term \(term) is stale"
            )
        }
        copies.holders.forget(id)
        switch step {
        case .ask: break
        case .wait:
            volume.holdChanges()
            try await settle(volume)
        case .seal:
            try await replayHints(of: volume)
            try await change(volume) { try $0.seal() }
        case .resume: try await change(volume) { try $0.resume() }
        }
    }

    private func change(
        _ volume: Volume, _ body: @escaping @Sendable (Volume) throws -> Void
    ) async throws(PeerError) {
        do {
            try await directories[volume].admin.run { try body(volume) }
        } catch {
            throw PeerError(.failed, "\(url): \(error)")
        }
    }

    /// Waits until no change of a volume is under way; those that clients send from here on wait.
    private func settle(_ volume: Volume) async throws(PeerError) {
        let end = ContinuousClock.now + VolumeService.settleTimeout
        while true {
            let requests = await state.withLock { $0.server }?.underWay(UInt64(volume.id)) ?? 0
            let count = max(requests, replicas.admittedChanges(of: volume))
            if count == 0 { return }
            guard ContinuousClock.now < end else {
                throw PeerError(
                    .failed, "\(url): \(count) writes to volume \(volume.id) are still in flight")
            }
            do {
                try await Task.sleep(for: .milliseconds(3))
            } catch {
                throw PeerError(.failed, "\(error)")
            }
        }
    }

    /// Makes the other copies equal to the one here, which is about to go.
    private func replayHints(of volume: Volume) async throws(PeerError) {
        guard volume.replication.copies > 1 else { return }
        await state.withLock { $0.replayer }?.payLast(volume.id)
        let left = copies.hintLog.hintCount(of: volume.id)
        guard left == 0 else {
            throw PeerError(
                .failed,
                "\(url): \(left) files of volume \(volume.id) have pending hints"
            )
        }
    }
}
