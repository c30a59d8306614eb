/// The leader's replication state for one follower.
struct Peer: Sendable {
    /// How entries are sent.
    enum Flow: Sendable, Hashable {
        /// One append at a time, until the follower accepts one.
        case probe
        /// Appends are pipelined without waiting for responses.
        case replicate
        /// No appends, because the follower needs a snapshot first.
        case snapshot
    }

    let id: NodeID
    /// The highest index known to be durably replicated on the follower.
    var match: LogIndex = 0
    /// The next index to send.
    var next: LogIndex
    var flow = Flow.probe
    /// Whether an append is in flight in the `probe` state.
    var isProbeSent = false
    /// The last index of each append in flight in the `replicate` state, in ascending order.
    var inFlight: [LogIndex] = []
    /// Whether to send an append even if there are no new entries.
    var isAppendDue = false
    /// The commit index sent with the last append, capped at the index of that append's last entry.
    var sentCommit: LogIndex = 0
    /// When a snapshot was last requested or sent for the follower.
    var snapshotSince: Milliseconds = 0
    /// When the follower last responded; initially, when tracking began.
    var alive: Milliseconds
    /// When ``match`` last advanced, for detecting a stalled follower.
    ///
    /// The time is also refreshed while the follower is up to date or down, because neither is a
    /// stall.
    var advancedAt: Milliseconds
    /// Whether the follower has responded in this term.
    var isHeard = false
    /// The last heartbeat round that the follower acknowledged.
    var sequence: UInt64 = 0
    /// The last heartbeat round that had been sent when ``match`` advanced.
    var matchedIn: UInt64 = 0
    var hasRegressed = false

    init(id: NodeID, next: LogIndex, now: Milliseconds) {
        self.id = id
        self.next = next
        alive = now
        advancedAt = now
    }

    mutating func probe() {
        flow = .probe
        next = match + 1
        isProbeSent = false
        inFlight = []
    }

    /// Handles a successful append up to `index`.
    ///
    /// `base` is the leader's last compacted index, and `round` the last heartbeat round sent.
    mutating func acknowledged(_ index: LogIndex, base: LogIndex, round: UInt64) {
        guard index >= match else { return }
        if index > match { matchedIn = round }
        match = index
        switch flow {
        case .probe:
            flow = .replicate
            next = index + 1
            isProbeSent = false
        case .replicate:
            next = max(next, index + 1)
            if let open = inFlight.firstIndex(where: { $0 > index }) {
                inFlight.removeFirst(open)
            } else {
                inFlight.removeAll(keepingCapacity: true)
            }
        case .snapshot:
            guard index >= base else { return }
            flow = .replicate
            next = index + 1
            inFlight = []
        }
    }

    /// Handles the rejection of an append whose previous index was `rejected`.
    ///
    /// `retry` is the previous index to try next, and `heard` the last heartbeat round that the
    /// follower had received.
    mutating func refused(_ rejected: LogIndex, retry: LogIndex, heard: UInt64) {
        guard flow != .snapshot else { return }
        if rejected <= match {
            // A rejection of acknowledged entries is normally a delayed message. But if it cites a
            // heartbeat sent after the acknowledgement arrived, the follower has lost entries.
            guard heard > matchedIn else { return }
            hasRegressed = true
            match = 0
            probe()
        } else if flow == .replicate {
            return probe()
        } else {
            guard rejected == next - 1, isProbeSent else { return }
            isProbeSent = false
        }
        next = max(match, min(retry, rejected - min(rejected, 1))) + 1
    }
}
