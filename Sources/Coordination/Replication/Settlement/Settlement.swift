import Locks
import Model
import Needles
import ReplicaControl

/// Finds out when the changes that a replica of names has received are on all members.
///
/// The replica sends each other member a *barrier*. That member answers once the changes that it is
/// coordinating have ended, and refuses if one has reached only some members. Of two members, the
/// receiver needs no barrier, because a change of a name is sent only after its coordinator has it.
struct Settlement: Sendable {
    /// How far the questions of one replica are.
    struct Progress {
        var isScheduled = false
        var isAsking = false
        /// Whether a read waits for the answers.
        var hasReader = false
    }

    /// The key that makes a probe a barrier; no record has it.
    static let barrierKey = HistoryMark.key
    /// How long changes are collected for one barrier, unless a read needs it sooner.
    private static let delay = Duration.milliseconds(100)
    private static let retryDelay = Duration.seconds(5)

    let host: ReplicaHost
    let replica: Replica

    private var environment: any ReplicaEnvironment { host.environment }

    /// Notes a change of another member that is about to be applied.
    func noteReceived(_ key: NeedleKey, in epoch: UInt64) {
        let count = replica.state.withLock { state in
            if state.peers.count > 1 { state.unsettled.noteReceived(key) }
            return state.unsettled.received.count
        }
        if count > UnsettledChanges.limit { endEpoch(epoch) }
        if count > 0 { schedule(after: Self.delay) }
    }

    /// Has the leader reconcile the members, which settles every change.
    func endEpoch(_ epoch: UInt64) {
        if replica.suspend(epoch) { environment.statusChanged() }
    }

    // MARK: Asking

    private func schedule(after delay: Duration) {
        let isDue = replica.state.withLock { state in
            state.unsettled.awaitsBarrier
                && !exchange(&state.settlement.isScheduled, with: true)
        }
        guard isDue else { return }
        environment.after(delay) {
            replica.state.withLock { $0.settlement.isScheduled = false }
            ask(forReader: false)
        }
    }

    /// Sends the barriers, unless some are under way; a failure `forReader` ends the epoch.
    func ask(forReader: Bool) {
        let round = replica.state.withLock {
            state -> (UnsettledChanges.Ticket, UInt64, [String])? in
            guard state.status.phase == .active, state.unsettled.awaitsBarrier else {
                return nil
            }
            if forReader { state.settlement.hasReader = true }
            guard !exchange(&state.settlement.isAsking, with: true) else { return nil }
            return (state.unsettled.lastTicket, state.stampEpoch, state.peers)
        }
        guard let (ticket, epoch, peers) = round else { return }
        let answers = Answers(count: peers.count)
        let stamp = ChangeStamp(epoch: epoch, version: 0)
        for peer in peers {
            environment.probe(peer, in: replica.volume.id, key: Self.barrierKey, stamp) { reply in
                let hasPassed: Bool
                switch reply {
                // Release 0.7 takes a barrier for a probe, and refuses its version if it has the epoch.
                case .success, .failure(.superseded): hasPassed = true
                case .failure(.wrongEpoch): hasPassed = false
                case .failure:
                    hasPassed = false
                    host.monitor.suspect(peer) { [host] in host.isPeer(peer) }
                }
                if answers.isDecided(by: hasPassed) {
                    finish(ticket, in: epoch, hasPassed: hasPassed)
                }
            }
        }
    }

    private func finish(_ ticket: UnsettledChanges.Ticket, in epoch: UInt64, hasPassed: Bool) {
        // The epoch ends before the readers wake, or they would ask again.
        if !hasPassed, replica.state.withLock({ $0.settlement.hasReader }) { endEpoch(epoch) }
        replica.change { state in
            if hasPassed { state.unsettled.settleReceived(through: ticket) }
            state.settlement.isAsking = false
            state.settlement.hasReader = false
        }
        schedule(after: hasPassed ? Self.delay : Self.retryDelay)
    }

    // MARK: Answering

    /// Answers another member's barrier.
    func answerBarrier(
        in epoch: UInt64, _ completion: @escaping @Sendable (ChangeOutcome<ChangeReceipt>) -> Void
    ) {
        let ticket = replica.state.withLock { $0.unsettled.lastTicket }
        let deadline = environment.now + ReplicaHost.changeTimeout / 2
        answer(through: ticket, in: epoch, until: deadline, completion)
    }

    private func answer(
        through ticket: UnsettledChanges.Ticket, in epoch: UInt64, until deadline: Duration,
        _ completion: @escaping @Sendable (ChangeOutcome<ChangeReceipt>) -> Void
    ) {
        let (isIntact, isBusy, generation) = replica.state.withLock { state in
            let isActive = state.status.phase == .active && state.stampEpoch == epoch
            return (
                isActive && state.partialKeys?.isEmpty == true,
                state.unsettled.isCoordinating(through: ticket), state.generation
            )
        }
        let refusal = ChangeError.wrongEpoch(replica.volume.id)
        guard isIntact else { return completion(.failure(refusal)) }
        guard isBusy else { return completion(.success(ChangeReceipt())) }
        let waits = host.wait(for: replica, since: generation, until: deadline) {
            answer(through: ticket, in: epoch, until: deadline, completion)
        }
        if !waits { completion(.failure(refusal)) }
    }
}

/// Counts the answers to the barriers of one round.
private final class Answers: Sendable {
    private let missing: Mutex<Int>

    init(count: Int) { missing = Mutex(count) }

    /// Returns `true` once: for the first refusal, or else for the last answer.
    func isDecided(by hasPassed: Bool) -> Bool {
        missing.withLock { missing in
            guard missing > 0 else { return false }
            missing = hasPassed ? missing - 1 : 0
            return missing == 0
        }
    }
}
