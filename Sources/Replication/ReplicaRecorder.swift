internal import Model
internal import Needles
internal import ReplicaControl

/// Updates a replica's ``ReplicaFile``, and decides which updates are synced.
///
/// Most are not: a lost update only removes evidence that the replica is current. Each update
/// closure returns whether to sync. All methods block.
struct ReplicaRecorder: Sendable {
    let volume: Volume
    /// The hash of the id of the volume's directory.
    let directory: UInt64

    init(_ volume: Volume, _ environment: any ReplicaEnvironment) {
        self.volume = volume
        directory = environment.directoryID(of: volume).stableHash
    }

    /// Creates the file for an unreplicated volume, which accepts changes without an activation.
    func claim() throws(NeedleError) {
        try volume.updateReplicaFile { file in
            if file?.directory ?? 0 == 0 {
                file = ReplicaFile(directory: directory, wasActive: true)
            }
            return false
        }
    }

    /// Records that the replica has the content of an epoch that is about to be committed.
    func storeEpoch(_ epoch: UInt64) throws(NeedleError) {
        try volume.updateReplicaFile { file in
            file = file ?? ReplicaFile(directory: directory, wasActive: false)
            file?.epoch = epoch
            return true
        }
    }

    /// Records the epoch and peers of an activation.
    ///
    /// In compatibility mode the epoch proves nothing about the content, but still reveals that a
    /// restored catalog is stale.
    func activate(epoch: UInt64, peers: [String]) throws(NeedleError) {
        try volume.updateReplicaFile { file in
            let old = file
            var new = ReplicaFile(directory: directory, wasActive: true)
            (new.epoch, new.peers) = (epoch, peers)
            file = new
            return old.map { !$0.wasActive || $0.directory != directory } ?? false
        }
    }

    /// Records that the replica is not a member, so that after a restart it neither accepts changes
    /// nor passes for a moved member.
    func exclude(members: [String]) throws(NeedleError) {
        if volume.replication.copies == 1 { try volume.mark() }
        try volume.updateReplicaFile { file in
            let hasMoved = file.map { $0.directory != directory } ?? false
            file?.directory = directory
            if !members.isEmpty { file?.peers = members }
            return hasMoved
        }
    }
}
