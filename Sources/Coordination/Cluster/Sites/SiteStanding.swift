package import Allocation
import ReplicaControl
import Locks

/// What one leader knows about whether the other site has taken over without telling it.
///
/// A role is *confirmed* by the other site's answer, by a mirror process that copies from this site,
/// or by the command that has given the role. Times count from the start of the leader's term.
package final class SiteStanding: Sendable {
    /// How long a fenced site serves reads after it has last heard that a switchover is under way.
    private static let switchoverLease = Duration.seconds(10)
    /// The age of a confirmation at which a fenced site asks the other one.
    private static let renewalAge = Duration.seconds(2)
    /// How long a leader that has followed another may lack a confirmation and still be healthy.
    private static let electionGrace = Duration.seconds(10)

    /// Whether the site was without a leader for so long that it may have been given up.
    private let followsOutage: Bool
    /// When the last two roles were confirmed; the earlier one holds until the later is committed.
    private let confirmations = Mutex<[(state: SiteState, at: Duration)]>([])

    init(followsOutage: Bool) { self.followsOutage = followsOutage }

    func confirm(_ state: SiteState, at time: Duration) {
        confirmations.withLock { all in
            let latest = max(time, all.last { $0.state == state }?.at ?? time)
            all = Array(all.filter { $0.state != state }.suffix(1)) + [(state, latest)]
        }
    }

    /// Withdraws the confirmation of a fenced site, because the other one has gone on without it.
    func dismiss(_ state: SiteState) {
        confirmations.withLock { $0.removeAll { $0.state == state } }
    }

    private func age(of state: SiteState, at now: Duration) -> Duration? {
        confirmations.withLock { all in all.last { $0.state == state }.map { now - $0.at } }
    }

    /// Returns whether a primary has to hold changes, or a fenced site to refuse reads.
    package func isInDoubt(_ record: SiteRecord, at now: Duration) -> Bool {
        switch record.state.role {
        case .primary:
            followsOutage && now < SiteState.longestHold && age(of: record.state, at: now) == nil
        case .fenced:
            !record.isPlanned
                || (age(of: record.state, at: now).map { $0 >= Self.switchoverLease } ?? true)
        case .none, .standby: false
        }
    }

    /// Returns whether status has to say that a primary does not know its role.
    func isUnconfirmed(_ state: SiteState, at now: Duration) -> Bool {
        state.role == .primary && age(of: state, at: now) == nil
            && (followsOutage || now >= Self.electionGrace)
    }

    /// Returns whether the leader should ask the other site for its role.
    package func needsAnswer(_ record: SiteRecord, at now: Duration) -> Bool {
        let age = self.age(of: record.state, at: now)
        return switch record.state.role {
        case .primary: age == nil
        case .fenced: record.isPlanned && (age.map { $0 >= Self.renewalAge } ?? true)
        case .none, .standby: false
        }
    }
}
