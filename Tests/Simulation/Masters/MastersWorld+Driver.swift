import Allocation

@testable import Raft

// What the driver of a real master does: hands over what a core wants done, in the lawful order.
extension MastersWorld {
    /// Does all a core wants done.
    func pump(_ node: Int) throws {
        let master = masters[node]
        // also when there is nothing to do: what comes next may be a change of the membership
        try checkCommit(node)
        var rounds = 0
        var isChanged = false
        while let ready = master.process?.core.ready() {
            rounds += 1
            guard rounds < 10_000 else { throw MastersViolation("a core is never done") }
            if ready.isStatusChanged {
                isChanged = true
                try statusChanged(node)
            }
            try checkCommit(node)
            try persist(ready, node)
            try send(ready.send)
            try hold(ready, node)
            if let snapshot = ready.install { try install(snapshot, node) }
            for entry in ready.apply { try apply(entry, node) }
            if let last = ready.apply.last?.index { master.process?.core.applied(last) }
            for follower in ready.wantSnapshot { sendSnapshot(node, to: follower) }
            if let index = ready.compact { try compact(node, upTo: index) }
        }
        if isWhole, isChanged { try inform(node) }
    }

    private func statusChanged(_ node: Int) throws {
        let master = masters[node]
        guard let old = master.process?.status, let new = master.process?.core.status else {
            return
        }
        master.process?.status = new
        note(4, master.id, new.term, new.commit)
        tell(node, "\(new.role) of term \(new.term), last \(new.lastIndex), commit \(new.commit)")
        if new.role == .leader { try history.acts(for: new.identity, master.id) }
        if new.role == .leader, try history.leads(master.id, new.term) {
            coverage.elections += 1
            try checkElection(node)
            watchElection(node)
            // one that was replaced and does not know it yet goes on giving out keys
            for other in masters.indices where other != node { try takeKeys(other) }
        }
        if old.role == .leader, new.role != .leader {
            coverage.stepDowns += 1
            master.process?.keys = KeyWindows()
            let waiting = master.process?.waiting ?? []
            master.process?.waiting = []
            for one in waiting { lose(one.operation) }
        }
        if new.membershipIndex < old.membershipIndex { coverage.membershipsReverted += 1 }
    }

    // MARK: Disk

    private func persist(_ ready: Ready, _ node: Int) throws {
        guard let batch = ready.persist else { return }
        let master = masters[node]
        guard let submitted = master.process?.submitted, batch.number > submitted else {
            throw MastersViolation("batch \(batch.number) after \(master.process?.submitted ?? 0)")
        }
        if batch.truncateFrom != nil { coverage.truncations += 1 }
        var previous = batch.snapshot.map(\.term)
        for entry in batch.entries {
            previous = previous ?? master.store.outlookTerm(at: entry.index - 1)
            try history.stored(entry, after: previous)
            previous = entry.term
        }
        master.process?.submitted = batch.number
        let end = batch.entries.last.map { ($0.index, $0.term) } ?? master.store.outlookLast
        master.process?.ends.append((batch.number, end.0, end.1))
        write(.batch(batch), node)
        if mutant == .countsBeforePersist {
            master.process?.core.persisted(batch.number, now: master.clock(now))
        }
    }

    func write(_ write: SimulatedStore.Write, _ node: Int) {
        let master = masters[node]
        master.store.submit(write)
        if !master.store.isCommitting { beginCommit(node) }
    }

    private func beginCommit(_ node: Int) {
        let master = masters[node]
        guard master.isRunning else { return }
        let boot = master.boots
        master.store.begin()
        let slow = master.slowUntil > now && !isCalm ? master.slowUntil - now : 0
        events.add(
            .committed(node: node, boot: boot),
            at: now + slow + extraSyncTime(node) + UInt64(100 + dice.below(weather.diskTime)))
    }

    func committed(_ node: Int, _ boot: Int) throws {
        let master = masters[node]
        guard master.isRunning, master.boots == boot, !master.isPaused else { return }
        try finishCommit(node)
    }

    func finishCommit(_ node: Int) throws {
        let master = masters[node]
        guard master.store.isCommitting else { return }
        if let fault = master.diskFault, !isCalm { return try failCommit(node, fault) }
        var last: UInt64?
        var step: Bootstrap.Persisted?
        for write in try master.store.finish(mutant?.store) {
            switch write {
            case .batch(let batch): last = batch.number
            case .snapshot(_, let index):
                coverage.compactions += 1
                master.process?.isSaving = false
                master.process?.core.compacted(to: index)
            case .pledge(let genesis):
                step = .pledge
                try pledged(master, genesis)
            case .joining: step = .joining
            case .removed: break
            }
        }
        try checkMonotone(master)
        if !master.store.isIdle { beginCommit(node) }
        if let last {
            noteStale(node, last)
            master.process?.durable = last
            master.process?.core.persisted(last, now: master.clock(now))
            try release(node, through: last)
        }
        if let step {
            master.bootstrap?.persisted(step, now: master.clock(now))
            try attend(node)
        }
        try pump(node)
    }

    /// Term and commit on disk never fall, whatever happened.
    private func checkMonotone(_ master: SimulatedMaster) throws {
        let hard = master.store.durable.hardState
        guard mutant != nil || hard.term >= master.highest.term else {
            throw MastersViolation(
                "node \(master.id): term \(hard.term) after \(master.highest.term)")
        }
        master.highest = hard
    }

    private func noteStale(_ node: Int, _ last: UInt64) {
        guard let ends = masters[node].process?.ends else { return }
        let done = ends.filter { $0.batch <= last }
        let rest = ends.filter { $0.batch > last }
        if let end = done.last,
            rest.contains(where: { $0.index <= end.index && $0.term > end.term })
        {
            coverage.staleAcknowledgements += 1
        }
        masters[node].process?.ends = rest
    }

    // MARK: Messages that wait for the disk

    private func hold(_ ready: Ready, _ node: Int) throws {
        guard !ready.sendAfterPersist.isEmpty, let process = masters[node].process else { return }
        if process.submitted == process.durable || mutant == .sendsBeforePersist {
            try send(ready.sendAfterPersist)
        } else {
            masters[node].process?.held.append((process.submitted, ready.sendAfterPersist))
        }
    }

    private func release(_ node: Int, through batch: UInt64) throws {
        while let first = masters[node].process?.held.first, first.batch <= batch {
            masters[node].process?.held.removeFirst()
            try send(first.messages)
        }
    }

    // MARK: State machine

    private func install(_ snapshot: Snapshot, _ node: Int) throws {
        let master = masters[node]
        guard let applied = master.process?.applied else { return }
        guard snapshot.index > applied else {
            throw MastersViolation("snapshot of \(snapshot.index) installed, applied is \(applied)")
        }
        coverage.snapshotsInstalled += 1
        guard let state = try? MasterState(decoding: snapshot.state) else {
            throw MastersViolation("a snapshot that cannot be read")
        }
        let digest = History.digest(state)
        if let known = history.applied[snapshot.index], known.state != digest {
            throw MastersViolation("another state in the snapshot of \(snapshot.index)")
        }
        master.process?.state = state
        master.process?.applied = snapshot.index
    }

    private func apply(_ entry: Entry, _ node: Int) throws {
        let master = masters[node]
        guard let process = master.process else { return }
        guard entry.index == process.applied + 1 else {
            throw MastersViolation("entry \(entry.index) to apply after \(process.applied)")
        }
        let durable = master.store.durable
        guard
            SimulatedStore.term(at: entry.index, durable) == entry.term
                || entry.index <= (durable.snapshot?.index ?? 0)
        else {
            throw MastersViolation(
                "node \(master.id) applies entry \(entry.index) before it is durable")
        }
        var result: MasterResult?
        switch EntryType(rawValue: entry.type) {
        case .command:
            let command = try MasterCommand(decoding: entry.payload)
            master.process?.stateBefore = process.state
            result = master.process?.state.apply(command)
            coverage.commands += 1
        case .noop, .genesis, .membership: break
        case nil: throw MastersViolation("entry \(entry.index) has unknown type \(entry.type)")
        }
        master.process?.applied = entry.index
        let digest = History.digest(master.process?.state ?? MasterState())
        try history.applied(entry, state: digest, by: master.id)
        note(5, master.id, entry.index, entry.term)
        try settle(entry, result, node)
    }

    /// Answers those who wait for an entry, or for its index with another term.
    private func settle(_ entry: Entry, _ result: MasterResult?, _ node: Int) throws {
        guard let waiting = masters[node].process?.waiting else { return }
        let mine = waiting.filter { $0.index <= entry.index }
        guard !mine.isEmpty else { return }
        masters[node].process?.waiting.removeAll { $0.index <= entry.index }
        for one in mine {
            if one.index == entry.index, one.term == entry.term, let result {
                try respond(one.operation, result, node)
            } else {
                lose(one.operation)
            }
        }
    }

    // MARK: Snapshots

    private func sendSnapshot(_ node: Int, to follower: NodeID) {
        guard let process = masters[node].process,
            let snapshot = process.core.makeSnapshot(
                index: process.applied, state: process.state.encoded)
        else { return }
        if process.status.membershipIndex > process.status.commit {
            coverage.snapshotsDuringChange += 1
        }
        masters[node].process?.core.send(snapshot, to: follower)
    }

    private func compact(_ node: Int, upTo index: LogIndex) throws {
        guard let process = masters[node].process, !process.isSaving else { return }
        let state = mutant == .staleSnapshot ? process.stateBefore : process.state
        guard
            let snapshot = process.core.makeSnapshot(
                index: process.applied, state: state.encoded)
        else { throw MastersViolation("no snapshot of what is applied, \(process.applied)") }
        guard index <= process.applied else {
            throw MastersViolation("entry \(index) to be forgotten, applied is \(process.applied)")
        }
        masters[node].process?.isSaving = true
        write(.snapshot(snapshot, compactTo: index), node)
    }
}
