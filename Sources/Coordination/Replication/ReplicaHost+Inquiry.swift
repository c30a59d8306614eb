package import Needles
package import ReplicaControl
import Locks

/// Queries about a replica's state; the results are snapshots, and grant no permission to write.
extension ReplicaHost {
    /// Returns whether and how a replica currently accepts client writes.
    package func phase(of volume: Volume) -> ReplicaPhase {
        guard let replica = replica(volume) else { return .inactive }
        let phase = replica.state.withLock { $0.isUnmanaged ? nil : $0.status.phase }
        return phase ?? (Replica.isAlone(volume) ? .single : .compatibility)
    }

    /// Returns whether a replica has every acknowledged change, so that it may say that a file is absent.
    package func isCurrent(_ volume: Volume) -> Bool {
        guard let replica = reads.readingReplica(volume),
            reads.standing(of: replica).rule == .local,
            !volume.isIncomplete
        else { return false }
        let isUncompared = replica.state.withLock { $0.isUnmanaged ? nil : $0.isUncompared }
        return isUncompared.map(!) ?? Replica.isAlone(volume)
    }

    /// Returns the addresses of the other members in this replica's epoch.
    ///
    /// Returns `nil` if there are none, or if this replica is not a witness. A result therefore
    /// also shows that this replica has every acknowledged change.
    package func members(of volume: Volume) -> [String]? {
        replica(volume)?.state.withLock { $0.otherMembers }
    }

    /// Returns whether a replica was last activated under the epoch protocol, which implies that no
    /// SeaweedFS server replicates to it.
    package func usesEpochs(_ volume: Volume) -> Bool {
        ![.single, .compatibility].contains(phase(of: volume))
            && volume.replicaFile?.peers.isEmpty == false
    }

    /// Returns the epoch in which a replica takes changes, with its other members; `nil` if it takes none.
    package func activeEpoch(of volume: Volume) -> (epoch: UInt64, peers: [String])? {
        replica(volume)?.state.withLock { state in
            switch state.status.phase {
            case .active: (state.stampEpoch, state.peers)
            case .single: (state.status.epoch, [])
            default: nil
            }
        }
    }

    /// Whether a replica is known to be a member of its volume.
    package func isMember(_ volume: Volume) -> Bool {
        replica(volume)?.state.withLock { state in
            state.isUnmanaged || state.status.isWitness || state.status.phase.isServing
                || state.standby?.isMember == true
        } ?? false
    }
}
