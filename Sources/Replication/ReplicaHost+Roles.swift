package import Needles
internal import ReplicaControl
internal import Synchronization

/// What a replica is to its volume, as far as it knows; decides what a tool may do to it.
package enum ReplicaRole: Sendable, Hashable {
    /// The masters keep no catalog, or the volume is in compatibility mode: replicas may differ.
    case compatibility
    /// It has every acknowledged change, and so have these other members (`host:port`).
    case member(peers: [String])
    /// The leader has said that it is no member.
    case outsider
    /// It waits for the leader, and may well be a member.
    case undecided
}

extension ReplicaHost {
    /// The role of an open volume.
    package func role(of volume: Volume) -> ReplicaRole {
        guard let replica = replica(volume) else { return .undecided }
        return replica.state.withLock { state in
            if state.isUnmanaged || state.status.phase == .compatibility { return .compatibility }
            if state.standby?.isMember == false { return .outsider }
            return state.status.phase.isServing ? .member(peers: state.peers) : .undecided
        }
    }
}
