/// How the core hands its pending work to its driver: what to persist, send, apply and compact.
extension RaftCore {
    /// The status fields whose change sets ``Ready/isStatusChanged``.
    struct ReportedStatus: Sendable, Hashable {
        var role: RaftRole
        var term: Term
        var leader: NodeID?
        var hasCommittedInTerm: Bool
        var removedAt: LogIndex?
        var membership: MembershipHistory.Record
        var regressed: [NodeID]
    }

    /// Returns and clears the pending work, or returns `nil` if there is none.
    public mutating func ready() -> Ready? {
        if role == .leader { sendAppends() }
        assert(appliedIndex <= applying && applying <= commit, "only committed entries are applied")
        assert(commit <= log.lastIndex, "the log has every committed entry")
        assert(persistence.durableIndex <= log.lastIndex, "only entries of the log are durable")
        assert(log.lastTerm <= term, "no entry is from a future term")
        assert(history.latest.index <= log.lastIndex, "a membership ends with its entry")
        var ready = Ready()
        let hardState = HardState(term: term, vote: vote, commit: commit)
        ready.persist = persistence.next(
            log: log, hardState: hardState, isProbe: isDiskProbeDue, now: now)
        ready.send = out.send
        ready.sendAfterPersist = out.afterPersist
        ready.wantSnapshot = out.wantSnapshot
        out = Outbox()
        if let snapshot = install {
            ready.install = snapshot
            install = nil
            applying = max(applying, snapshot.index)
            appliedIndex = max(appliedIndex, snapshot.index)
        }
        // Entries are applied once they are both committed and durable here, in batches of limited
        // size.
        let end = min(commit, persistence.durableIndex)
        catchUp.reached(end, now: now)
        if applying < end, applying >= log.baseIndex {
            let full = log.firstIndex(costing: settings.applyBytes, after: applying)
            let last = min(end, max(full, applying + 1))
            assert(last <= persistence.durableIndex, "only durable entries are applied")
            ready.apply = Array(log.slice(applying + 1, through: last))
            applying = last
        }
        ready.compact = compaction()
        let shown = ReportedStatus(
            role: role, term: term, leader: leader, hasCommittedInTerm: hasCommittedInTerm,
            removedAt: removedAt, membership: history.latest,
            regressed: leadership.peers.filter(\.hasRegressed).map(\.id))
        ready.isStatusChanged = shown != self.shown
        self.shown = shown
        return ready == Ready() ? nil : ready
    }

    /// Returns the index up to which the log should be compacted, or `nil` if no compaction is due.
    ///
    /// The log keeps its last `keptEntries`. It is compacted every `compactionInterval` entries, or
    /// at once when it has grown to twice `keptBytes`.
    private mutating func compaction() -> LogIndex? {
        let kept = LogIndex(max(settings.keptEntries, 0))
        var target = appliedIndex - min(appliedIndex, kept)
        let done = max(log.baseIndex, compactAsked)
        let surplus = log.cost(after: done, through: appliedIndex) - settings.keptBytes
        if surplus > settings.keptBytes {
            target = max(target, log.firstIndex(costing: surplus, after: done))
        } else if target <= done + LogIndex(max(settings.compactionInterval, 0)) {
            return nil
        }
        compactAsked = target
        return target
    }
}
