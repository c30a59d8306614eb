import HTTPServer
package import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Locks

/// Pauses client writes during the last step of a volume move in compatibility mode.
///
/// A volume stays writable for most of a move. At the end, the leader pauses client writes on every
/// replica and waits for those in flight. It then *seals* the source replica, which makes that
/// replica refuse all writes, even after a restart. Paused writes resume at the new locations.
package final class WritePause: Sendable {
    /// How long a paused write waits before its client is told to retry.
    static let timeout = Duration.seconds(10)
    /// How often a paused write checks whether it can resume.
    static let pollInterval = Duration.milliseconds(10)
    /// How long to wait for writes in flight.
    ///
    /// After this the move fails and is retried later, so that one slow upload does not block other clients.
    private static let settleTimeout = Duration.milliseconds(500)
    /// How long a leader's term is remembered in order to reject requests from earlier leaders.
    private static let termTime = Duration.seconds(60)

    private let directories: Directories
    private let replicas: ReplicaHost
    private let locationCache: LocationCache
    private let replayer: HintReplayer
    /// The highest Raft term seen in move requests for each volume.
    private let terms = Mutex<[VolumeID: (term: UInt64, since: ContinuousClock.Instant)]>([:])

    private var store: VolumeStore { directories.store }

    init(
        directories: Directories, replicas: ReplicaHost, locationCache: LocationCache,
        replayer: HintReplayer
    ) {
        self.directories = directories
        self.replicas = replicas
        self.locationCache = locationCache
        self.replayer = replayer
    }

    /// Returns whether client writes to the volume must wait for a move.
    ///
    /// Always `false` for a volume that uses epochs, because a fence stops its writes instead.
    func isPaused(_ volume: Volume) -> Bool {
        guard volume.hold != .none else { return false }
        guard case .catalog = replicas.masters else { return true }
        return replicas.phase(of: volume) == .compatibility
    }

    /// Waits until a volume is resumed or gone, or the timeout passes; returns whether it had to wait.
    @discardableResult
    package func waitUntilResumed(_ id: VolumeID) async -> Bool {
        let end = ContinuousClock.now + WritePause.timeout
        var hasWaited = false
        while let volume = store.volume(id), isPaused(volume), ContinuousClock.now < end {
            hasWaited = true
            guard (try? await Task.sleep(for: WritePause.pollInterval)) != nil else { break }
        }
        return hasWaited
    }

    /// Pauses, seals or resumes a volume at the leader's request.
    ///
    /// Throws if a leader with a later Raft term than `term` has recently sent a request for this
    /// volume. `server` is used only to count the requests in flight.
    func hold(_ id: VolumeID, _ step: HoldStep, term: UInt64, server: HTTPServer?)
        async throws(PeerError)
    {
        if step == .ask { return }
        guard let volume = store.volume(id) else {
            throw PeerError(.notFound, "\(NeedleError.noVolume(id))")
        }
        let newest = terms.withLock { terms in
            let now = ContinuousClock.now
            terms = terms.filter {
                now - $0.value.since < WritePause.termTime
            }
            let newest = max(terms[id]?.term ?? 0, term)
            terms[id] = (newest, now)
            return newest
        }
        guard newest == term else {
            throw PeerError(
                .refused,
                "volume \(id) is being moved by the leader of term \(newest); term \(term) is stale"
            )
        }
        locationCache.forget(id)
        switch step {
        case .ask: break
        case .wait:
            volume.holdChanges()
            try await settle(volume, server)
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
            throw PeerError(.failed, "\(error)")
        }
    }

    /// Waits until a paused volume has no writes in flight.
    private func settle(_ volume: Volume, _ server: HTTPServer?) async throws(PeerError) {
        let end = ContinuousClock.now + WritePause.settleTimeout
        while true {
            let requests = await server?.underWay(UInt64(volume.id)) ?? 0
            let count = max(requests, replicas.admittedChanges(of: volume))
            if count == 0 { return }
            guard ContinuousClock.now < end else {
                throw PeerError(
                    .failed, "\(count) writes to volume \(volume.id) are still in flight")
            }
            do {
                try await Task.sleep(for: .milliseconds(3))
            } catch {
                throw PeerError(.failed, "\(error)")
            }
        }
    }

    /// Brings the other replicas up to date before the local one is removed.
    private func replayHints(of volume: Volume) async throws(PeerError) {
        guard volume.replication.copies > 1 else { return }
        await replayer.replayBeforeDelete(volume.id)
        let left = replayer.hintLog.hintCount(of: volume.id)
        guard left == 0 else {
            throw PeerError(.failed, "\(left) files of volume \(volume.id) have pending hints")
        }
    }
}
