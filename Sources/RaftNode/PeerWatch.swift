import Raft
import Synchronization

/// What a node has found out about other masters, for its owner on other threads.
final class PeerWatch: Sendable {
    let issues = Mutex<[PeerIssue]>([])
    /// See ``RaftNode/onDeparture(_:)``.
    let depart = Mutex<(@Sendable (Departure) -> Void)?>(nil)
}
