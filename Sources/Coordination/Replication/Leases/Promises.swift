import Model
import Needles
import ReplicaControl

/// The leases that a replica has confirmed to other members, and so has to wait out.
///
/// No change is acknowledged unless every member has taken it. So one member that delays its
/// activation keeps a whole epoch from going on without the holder of a lease.
struct Promises {
    /// The members that may get a confirmation.
    private var confirmable: [String] = []
    private var ends: [String: Duration] = [:]
    /// What the replica may have promised before it was opened, and to which members, if it knows.
    private let inherited: (peers: [String], end: Duration)?

    init(of volume: Volume, openedAt now: Duration) {
        let file = volume.kind.holdsNames ? volume.replicaFile : nil
        inherited = file.flatMap {
            $0.hasUsedEpochs ? ($0.peers, now + LeaseRequest.promiseTime) : nil
        }
    }

    /// Returns whether `peer` is another member, and if so promises not to go on without it for a while.
    mutating func confirm(_ peer: String, now: Duration) -> Bool {
        guard confirmable.contains(peer) else { return false }
        ends[peer] = now + LeaseRequest.promiseTime
        return true
    }

    /// Stops confirming the members that an epoch leaves out, and returns when that epoch may begin.
    ///
    /// `copies` is the number of replicas that the volume should have.
    mutating func end(except peers: [String], copies: Int) -> Duration {
        confirmable.removeAll { !peers.contains($0) }
        let known = ends.filter { !peers.contains($0.key) }.values.max() ?? .zero
        // The stored members may be outdated, so any epoch that lacks a replica waits.
        guard let inherited, peers.count + 1 < copies || !inherited.peers.allSatisfy(peers.contains)
        else { return known }
        return max(known, inherited.end)
    }

    /// Begins to confirm the members of a new epoch, once the time from ``end(except:copies:)`` has come.
    mutating func begin(with peers: [String]) {
        confirmable = peers
        ends = ends.filter { peers.contains($0.key) }
    }
}
