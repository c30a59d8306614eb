import Raft
import Synchronization

/// The peer issues and the departure callback, shared between the driver and other threads.
final class PeerWatch: Sendable {
    let issues = Mutex<[PeerIssue]>([])
    /// See ``RaftNode/onDeparture(_:)``.
    let depart = Mutex<(@Sendable (Departure) -> Void)?>(nil)
}
