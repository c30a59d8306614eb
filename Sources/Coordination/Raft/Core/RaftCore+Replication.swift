extension RaftCore {
    /// The maximum number of messages to one follower per call of `sendAppends`.
    private static let appendBurstLimit = 1024

    /// Sends each follower its missing entries, as far as its in-flight window allows.
    mutating func sendAppends() {
        for position in leadership.peers.indices {
            var peer = leadership.peers[position]
            var budget = RaftCore.appendBurstLimit
            while budget > 0, sendNext(to: &peer) { budget -= 1 }
            leadership.peers[position] = peer
        }
    }

    /// Sends a follower at most one append, and returns whether another may follow.
    private mutating func sendNext(to peer: inout Peer) -> Bool {
        guard peer.flow != .snapshot else { return false }
        guard let previousTerm = log.term(at: peer.next - 1) else {
            requestSnapshot(for: &peer)
            return false
        }
        if peer.flow == .probe {
            guard !peer.isProbeSent else { return false }
            sendAppend(
                to: &peer, previousTerm: previousTerm, entries: entriesToSend(from: peer.next))
            peer.isProbeSent = true
            return false
        }
        guard peer.inFlight.count < settings.appendsInFlight else { return false }
        guard peer.next <= log.lastIndex else {
            guard peer.isAppendDue || peer.sentCommit < min(commit, peer.next - 1) else {
                return false
            }
            sendAppend(to: &peer, previousTerm: previousTerm, entries: [])
            return false
        }
        let entries = entriesToSend(from: peer.next)
        sendAppend(to: &peer, previousTerm: previousTerm, entries: entries)
        peer.next += LogIndex(entries.count)
        peer.inFlight.append(peer.next - 1)
        return true
    }

    private mutating func sendAppend(to peer: inout Peer, previousTerm: Term, entries: [Entry]) {
        let previous = peer.next - 1
        send(
            .append(
                previousIndex: previous, previousTerm: previousTerm, commit: commit,
                entries: entries),
            to: peer.id)
        peer.isAppendDue = false
        peer.sentCommit = min(commit, previous + LogIndex(entries.count))
    }

    /// Returns the entries from `index` that fit in one append; the first may exceed the size
    /// limit.
    private func entriesToSend(from index: LogIndex) -> [Entry] {
        var entries: [Entry] = []
        var bytes = 0
        for entry in log.slice(index, through: log.lastIndex) {
            bytes += entry.cost
            guard entries.count < settings.appendEntries,
                entries.isEmpty || bytes <= settings.appendBytes
            else { break }
            entries.append(entry)
        }
        return entries
    }

    /// Asks the driver to make a snapshot for a follower that needs entries lost to log compaction.
    ///
    /// The request goes into ``Ready/wantSnapshot``. Does nothing while the follower is not
    /// responding.
    private mutating func requestSnapshot(for peer: inout Peer) {
        guard peer.isHeard, isAlive(peer) else { return }
        peer.flow = .snapshot
        peer.snapshotSince = now
        out.wantSnapshot.append(peer.id)
    }

    /// Sends a snapshot from ``makeSnapshot(index:state:pages:)`` to a follower listed in
    /// ``Ready/wantSnapshot``.
    public mutating func send(_ snapshot: Snapshot, to peer: NodeID) {
        guard role == .leader, let position = leadership.position(of: peer),
            leadership.peers[position].flow == .snapshot, snapshot.index >= log.baseIndex
        else { return }
        leadership.peers[position].snapshotSince = now
        send(.snapshot(snapshot), to: peer)
    }

    /// Reports that messages to a follower were dropped, so that the leader resends from its match
    /// index.
    public mutating func unreachable(_ id: NodeID) {
        guard role == .leader, let position = leadership.position(of: id) else { return }
        leadership.peers[position].probe()
    }
}
