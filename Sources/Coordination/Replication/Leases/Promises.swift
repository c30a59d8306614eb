import Locks
import Model
import Needles
import ReplicaControl

/// The leases that a replica has confirmed to other members, and so has to wait out.
///
/// No change is acknowledged unless every member has taken it. So one member that delays its
/// activation keeps a whole epoch from going on without the holder of a lease.
struct Promises {
    /// The promises of all replicas of a server, by the holder's address.
    ///
    /// A replica takes this lock inside its own, so that no confirmation can follow its revocation.
    final class Shared: Sendable {
        let terms = Mutex(LeaseTerms<String>())
    }

    private let id: VolumeID
    private let shared: Shared
    /// The members that may get a confirmation.
    private var confirmable: [String] = []
    /// What the replica may have promised before it was opened, and to which members, if it knows.
    private let inherited: (peers: [String], end: Duration)?

    init(of volume: Volume, openedAt now: Duration, sharing shared: Shared) {
        id = volume.id
        self.shared = shared
        inherited = volume.replicaFile.flatMap {
            $0.hasUsedEpochs ? ($0.peers, now + LeaseRequest.promiseTime) : nil
        }
    }

    /// Confirms `peer` if it is another member, and then promises not to go on without it for a while.
    func confirm(_ peer: String, _ environment: any ReplicaEnvironment) -> LeaseGrant? {
        guard confirmable.contains(peer) else { return nil }
        let now = environment.now
        return shared.terms.withLock { $0.confirm(peer, in: id, now: now) { environment.random() } }
    }

    /// Stops confirming the members that an epoch leaves out, and returns when that epoch may begin.
    ///
    /// `copies` is the number of replicas that the volume should have.
    mutating func end(except peers: [String], copies: Int) -> Duration {
        let known = revoke(except: peers)
        guard let inherited, Self.mayLeaveOut(inherited.peers, with: peers, copies: copies) else {
            return known
        }
        return max(known, inherited.end)
    }

    /// Returns whether an epoch with `peers` may leave out a replica that holds a lease.
    ///
    /// The `earlier` members may be outdated, so any epoch that lacks a replica counts.
    static func mayLeaveOut(_ earlier: [String], with peers: [String], copies: Int) -> Bool {
        peers.count + 1 < copies || !earlier.allSatisfy(peers.contains)
    }

    /// Stops confirming all members but `peers`, also by way of other volumes.
    @discardableResult
    mutating func revoke(except peers: [String]) -> Duration {
        confirmable.removeAll { !peers.contains($0) }
        return shared.terms.withLock { [id] in $0.revoke(in: id, except: peers) }
    }

    /// Begins to confirm the members of a new epoch, once the time from ``end(except:copies:)`` has come.
    mutating func begin(with peers: [String]) { confirmable = peers }
}
