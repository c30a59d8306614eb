package import Needles
package import ReplicaControl
internal import Synchronization

/// What the server may ask about a replica. The answers admit nothing: the state can change at once.
extension ReplicaHost {
    /// What a replica does with a client's change.
    package func phase(of volume: Volume) -> ReplicaPhase {
        guard let replica = replica(volume) else { return .inactive }
        let phase = replica.state.withLock { $0.isUnmanaged ? nil : $0.status.phase }
        return phase ?? (Replica.isAlone(volume) ? .single : .compatibility)
    }

    /// The other members, if this replica is a witness of an epoch and so lacks no acknowledged file.
    package func members(of volume: Volume) -> [String]? {
        replica(volume)?.state.withLock { state in
            state.status.isWitness && !state.isUnmanaged && !state.peers.isEmpty ? state.peers : nil
        }
    }

    /// Whether a replica was last activated in an epoch, in which no SeaweedFS server coordinates changes.
    package func usesEpochs(_ volume: Volume) -> Bool {
        ![.single, .compatibility].contains(phase(of: volume))
            && volume.replicaFile?.peers.isEmpty == false
    }

    /// Whether a replica is known to be a member of its volume.
    package func isMember(_ volume: Volume) -> Bool {
        replica(volume)?.state.withLock { state in
            state.isUnmanaged || state.status.isWitness || state.status.phase.isServing
                || state.standby?.isMember == true
        } ?? false
    }

    /// How many admitted changes of a replica are under way.
    package func admittedChanges(of volume: Volume) -> Int {
        replica(volume)?.state.withLock { $0.admitted } ?? 0
    }
}
