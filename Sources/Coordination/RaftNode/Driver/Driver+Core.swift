import Log
import Raft
import RaftLog

// Performs the I/O for `RaftCore`: writes its batches, sends its messages and applies its entries.
extension Driver {
    // MARK: Core

    /// Submits queued proposals, carries out the core's pending work, and returns whether there was
    /// any.
    func runCore(_ time: Milliseconds) -> Bool {
        guard core != nil, stopped == nil else {
            refuseAll()
            return false
        }
        openTerm(time)
        propose(time)
        guard var ready = core?.ready() else { return false }
        if let batch = ready.persist { persist(batch) }
        for message in ready.send { send(message) }
        if !ready.sendAfterPersist.isEmpty {
            if let last = outstanding.last {
                if held.count < Self.heldLimit { held.append((last, ready.sendAfterPersist)) }
            } else {
                for message in ready.sendAfterPersist { send(message) }
            }
        }
        do {
            if let snapshot = ready.install { try install(snapshot) }
            try apply(ready.apply)
        } catch {
            halt("cannot apply the Raft log: \(error)")
            return true
        }
        ready.apply = []
        for id in ready.wantSnapshot where !transfers.contains(where: { $0.follower == id }) {
            if let snapshot = snapshot() { core?.send(snapshot, to: id) }
        }
        if let index = ready.compact { compact(to: index) }
        return true
    }

    private func send(_ message: Message) {
        let isSent =
            SnapshotSplitter(message).map { startSending($0, of: message) }
            ?? transport.send(message)
        guard !isSent, !unreached.contains(message.to) else { return }
        // Report a node as unreachable at most every 50 ms. The core responds to a report by
        // resending, so reporting every failed send would cause an endless loop.
        unreached.append(message.to)
        core?.unreachable(message.to)
    }

    // MARK: Storage

    private func persist(_ batch: PersistBatch) {
        if let snapshot = batch.snapshot { decodeAhead(snapshot) }
        outstanding.append(batch.number)
        let number = batch.number
        storage.submit(batch) { [weak self] result in
            self?.post(.call { $0.persisted(number, result) })
        }
    }

    private func persisted(_ number: UInt64, _ result: Result<Void, RaftLogError>) {
        if case .failure(let error) = result { return halt("cannot write the Raft log: \(error)") }
        guard stopped == nil else { return }
        while let first = outstanding.first, first <= number {
            _ = outstanding.popFirst()
        }
        core?.persisted(number, now: now)
        while let first = held.first, first.number <= number {
            _ = held.popFirst()
            for message in first.messages { send(message) }
        }
    }

    // MARK: State machine

    private func apply(_ entries: [Entry]) throws {
        guard let last = entries.last else { return }
        for entry in entries {
            guard let type = EntryType(rawValue: entry.type) else {
                throw RaftCodingError.invalid(
                    what: "log entry \(entry.index)", field: "type", value: "\(entry.type)")
            }
            var output: State.Output?
            if type == .command {
                output = try state.apply(entry.payload)
                isStateNew = true
                hasCommands = true
            }
            applied = entry.index
            respond(entry, output)
        }
        core?.applied(last.index)
    }

    private func respond(_ entry: Entry, _ output: State.Output?) {
        while let first = waiting.first, first.index <= entry.index {
            _ = waiting.popFirst()
            if first.index == entry.index, first.term == entry.term, let output {
                responses.append { first.respond(.success(output)) }
            } else {
                responses.append { first.respond(.failure(.leadershipLost)) }
            }
        }
    }

    // MARK: Proposals

    /// Proposes the command of ``RaftNode/openTerms(with:_:)`` if this node has just become leader,
    /// so that it is written together with the term's initial no-op.
    private func openTerm(_ time: Milliseconds) {
        guard let opening, let term = core?.ledTerm, term != openedTerm else { return }
        openedTerm = term
        guard let place = try? core?.propose(opening.command, now: time) else { return }
        waiting.append(
            Waiting(index: place.index, term: place.term) { opening.done(term, $0) })
    }

    private func propose(_ time: Milliseconds) {
        var count = 0
        var bytes = 0
        while count < Self.batchEntries, bytes < Self.batchBytes, let proposal = proposals.first {
            do throws(ProposalRefusal) {
                guard let place = try core?.propose(proposal.command, now: time) else { return }
                waiting.append(
                    Waiting(index: place.index, term: place.term, respond: proposal.respond))
                count += 1
                bytes += proposal.command.count
            } catch {
                guard let failure = failure(error, time) else { return }
                responses.append { proposal.respond(.failure(failure)) }
            }
            _ = proposals.popFirst()
        }
    }

    /// Returns the error for a refused proposal, or `nil` if the proposal should stay queued.
    private func failure(_ refusal: ProposalRefusal, _ time: Milliseconds) -> NodeError? {
        switch refusal {
        case .transferring: return nil
        case .notLeader(let leader):
            // A leader that has just handed over will know its successor in a moment.
            if leader == nil, time < holdUntil { return nil }
            return .notLeader(leader: leader.flatMap(member))
        case .overloaded: return .overloaded
        case .changeUnderWay: return .refused("another membership change is in progress; retry")
        case .invalidChange(let reason): return .refused(reason)
        }
    }

    /// Returns the address at which this node reaches a member.
    func route(to id: NodeID) -> String? {
        bootstrap?.addresses(of: id).first ?? status?.membership[id]?.address
    }

    /// Returns a Raft member with the address that clients and other servers should use.
    ///
    /// This node itself may reach the member at a different address; see ``route(to:)``.
    func member(_ id: NodeID) -> Member? {
        let known = status?.membership[id]
        let address = bootstrap?.told(id) ?? known?.address
        guard let address else { return known }
        var member = known ?? Member(id: id, role: .voter, address: address)
        member.address = address
        return member
    }

    func contact(_ id: NodeID) -> Contact? { member(id).map { ($0, route(to: id)) } }

    /// Fails the proposals that are already in the log, whose outcome is now unknown.
    ///
    /// The proposals of `term` stay, because the node may lead again by now.
    func abandonWaiting(except term: Term? = nil) {
        abandonWaitingAt = nil
        while let first = waiting.first, first.term != term {
            _ = waiting.popFirst()
            responses.append { first.respond(.failure(.leadershipLost)) }
        }
    }

    func refuseAll() {
        guard let refusal else { return }
        for proposal in proposals.removeAll() {
            responses.append { proposal.respond(.failure(refusal)) }
        }
    }

    // MARK: Leadership

    /// Starts a leadership transfer, and returns the core's refusal, if any.
    @discardableResult
    func startTransfer(to target: NodeID?, _ time: Milliseconds) -> ProposalRefusal? {
        do throws(ProposalRefusal) {
            try core?.transfer(to: target, now: time)
            handOverUntil = time + timing.transferTimeout + 2 * settings.tick
            return nil
        } catch {
            return error
        }
    }
}
