import HTTPClient
import Log
package import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Sockets
import Locks

/// Replays hints in the background, by sending the local state of each hinted file to the other replicas.
package final class HintReplayer: Sendable {
    /// The number of hints that are replayed concurrently.
    static let width = 8
    /// The maximum number of hints replayed per round.
    static let roundLimit = 4096
    /// The upper bound of a volume's exponential backoff after failed replays, in seconds.
    static let longestPause = 60.0
    /// The bound that replaces ``longestPause`` while a replica or master is down, in seconds.
    ///
    /// It is short, so that replay resumes soon after that server returns.
    static let longestWait = 4.0
    /// How long to keep the hints of a missing volume in case it returns, in seconds.
    static let absentSeconds: UInt64 = 86_400
    /// The age in seconds at which a hint found at startup counts as old, and also how long after
    /// startup old hints are held back.
    ///
    /// An old hint suggests a long downtime, during which the volume may have gained new replicas.
    /// The master needs time to compare them with the local replica, which may be stale.
    ///
    /// The delay applies only if the masters keep no catalog. With a catalog, replay instead waits
    /// until the leader has activated the local replica.
    static let oldSeconds: UInt64 = 60

    private struct Pause {
        var until: ContinuousClock.Instant
        var seconds: Double
        /// Further failures are not logged before this time.
        var quietUntil: ContinuousClock.Instant
    }

    let hintLog: HintLog
    private let directories: Directories
    private let replicas: ReplicaHost
    private let locationCache: LocationCache
    private let peers: PeerClient
    private let logger: Logger
    private let began = WallClock.seconds
    private let beganAt = ContinuousClock.now
    /// When each volume with hints was first found missing.
    private let absentSince = Mutex<[VolumeID: ContinuousClock.Instant]>([:])
    private let firstPause: Double
    private let pauses = Mutex<[VolumeID: Pause]>([:])
    private let task = Mutex<Task<Void, Never>?>(nil)

    /// Creates a replayer that checks for hints every `seconds`.
    init(
        hintLog: HintLog, directories: Directories, replicas: ReplicaHost,
        locationCache: LocationCache, peers: PeerClient, logger: Logger, every seconds: Double
    ) {
        self.hintLog = hintLog
        self.directories = directories
        self.replicas = replicas
        self.locationCache = locationCache
        self.peers = peers
        self.logger = logger
        firstPause = seconds
    }

    func start() {
        let pause = UInt64(firstPause * 1e9)
        let work = Task { [self] in
            while !Task.isCancelled {
                try? await Task.sleep(nanoseconds: pause)
                guard !Task.isCancelled else { return }
                for volume in hintLog.withCopied({ $0.volumes }) {
                    await recordHintsForNewReplicas(of: volume)
                }
                await replayDue()
            }
        }
        task.withLock { $0 = work }
    }

    /// Prevents further rounds from starting.
    func cancel() { task.withLock { $0 }?.cancel() }

    /// Stops the replayer, and waits for the replays in progress.
    func finish() async {
        cancel()
        await task.withLock { $0 }?.value
        task.withLock { $0 = nil }
    }

    /// Replays one round of the hints that are due.
    private func replayDue() async {
        let now = ContinuousClock.now
        let paused = pauses.withLock { $0 }
        let isSettled =
            replicas.masters != .withoutCatalog
            || now - beganAt >= .seconds(HintReplayer.oldSeconds)
        let due = hintLog.hints.filter { hint, since in
            (isSettled || since + HintReplayer.oldSeconds > began)
                && paused[hint.volume].map { $0.until <= now } ?? true
        }
        guard !due.isEmpty else { return }
        let byVolume = Dictionary(grouping: due.prefix(HintReplayer.roundLimit)) { $0.key.volume }
        for (volume, hints) in byVolume {
            guard !Task.isCancelled else { return }
            let problem = await replay(hints.map { ($0.key, $0.value) }, of: volume)
            settle(volume, problem)
            let pending = hintLog.hints
            let count = hints.count { pending[$0.key] == nil }
            guard count > 0 else { continue }
            logger.info("volume \(volume): replicas of \(count) files are in sync again")
        }
    }

    /// Tries to replay all hints of a volume before its local replica is deleted.
    ///
    /// A replay reads the local replica, so this is the last chance. Does nothing unless the
    /// replayer is running.
    package func replayBeforeDelete(_ volume: VolumeID) async {
        guard task.withLock({ $0 != nil }) else { return }
        await recordHintsForNewReplicas(of: volume)
        var before = Int.max
        while true {
            let hints = hintLog.hints.filter { $0.key.volume == volume }
            // A file that is being changed is skipped, so stop when a round makes no progress.
            guard !hints.isEmpty, hints.count < before else { return }
            before = hints.count
            let due = hints.prefix(HintReplayer.roundLimit).map { ($0.key, $0.value) }
            let problem = await replay(due, of: volume)
            settle(volume, problem)
            guard problem == nil else { return }
        }
    }

    /// Resets a volume's backoff after a success, or extends it and logs the failure.
    private func settle(_ volume: VolumeID, _ problem: Problem?) {
        guard let problem else {
            pauses.withLock { $0[volume] = nil }
            return
        }
        let now = ContinuousClock.now
        let (seconds, isQuiet) = pauses.withLock { pauses in
            let last = pauses[volume]
            let backOff = min((last?.seconds ?? firstPause / 2) * 2, HintReplayer.longestPause)
            let next = problem.isWaiting ? min(backOff, HintReplayer.longestWait) : backOff
            let quiet = last.flatMap { backOff > next && now < $0.quietUntil ? $0.quietUntil : nil }
            // Jitter keeps two servers with hints for each other from conflicting on every retry.
            pauses[volume] = Pause(
                until: now + .seconds(next * Double.random(in: 0.5...1)), seconds: backOff,
                quietUntil: quiet ?? now + .seconds(backOff))
            return (next, quiet != nil)
        }
        guard !problem.isExpected, !isQuiet else { return }
        logger.warning(
            """
            volume \(volume): hint replay failed, retrying within \(seconds) s: \(problem.text)
            """)
    }

    /// The reason why a replay failed or was postponed.
    private struct Problem {
        var text: String
        /// Whether a replica or master is down, so that the remaining hints would fail too.
        var isWaiting = false
        /// Whether the problem is routine, and so is not logged.
        var isExpected = false
    }

    private static let inactive = Problem(
        text: "the replica waits for the masters", isWaiting: true, isExpected: true)

    /// Replays hints of one volume; returns `nil` on success.
    private func replay(_ hints: [(Hint, UInt64)], of volume: VolumeID) async -> Problem? {
        guard let local = directories.store.volume(volume) else {
            let since = absentSince.withLock {
                $0[volume] = $0[volume] ?? .now
                return $0[volume] ?? .now
            }
            let isOverdue = ContinuousClock.now - since > .seconds(HintReplayer.absentSeconds)
            if isOverdue, case .absent = directories.store.lookup(volume) {
                for (hint, _) in hints {
                    logger.error(
                        "\(hint.fileID): hint not replayed, its volume is not on this server")
                }
                hintLog.dropHints(of: volume)
            }
            return Problem(text: "the volume is not served here", isWaiting: true, isExpected: true)
        }
        absentSince.withLock { $0[volume] = nil }
        switch (replicas.masters, replicas.phase(of: local)) {
        case (.withoutCatalog, _), (_, .compatibility): break
        // The hints are obsolete: either there is no other replica, or the leader has reconciled
        // the replicas.
        case (.catalog, .single), (.catalog, .active):
            hintLog.dropHints(of: volume)
            return nil
        default: return HintReplayer.inactive
        }
        // After a disk failure the local data cannot be trusted.
        guard !local.isFrozen else { return Problem(text: "the volume is read only here") }
        let copies = local.replication.copies
        let locations: [String]
        switch await locationCache.find(volume, copies: max(copies, 2)) {
        case .success(let found): locations = found
        case .failure where copies == 1:
            hintLog.dropHints(of: volume)
            return nil
        case .failure(let error):
            return Problem(text: error.message(for: volume, copies: copies), isWaiting: true)
        }
        // A replica that the master no longer lists may be stale, and must not overwrite the
        // others.
        guard !locationCache.isLeftOut(volume) else {
            return Problem(
                text: "the master has excluded this replica", isWaiting: true, isExpected: true)
        }
        var problem: Problem?
        await Window.run(hints, width: HintReplayer.width, while: { problem?.isWaiting != true }) {
            hint, _ in
            await self.replay(hint, local, locations)
        } deliver: {
            problem = $0 ?? problem
        }
        return problem
    }

    private func replay(_ hint: Hint, _ volume: Volume, _ locations: [String]) async -> Problem? {
        guard let admission = replicas.admitHints(of: volume) else {
            return HintReplayer.inactive
        }
        defer { admission.end() }
        guard let slot = hintLog.beginReplay(hint) else { return nil }
        let problem = await makeEqual(hint, volume, locations)
        if problem != nil { locationCache.invalidate(hint.volume) }
        hintLog.endReplay(hint, slot, isEqual: problem == nil)
        return problem
    }

    /// Sends every replica the local state of a file; returns `nil` on success.
    private func makeEqual(_ hint: Hint, _ volume: Volume, _ locations: [String]) async -> Problem?
    {
        let id = hint.fileID
        let needle: StoredNeedle?
        do {
            // `read` throws if the disk stalls, so hints in other directories are not held up.
            needle = try await directories[volume].read(volume) {
                try volume.read(id.key, cookie: id.cookie)
            }
        } catch {
            return Problem(text: "\(id) cannot be read here: \(error)")
        }
        // The local replica has every acknowledged change, so its state can safely be sent as the
        // newest version (see `ChangeVersions`). If the request whose failure caused the hint
        // arrives late, replicas then refuse it as outdated.
        let expires = needle?.ttl.isNone == false || !volume.info.ttl.isNone
        let message = ReplicaRequest(
            id, file: needle.map { ReplicaUpload($0, id: id) },
            version: hintLog.newVersion(id),
            appendedAt: expires ? needle?.appendedAtNanoseconds : nil)
        var problem: Problem?
        // One failing replica must not keep the others from being repaired.
        for location in locations {
            guard let failure = await send(message, isDelete: needle == nil, to: location) else {
                continue
            }
            if problem?.isWaiting != true { problem = failure }
        }
        return problem
    }

    private func send(
        _ message: ReplicaRequest, isDelete: Bool, to location: String
    ) async -> Problem? {
        switch await peers.send(message, to: location) {
        case .failure(let error): return Problem(text: error.description, isWaiting: true)
        // A 400 for a delete means that the replica has another cookie for this key. It therefore
        // does not have the deleted file, and needs no change.
        case .success(let response) where isDelete && response.status == 400: return nil
        case .success(let response):
            // Remember the peer's version, so that the next replay sends a higher one.
            if let newest = ChangeVersions.newest(in: response) {
                hintLog.learn(message.id, newest)
            }
            return message.problem(response).map {
                Problem(text: "\(location): \($0)", isExpected: LegacyError.isConcurrentChange($0))
            }
        }
    }

    /// Looks up a volume that is being copied, and records hints for the changes that new replicas may lack.
    private func recordHintsForNewReplicas(of volume: VolumeID) async {
        guard hintLog.withCopied({ $0.volumes.contains(volume) }) else { return }
        locationCache.invalidate(volume)
        guard case .success(let found) = await locationCache.find(volume, copies: 1) else { return }
        let finding = hintLog.withCopied { $0.takeMissedChanges(found, of: volume, now: .now) }
        for id in finding.files { hintLog.recordHint(for: id) {} }
        for address in finding.incomplete {
            logger.error(
                """
                volume \(volume): more than \(CopiedVolumes.fileLimit) files changed while \
                \(address) copied it, so the copy may be incomplete: delete it there, mark the \
                volume read only and copy it again
                """)
        }
    }
}
