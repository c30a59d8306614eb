// The follower's side of log replication: appends, heartbeats and snapshots from the leader.
extension RaftCore {
    /// Handles entries from the leader.
    ///
    /// They are rejected, with a hint where to resume, unless this log has the entry before them.
    mutating func append(
        from leader: NodeID, previousIndex: LogIndex, previousTerm: Term, commit: LogIndex,
        entries: [Entry]
    ) throws(RaftCodingError) {
        try check(entries, after: previousIndex, previousTerm, from: leader)
        let (lastIndex, isOverflow) = previousIndex.addingReportingOverflow(
            LogIndex(entries.count))
        guard !isOverflow else { return }
        // Committed entries always match and may have been compacted, so the consistency check
        // skips them.
        if previousIndex >= self.commit, log.term(at: previousIndex) != previousTerm {
            let hint = log.lastIndex(
                upTo: min(previousIndex, log.lastIndex), withTermUpTo: previousTerm)
            let hintIndex = max(hint, self.commit)
            reply(
                .appendRejected(
                    rejected: previousIndex, hintIndex: hintIndex,
                    hintTerm: log.term(at: hintIndex) ?? 0, heard: heardRound),
                to: leader)
            return
        }
        for entry in entries where entry.index > log.baseIndex {
            if let known = log[entry.index] {
                if known.term == entry.term {
                    try checkSame(known, entry)
                    continue
                }
                try truncate(from: entry, leader: leader)
            }
            try take(entry)
        }
        leaderMatch = max(leaderMatch, lastIndex)
        // Entries beyond this message may be from another leader and must not be committed.
        setCommit(min(commit, lastIndex))
        acknowledge(max(lastIndex, min(self.commit, leaderMatch)), to: leader)
    }

    /// Checks that the entries are contiguous, have known types, and have valid, nondecreasing
    /// terms.
    private func check(
        _ entries: [Entry], after index: LogIndex, _ term: Term, from leader: NodeID
    ) throws(RaftCodingError) {
        var index = index
        var term = term
        for entry in entries {
            guard index < .max, entry.index == index + 1, entry.term >= term,
                entry.term <= self.term
            else {
                throw .invalid(
                    what: "an append from node \(leader)", field: "the entry after \(index)",
                    value: "entry \(entry.index) of term \(entry.term) after term \(term)")
            }
            _ = try entry.knownType()
            index = entry.index
            term = entry.term
        }
    }

    /// Throws if `entry` is a genesis entry (the first entry of a log) and differs from `known`.
    ///
    /// Every cluster's genesis has index 1 and term 1, so only its content reveals another cluster.
    private func checkSame(_ known: Entry, _ entry: Entry) throws(RaftCodingError) {
        guard entry.type != EntryType.genesis.rawValue || known == entry else {
            throw .invalid(
                what: "entry \(entry.index)", field: "the cluster's genesis",
                value: "different from the one in this node's log")
        }
    }

    /// Removes the entry that conflicts with `entry`, and all later ones; throws if it is
    /// committed.
    private mutating func truncate(from entry: Entry, leader: NodeID) throws(RaftCodingError) {
        guard entry.index > commit else {
            throw .invalid(
                what: "an append from node \(leader)", field: "entry \(entry.index)",
                value: "of term \(entry.term): it conflicts with a committed entry")
        }
        log.truncate(from: entry.index)
        history.truncate(from: entry.index)
        persistence.truncated(from: entry.index)
    }

    /// Appends an entry, and records the membership that it sets, if any.
    private mutating func take(_ entry: Entry) throws(RaftCodingError) {
        let record = try history.record(for: entry)
        log.append(entry)
        guard let record else { return }
        history.append(record)
        if record.membership[id] != nil { removedAt = nil }
    }

    /// Handles a heartbeat, which advances the commit index as far as this log is known to match
    /// the leader's.
    mutating func heartbeat(from leader: NodeID, commit: LogIndex, sequence: UInt64) {
        setCommit(min(commit, leaderMatch, log.lastIndex))
        heardRound = max(heardRound, sequence)
        reply(.heartbeatReply(sequence: sequence), to: leader)
    }

    /// Handles a snapshot from the leader, which replaces the log unless the log already has its
    /// last entry.
    mutating func install(_ snapshot: Snapshot, from leader: NodeID) throws(RaftCodingError) {
        if let identity = history.latest.identity, identity.cluster != snapshot.identity.cluster {
            throw .invalid(
                what: "a snapshot from node \(leader)", field: "the cluster",
                value: "\(snapshot.identity.cluster), this node is in \(identity.cluster)")
        }
        guard snapshot.term <= term else {
            throw .invalid(
                what: "a snapshot from node \(leader)", field: "its term",
                value: "\(snapshot.term) in a message of term \(term)")
        }
        guard snapshot.index > commit else {
            leaderMatch = max(leaderMatch, commit)
            acknowledge(commit, to: leader)
            return
        }
        if log.term(at: snapshot.index) == snapshot.term {
            // The log already contains the snapshot's last entry, so keep the log.
            leaderMatch = max(leaderMatch, snapshot.index)
            setCommit(snapshot.index)
            acknowledge(snapshot.index, to: leader)
            return
        }
        // The leader resends a snapshot that is not acknowledged soon. Ignore this snapshot while
        // an earlier one is being written, or a slow disk would never finish writing any.
        guard !persistence.outstanding.contains(where: { $0.snapshot != nil }) else { return }
        let wasMember = history.asOf(commit).membership[id] != nil
        log = EntryLog(baseIndex: snapshot.index, baseTerm: snapshot.term)
        history = MembershipHistory(
            .init(
                index: snapshot.index, identity: snapshot.identity,
                membership: snapshot.membership))
        persistence.replaced(by: snapshot)
        install = nil
        commit = snapshot.index
        leaderMatch = snapshot.index
        if snapshot.membership[id] != nil {
            removedAt = nil
        } else if wasMember {
            removedAt = snapshot.index
        }
        acknowledge(snapshot.index, to: leader)
    }

    /// Raises the commit index; a lower index is ignored.
    mutating func setCommit(_ index: LogIndex) {
        guard index > commit else { return }
        let old = commit
        commit = index
        if role == .leader { leadership.committed(log.slice(old + 1, through: index)) }
        noteRemoval(from: old)
    }
}
