internal import Model
internal import Needles
internal import ReplicaControl

/// Decides what goes into a replica's ``ReplicaFile``, and which writes have to be synced.
///
/// A lost update only takes a proof away, so most are not synced. All methods block.
struct ReplicaRecorder: Sendable {
    let volume: Volume
    /// The checksum of the id of the directory that has the volume.
    let directory: UInt64

    init(_ volume: Volume, _ environment: any ReplicaEnvironment) {
        self.volume = volume
        directory = environment.directoryID(of: volume).stableHash
    }

    /// Records a replica that takes changes without ever being activated.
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

    /// The epoch of compatibility mode vouches for nothing, but it shows that a restored catalog is out of date.
    func activate(epoch: UInt64, peers: [String]) throws(NeedleError) {
        try volume.updateReplicaFile { file in
            let old = file
            var new = ReplicaFile(directory: directory, wasActive: true)
            (new.epoch, new.peers) = (epoch, peers)
            file = new
            return old.map { !$0.wasActive || $0.directory != directory } ?? false
        }
    }

    /// Records that the replica is no member: it takes no changes after a restart, and no member's place.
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
