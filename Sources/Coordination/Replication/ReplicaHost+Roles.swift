package import Needles
import ReplicaControl
import Locks

/// A replica's own view of its membership, which limits what admin tools may do to it.
package enum ReplicaRole: Sendable, Hashable {
    /// The masters keep no catalog, or the volume is in compatibility mode: replicas may differ.
    case compatibility
    /// The replica is a member; `peers` are the `host:port` addresses of the other members.
    case member(peers: [String])
    /// The leader has declared that the replica is not a member.
    case outsider
    /// The replica is waiting for the leader, and may be a member.
    case undecided
}

extension ReplicaHost {
    package func role(of volume: Volume) -> ReplicaRole {
        guard let replica = replica(volume) else { return .undecided }
        return replica.state.withLock { state in
            if state.isUnmanaged || state.status.phase == .compatibility { return .compatibility }
            if state.standby?.isMember == false { return .outsider }
            return state.status.phase.isServing ? .member(peers: state.peers) : .undecided
        }
    }
}
