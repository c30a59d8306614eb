/// Another member, as its leader sees it.
struct Peer: Sendable {
    /// How entries are sent.
    enum Flow: Sendable, Hashable {
        /// One append at a time, until one fits.
        case probe
        /// Appends one after the other, ahead of their answers.
        case replicate
        /// None: it needs a snapshot first.
        case snapshot
    }

    let id: NodeID
    /// The last index it is known to have, durably.
    var match: LogIndex = 0
    /// The next index to send.
    var next: LogIndex
    var flow = Flow.probe
    /// Probing: an append is on its way.
    var isProbeSent = false
    /// Replicating: the last indexes of the appends on their way, rising.
    var inFlight: [LogIndex] = []
    /// An append is due even if it carries nothing.
    var isAppendDue = false
    /// The commit index it was told, as far as it could use it.
    var toldCommit: LogIndex = 0
    /// When it was asked for a snapshot.
    var snapshotSince: Milliseconds = 0
    /// When it was heard of last, at first when it came to be watched.
    var alive: Milliseconds
    /// When it last stored an entry, lacked none or was down.
    var advancedAt: Milliseconds
    /// Whether it was heard of at all.
    var isHeard = false
    /// The last heartbeat round it answered.
    var sequence: UInt64 = 0
    /// The heartbeat round at which ``match`` became known.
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

    /// It holds everything up to `index`; `base` is where the leader's log begins, `round` the last
    /// heartbeat that was sent.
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

    /// It refused an append after `rejected`; `retry` is the index after which to try again, `heard`
    /// the last heartbeat that had reached it.
    mutating func refused(_ rejected: LogIndex, retry: LogIndex, heard: UInt64) {
        guard flow != .snapshot else { return }
        if rejected <= match {
            // What it has acknowledged it cannot lack: a late answer, unless it knows of a heartbeat
            // that was sent after the acknowledgement had come.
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
