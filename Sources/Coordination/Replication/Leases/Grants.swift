import Locks
import Model
import ReplicaControl

/// The latest confirmation that a server has from each other server, for all their common volumes.
final class Grants: Sendable {
    /// Who has confirmed a replica.
    enum Grantor: Hashable, Sendable {
        case member(String)
        /// The leader, which knows a holder by its directory.
        case leader(DirectoryID)
    }

    private struct State {
        var latest: [Grantor: (term: UInt64, end: Duration)] = [:]
        /// The lists of members that are being asked ahead of time.
        var renewing: Set<[String]> = []
    }

    private let state = Mutex(State())

    func note(_ grant: LeaseGrant, from grantor: Grantor, until end: Duration) {
        guard grant.term != 0 else { return }
        state.withLock { state in
            if end >= (state.latest[grantor]?.end ?? .zero) {
                state.latest[grantor] = (grant.term, end)
            }
        }
    }

    /// Returns until when the confirmation that a replica has got in `term` was extended.
    func end(of term: UInt64?, from grantor: Grantor) -> Duration {
        guard let latest = state.withLock({ $0.latest[grantor] }), latest.term == term else {
            return .zero
        }
        return latest.end
    }

    /// Returns `false` if another volume with these members is renewing the lease already.
    func beginRenewal(with members: [String]) -> Bool {
        state.withLock { $0.renewing.insert(members).inserted }
    }

    func endRenewal(with members: [String]) { state.withLock { _ = $0.renewing.remove(members) } }
}
