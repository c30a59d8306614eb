import Platform
import Raft
import Locks

/// The state about other masters that ``Driver`` shares with other threads.
final class PeerWatch: Sendable {
    let issues = Mutex<[PeerIssue]>([])
    /// Called when this node stops in order to join another cluster; see
    /// ``RaftNode/onDeparture(_:)``.
    let depart = Callback<Departure, Void>()
}
