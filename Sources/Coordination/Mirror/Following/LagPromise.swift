import ReplicaControl
import Replication
import Synchronization

/// Checks the promise that the reported lag makes: the standby has every change that is older than
/// the lag.
///
/// The promise is broken if a comparison finds that the standby lacks such a change, as after the
/// loss of a disk. The lag is then unknown until the volume has caught up.
final class LagPromise: Sendable {
    /// The standby should have every change from before this time.
    private let time: Duration
    /// The same time on the wall clock of the source's leader, by which most keys are ruled out
    /// cheaply.
    private let unixTime: Duration
    private let broken = Atomic(false)

    /// Returns `nil` while the lag is unknown.
    init?(_ round: Follower.Round) {
        guard let lag = [round.source, round.standby].compactMap(\.overview.status.lag).min() else {
            return nil
        }
        time = round.startedAt - lag - Verdict.tolerance
        unixTime = .seconds(round.source.overview.unixSeconds) - lag
    }

    var isBroken: Bool { broken.load(ordering: .relaxed) }

    /// Looks among the differing rows of a comparison for a change that the standby should already
    /// have.
    func check(
        _ rows: [ReplicaDiff.Row], on source: SiteReplica, _ environment: any MirrorEnvironment
    ) async throws(StepError) {
        guard !isBroken else { return }
        let old = rows.filter { row in
            guard let state = row.own, !state.isDamaged, .nanoseconds(state.appendTime) < unixTime
            else { return false }
            // If the standby's record is the later one, it is the primary that has gone back.
            return row.others[0].map {
                $0.content != state.content && $0.appendTime < state.appendTime
            } ?? true
        }.map(\.key)
        let states = try await KeyStates(old, on: source, environment)
        let times = old.compactMap { states[$0] }.filter { !states.hasExpired($0) }.compactMap(
            states.time)
        if times.contains(where: { $0 < time }) { broken.store(true, ordering: .relaxed) }
    }
}
