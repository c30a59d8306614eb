import Model
import Needles
import ReplicaControl

/// Records a replica's membership state on disk, in its ``ReplicaFile``.
///
/// Most updates are not synced here, because the volume does that before it acknowledges its next
/// change. Each update closure returns whether to sync. All methods block.
struct ReplicaRecorder: Sendable {
    let volume: Volume
    /// The hash of the id of the volume's directory.
    let directory: UInt64

    init(_ volume: Volume, _ environment: any ReplicaEnvironment) {
        self.volume = volume
        directory = environment.directoryID(of: volume).stableHash
    }

    /// Creates the ``ReplicaFile`` of an unreplicated volume.
    ///
    /// An unreplicated volume accepts changes without being activated by the leader, so it cannot
    /// rely on ``activate(_:epoch:)`` to create the file.
    func claim() throws(NeedleError) {
        try volume.updateReplicaFile { file in
            if (file?.directory ?? 0) == 0 {
                file = ReplicaFile(directory: directory, wasActive: true)
            }
            return false
        }
    }

    /// Durably records that the replica is up to date for `epoch`, before the leader commits that
    /// epoch.
    func storeEpoch(_ epoch: UInt64) throws(NeedleError) {
        try volume.updateReplicaFile { file in
            file = file ?? ReplicaFile(directory: directory, wasActive: false)
            file?.epoch = epoch
            return true
        }
    }

    /// Records the epoch and the other members when the leader activates the replica.
    ///
    /// In compatibility mode the epoch proves nothing about the content. It is still stored, so
    /// that a leader can tell when its catalog was restored from an older backup.
    func activate(_ activation: Activation, epoch: UInt64) throws(NeedleError) {
        try volume.updateReplicaFile { file in
            let old = file
            var new = ReplicaFile(directory: directory, wasActive: true)
            new.epoch = epoch
            new.peers = activation.peers
            new.recordsEveryChange = activation.recordsEveryChange
            new.goal = activation.goal?.stored ?? 0
            new.hasUsedEpochs =
                activation.mode == .epochs
                || old.map { $0.hasUsedEpochs || !$0.peers.isEmpty } == true
            file = new
            if new.goal != (old?.goal ?? 0) { return true }
            guard let old else { return false }
            // Outside the epoch protocol, ``storeEpoch(_:)`` has not synced the new epoch. With the
            // old one, a restored catalog could take the replica for a stale former member.
            if activation.mode != .epochs, old.epoch != 0, old.epoch != epoch { return true }
            return !old.wasActive || old.directory != directory
        }
    }

    /// Records that the replica is not a member, along with the addresses of the current `members`.
    ///
    /// This keeps the replica from accepting changes after a restart. It also keeps the replica
    /// from being mistaken for a member whose files were moved to this directory.
    func exclude(members: [String]) throws(NeedleError) {
        if volume.replication.copies == 1 { try volume.sealAtNextOpen() }
        try volume.updateReplicaFile { file in
            let hasMoved = file.map { $0.directory != directory } ?? false
            file?.directory = directory
            if !members.isEmpty { file?.peers = members }
            return hasMoved
        }
    }
}
