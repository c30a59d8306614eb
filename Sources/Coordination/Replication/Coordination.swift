import Model
import Needles
import ReplicaControl
import Locks

/// Coordinates one client change (a write or delete) across all members, including its retries.
///
/// The change is acknowledged when all members have applied it with the same stamp (epoch and
/// version). Any outcome that may leave members different suspends the epoch: writes stop until the
/// leader reconciles the members. Callbacks arrive on any thread; `progress` guards the state.
final class Coordination: Sendable {
    typealias Outcome = ChangeOutcome<ChangeReceipt>

    private enum Step {
        case alone, compatibility
        case replicate(epoch: UInt64, peers: [String], first: String?)
        /// If the wait is in vain, the change fails with `refusal`, unless that is `nil`.
        case wait(generation: UInt64, refusal: ChangeError? = nil)
        case fail(ChangeError)
    }

    private struct Progress {
        /// The deadline for all attempts; set at the first wait or retry.
        var deadline: Duration?
        var repetitions = 0
        /// Whether an earlier attempt may have taken effect locally.
        var isRepeated = false
        /// The epoch in which an earlier attempt reached only some members.
        var partialEpoch: UInt64?
        var lastFailure = ""
        var holdsKeyLock = false
        /// The wall-clock start time of the current attempt.
        var triedAt: UInt64 = 0

        /// The results that the attempt still awaits: the local one, and one from each peer.
        ///
        /// A probe does not count down, because it either ends the attempt or begins another.
        var pending = 0
        var local: Outcome?
        var replies: [(peer: String, reply: ChangeOutcome<Void>)] = []
    }

    /// The period after a member's refusal during which that member gets each change before the
    /// other members do; see `replicate`.
    private static var refusalTime: Duration { .seconds(600) }

    /// How long, in nanoseconds, a successful change or probe counts as proof that all members
    /// accept changes.
    ///
    /// After that time, the members are probed before the next change.
    private static var confirmationTime: UInt64 { 1_000_000_000 }

    private let host: ReplicaHost
    private let replica: Replica
    private let change: any Change
    private let inCompatibilityMode: @Sendable (Admission) -> Void
    private let completion: @Sendable (Outcome) -> Void
    private let progress = Mutex(Progress())

    private var ref: KeyRef { KeyRef(volume: replica.volume.id, key: change.key) }

    init(
        _ host: ReplicaHost, _ replica: Replica, _ change: any Change,
        inCompatibilityMode: @escaping @Sendable (Admission) -> Void,
        _ completion: @escaping @Sendable (Outcome) -> Void
    ) {
        self.host = host
        self.replica = replica
        self.change = change
        self.inCompatibilityMode = inCompatibilityMode
        self.completion = completion
    }

    /// Attempts the change according to the replica's current state.
    ///
    /// That state may change during any wait. So this runs again from the top once the key's lock
    /// is granted, a probe has succeeded, the replica has changed, or the pause before a retry ends.
    func attempt() {
        guard !change.isAbandoned else { return giveUp("has kept the change waiting too long") }
        if change.generation == nil, host.site.holdsRequests {
            return host.environment.after(SiteGate.holdInterval) { [self] in attempt() }
        }
        switch nextStep() {
        case .alone:
            change.apply(isRepeated: progress.withLock { $0.isRepeated }) { [self] result in
                replica.leave()
                finish(result.mapError(ChangeError.local))
            }
        case .compatibility:
            suspendIfPartialAndUnlock()
            inCompatibilityMode(Admission(replica: replica))
        case .replicate(let epoch, let peers, let first):
            if progress.withLock({ $0.holdsKeyLock }) {
                return replicate(in: epoch, to: peers, first: first)
            }
            let isQueued = host.coordinated.enter(ref) { [self] in
                progress.withLock { $0.holdsKeyLock = true }
                attempt()
            }
            if !isQueued { finish(.failure(.local(.overloaded(ref.volume)))) }
        case .wait(let generation, let refusal):
            // Unlock the key before waiting. Otherwise the other changes of this key would start
            // their own waits only afterwards, and time out one after another.
            unlockKey()
            let waits = host.wait(for: replica, since: generation, until: deadline()) { [self] in
                attempt()
            }
            guard !waits else { return }
            if let refusal { return finish(.failure(refusal)) }
            giveUp("is waiting for the masters to reconcile its replicas")
        case .fail(let error): finish(.failure(error))
        }
    }

    private func nextStep() -> Step {
        let generation = change.generation
        return replica.state.withLock { state in
            if let reason = host.site.refusal(generation: generation) {
                return .fail(.local(.readOnly(ref.volume, reason: reason)))
            }
            if state.isSwitching { return .wait(generation: state.generation) }
            if state.isUnmanaged || state.status.phase == .compatibility {
                guard generation == nil else {
                    return .fail(.busy("volume \(ref.volume) is in compatibility mode"))
                }
                state.admitUnreplicated()
                return .compatibility
            }
            switch state.status.phase {
            case .single:
                state.admitUnreplicated()
                return .alone
            case .active:
                if let refusal = state.refusal,
                    !state.peers.contains(refusal.peer) || host.environment.now >= refusal.until
                {
                    state.refusal = nil
                }
                return .replicate(
                    epoch: state.stampEpoch, peers: state.peers, first: state.refusal?.peer)
            default: break
            }
            if let standby = state.standby {
                if !standby.isMember {
                    return .fail(.notMember(replica.volume.id, members: standby.witnesses))
                }
                // The leader hears only after seconds that a link has returned, so a file waits for
                // that. A chunk goes to another volume instead.
                if standby.awaitsLink, replica.volume.kind == .files {
                    return .wait(generation: state.generation, refusal: .replicas(standby.reason))
                }
                if !standby.reason.isEmpty { return .fail(.replicas(standby.reason)) }
            }
            return .wait(generation: state.generation)
        }
    }

    /// Runs one attempt with a new stamp.
    ///
    /// `first` is a member that recently refused a change, for example because it is full. It gets
    /// the change before the others, so that another refusal changes no replica and does not end
    /// the epoch.
    private func replicate(in epoch: UInt64, to peers: [String], first: String?) {
        let wallClock = host.environment.wallClock
        let stamp = ChangeStamp(
            epoch: epoch, version: host.versions.withLock { $0.next(wallClock: wallClock) },
            generation: change.generation)
        let isRepeated = progress.withLock { progress in
            progress.pending = peers.count + 1
            progress.local = nil
            progress.replies = []
            progress.triedAt = wallClock
            return progress.isRepeated
        }
        let age = Int64(bitPattern: wallClock &- replica.confirmedAt.load(ordering: .relaxed))
        guard age.magnitude < Self.confirmationTime || peers.isEmpty else {
            return probe(peers, stamp)
        }
        if replica.settlesReads {
            replica.state.withLock { [key = change.key] in $0.unsettled.beginCoordinating(key) }
        }
        guard let first, !change.isConditional else {
            return apply(stamp, isRepeated: isRepeated, with: peers)
        }
        change.send(to: first, stamp) { [self] reply in
            if case .failure(.refused(let reason)) = reply {
                noteRefusal(by: first)
                return finish(.failure(.replicas("\(first): \(reason)")))
            }
            if case .failure(.wrongEpoch) = reply {
                return recover(AttemptResult(nil, [(first, reply)]), in: epoch)
            }
            recordReplies(1, epoch) { $0.replies.append((first, reply)) }
            apply(stamp, isRepeated: isRepeated, with: peers.filter { $0 != first })
        }
    }

    /// Asks the other members whether they accept changes, and starts the attempt again if all do.
    ///
    /// This avoids applying a change locally that is certain to fail on another member.
    private func probe(_ peers: [String], _ stamp: ChangeStamp) {
        for peer in peers {
            change.probe(peer, stamp) { [self] reply in
                let replies = progress.withLock { progress in
                    progress.replies.append((peer, reply))
                    return progress.replies
                }
                guard replies.count == peers.count else { return }
                var combined = AttemptResult(Outcome?.none, replies)
                combined.mayHaveEffect = false
                // If the local replica is read-only, let it report that error instead of a peer's
                // refusal.
                if replica.volume.isReadOnly { combined.refuser = nil }
                guard combined.refuser == nil, !combined.endsEpoch else {
                    return recover(combined, in: stamp.epoch)
                }
                replica.confirmedAt.store(host.environment.wallClock, ordering: .relaxed)
                attempt()
            }
        }
    }

    private func noteRefusal(by peer: String) {
        let until = host.environment.now + Self.refusalTime
        replica.state.withLock { $0.refusal = (peer, until) }
    }

    private func apply(_ stamp: ChangeStamp, isRepeated: Bool, with peers: [String]) {
        let isConditional = change.isConditional
        let apply = { @Sendable [change] done in change.apply(isRepeated: isRepeated, done) }
        host.apply(change.key, stamp, to: replica, apply) { [self] result in
            var count = 1
            // The peers get a conditional change only if it has succeeded here. Otherwise no reply
            // of theirs is awaited.
            if isConditional {
                if case .success = result { send(stamp, to: peers) } else { count += peers.count }
            }
            recordReplies(count, stamp.epoch) { $0.local = result }
        }
        if !isConditional { send(stamp, to: peers) }
    }

    private func send(_ stamp: ChangeStamp, to peers: [String]) {
        for peer in peers {
            change.send(to: peer, stamp) { [self] reply in
                recordReplies(1, stamp.epoch) { $0.replies.append((peer, reply)) }
            }
        }
    }

    /// Notes `count` of the awaited replies; after the last one, finishes or retries the change.
    private func recordReplies(_ count: Int, _ epoch: UInt64, _ note: (inout Progress) -> Void) {
        let all = progress.withLock { progress -> Progress? in
            note(&progress)
            progress.pending -= count
            return progress.pending == 0 ? progress : nil
        }
        guard let all, let local = all.local else { return }
        let allApplied = all.replies.allSatisfy {
            if case .success = $0.reply { true } else { false }
        }
        if case .success = local, allApplied {
            progress.withLock { $0.partialEpoch = nil }
            replica.confirmedAt.store(all.triedAt, ordering: .relaxed)
            return finish(local)
        }
        recover(AttemptResult(local, all.replies), in: epoch)
    }

    /// Retries or fails the change after an attempt that did not succeed on every member.
    private func recover(_ combined: AttemptResult, in epoch: UInt64) {
        progress.withLock { progress in
            if combined.mayHaveEffect {
                progress.partialEpoch = epoch
                progress.isRepeated = true
            }
            if !combined.text.isEmpty { progress.lastFailure = combined.text }
            progress.repetitions += 1
        }
        for peer in combined.failedPeers {
            host.monitor.suspect(peer) { [host] in host.isPeer(peer) }
        }
        if let newest = combined.newest { host.versions.withLock { $0.learn(newest) } }
        if let error = combined.localError, !hasWithdrawn(after: error) {
            // If a retry fails its precondition, a newer change has overwritten the first attempt.
            // The newer change either reaches all members or suspends the epoch itself, so the
            // partly applied first attempt is no longer a reason to suspend the epoch. But a member
            // that has only the first attempt must not take it for settled.
            if case .local(.conditionFailed) = error, !replica.settlesReads {
                progress.withLock { $0.partialEpoch = nil }
            }
            return finish(.failure(error))
        }
        if let peer = combined.refuser {
            if combined.mayHaveEffect { noteRefusal(by: peer) }
            return finish(.failure(.replicas(combined.text)))
        }
        if combined.endsEpoch { suspend(epoch) }
        guard host.environment.now < deadline() else {
            return giveUp("could not replicate the change")
        }
        // Add jitter, so that two servers writing one key do not keep superseding each other.
        let span = UInt64(1) << UInt64(min(progress.withLock { $0.repetitions }, 7))
        let pause = combined.endsEpoch ? 0 : host.environment.random() % span
        host.environment.after(.milliseconds(pause)) { [self] in attempt() }
    }

    /// Returns whether the local disk has failed the change, and the other members may take it.
    private func hasWithdrawn(after error: ChangeError) -> Bool {
        guard case .local(let cause) = error, !cause.isRefusal else { return false }
        return !host.withdraw(replica.volume).isEmpty
    }

    private func deadline() -> Duration {
        let now = host.environment.now
        return progress.withLock { progress in
            let deadline = progress.deadline ?? now + ReplicaHost.changeTimeout
            progress.deadline = deadline
            return deadline
        }
    }

    private func suspend(_ epoch: UInt64) {
        if replica.suspend(epoch) { host.environment.statusChanged() }
    }

    private func giveUp(_ what: String) {
        let failure = progress.withLock { $0.lastFailure }
        let cause = failure.isEmpty ? "" : " (\(failure))"
        finish(.failure(.busy("volume \(ref.volume) \(what)\(cause): try again")))
    }

    private func unlockKey() {
        let (heldLock, partialEpoch) = progress.withLock { progress in
            defer { progress.holdsKeyLock = false }
            return (progress.holdsKeyLock, progress.partialEpoch)
        }
        guard heldLock else { return }
        // The audit must know why the members differ in this key, or it reports them as diverged.
        if let partialEpoch {
            replica.state.withLock { [key = change.key] state in
                if state.stampEpoch == partialEpoch { state.partialKeys?.insert(key) }
            }
        }
        // A reader finds the key in one place or the other, because it enters `partialKeys` first.
        if replica.settlesReads { replica.change { $0.unsettled.endCoordinating(change.key) } }
        host.coordinated.leave(ref, host.environment)
    }

    /// Suspends the epoch if only some members may have the change, then unblocks the key.
    private func suspendIfPartialAndUnlock() {
        if let epoch = progress.withLock({ $0.partialEpoch }) { suspend(epoch) }
        unlockKey()
    }

    private func finish(_ outcome: Outcome) {
        suspendIfPartialAndUnlock()
        completion(outcome)
    }
}

/// The combined outcome of one attempt on all members.
private struct AttemptResult {
    /// Whether some member has applied the change, or still may.
    var mayHaveEffect = false
    /// Whether a member did not respond, or is in another epoch.
    var endsEpoch = false
    /// A member that refused the change.
    var refuser: String?
    /// The members that refused the change or did not respond.
    var failedPeers: [String] = []
    var localError: ChangeError?
    /// The version that the next attempt must exceed.
    var newest: UInt64?
    var text = ""

    /// Combines the local result, which is `nil` for a probe, with the peers' responses.
    init(
        _ local: ChangeOutcome<ChangeReceipt>?,
        _ replies: [(peer: String, reply: ChangeOutcome<Void>)]
    ) {
        switch local {
        case nil: break
        case .success: mayHaveEffect = true
        case .failure(.superseded(let version)): newest = version
        case .failure(.wrongEpoch): endsEpoch = true
        case .failure(.local(let error)) where error.isRefusal: localError = .local(error)
        case .failure(let error):
            localError = error
            mayHaveEffect = true
        }
        var lines: [String] = []
        for (peer, reply) in replies {
            switch reply {
            case .success: mayHaveEffect = true
            // A request that was sent twice can get `overloaded` or `superseded` although the peer
            // applied it the first time.
            case .failure(.overloaded): mayHaveEffect = true
            case .failure(.superseded(let version)):
                newest = max(newest ?? 0, version)
                mayHaveEffect = true
            case .failure(.wrongEpoch):
                endsEpoch = true
                // The same holds here, and after a local refusal no retry would end the epoch.
                if localError != nil { mayHaveEffect = true }
                lines.append("\(peer): its replica is not active")
            case .failure(.refused(let reason)):
                refuser = peer
                failedPeers.append(peer)
                lines.append("\(peer): \(reason)")
            case .failure(let reason):
                mayHaveEffect = true
                endsEpoch = true
                failedPeers.append(peer)
                lines.append("\(peer): \(reason)")
            }
        }
        text = lines.sorted().joined(separator: "; ")
    }
}
