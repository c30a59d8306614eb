import Log
import Platform
import Raft
import RaftLog
import Locks

// Carries out the actions of `Bootstrap`, the state machine that creates or joins a cluster.
extension Driver {
    // MARK: Bootstrap

    /// Carries out the pending bootstrap actions, and returns whether there were any.
    func runBootstrap(_ time: Milliseconds) -> Bool {
        guard let actions = bootstrap?.takeActions(), !actions.isEmpty else { return false }
        for action in actions { perform(action, time) }
        return true
    }

    private func perform(_ action: Bootstrap.Action, _ time: Milliseconds) {
        switch action {
        case .persistPledge(let genesis):
            write({ (log) throws(RaftLogError) in try log.pledge(genesis) }) { driver in
                driver.bootstrap?.persisted(.pledge, now: driver.now)
            }
        case .persistJoining(let identity, let via):
            remember(
                via.compactMap { address in
                    transport.node(at: address).map { AddressHint(node: $0, address: address) }
                })
            write({ (log) throws(RaftLogError) in try log.markJoining(identity) }) { driver in
                driver.bootstrap?.persisted(.joining, now: driver.now)
            }
        case .persistMember: break  // `RaftLog` updates the phase when it stores the commit index.
        case .persistRemoved(let index):
            write({ (log) throws(RaftLogError) in try log.markRemoved(at: index) }) { _ in }
        case .persistHints(let hints):
            remember(hints)
        case .startCore(let identity):
            // A core that exists may have writes under way, so it cannot be loaded anew.
            if core == nil { startCore() } else { core?.recoveryNumber = identity.recoveryNumber }
        case .join(let address, let request):
            ask(address, Frame(kind: .joinRequest, payload: request.encoded)) {
                $0.bootstrap?.handleJoinResponse($1, from: address, now: $0.now)
            }
        case .readdress(let address, let request):
            ask(address, Frame(kind: .readdressRequest, payload: request.encoded)) {
                $0.bootstrap?.handleReaddressResponse($1, from: address, now: $0.now)
            }
        case .propose(let change):
            do throws(ProposalRefusal) {
                _ = try core?.change(change, now: time)
            } catch {
                logger.debug("membership change not proposed", metadata: ["reason": "\(error)"])
            }
        case .dialNow(let address): transport.dialNow(address)
        case .say(let line): say(line)
        case .stop(let code, let message): halt(message, code: code)
        case .quiet(let message): quiet(message)
        }
    }

    /// Runs `body` on the storage thread, and then `then` on the driver's.
    ///
    /// A failed write halts the node.
    private func write(
        _ body: @escaping @Sendable (RaftLog) throws(RaftLogError) -> Void,
        then: @escaping @Sendable (Driver) -> Void
    ) {
        storage.run(body) { [weak self] result in
            self?.post(
                .call { driver in
                    switch result {
                    case .success: then(driver)
                    case .failure(let error): driver.halt("cannot write the Raft log: \(error)")
                    }
                })
        }
    }

    /// Persists addresses at which other masters were seen; a failure is only logged.
    private func remember(_ hints: [AddressHint]) {
        guard !hints.isEmpty else { return }
        let date = WallClock.seconds
        storage.run({ (log) throws(RaftLogError) in
            try log.remember(
                hints.map {
                    .init(node: $0.node, address: $0.address, date: date, source: .met)
                })
        }) { [logger] result in
            if case .failure(let error) = result {
                logger.warning("addresses not recorded", metadata: ["error": "\(error)"])
            }
        }
    }

    /// Sends one request to the master at `address`, and calls `responded` if a response arrives.
    private func ask(
        _ address: String, _ request: Frame,
        _ responded: @escaping @Sendable (Driver, JoinResponse) -> Void
    ) {
        OneShotRequest.ask(
            address, as: hello(to: nil, dialedAs: address), request, on: loop,
            timeout: forwardTimeout
        ) { [weak self, logger] result in
            do {
                guard let frame = try result.get().response else { return }
                let response = try JoinResponse(decoding: frame.payload)
                self?.post(.call { responded($0, response) })
            } catch {
                // Bootstrap retries the request after its timeout.
                logger.debug(
                    "no response", metadata: ["master": "\(address)", "error": "\(error)"])
            }
        }
    }

    /// Loads the log and creates the `RaftCore`.
    ///
    /// Reading on this thread is safe, because no entries are being written until the core runs.
    private func startCore() {
        guard stopped == nil else { return }
        do {
            let image = try storage.log.load()
            if let snapshot = image.snapshot {
                state = try State(decoding: snapshot.state, pages: snapshot.pages)
                applied = snapshot.index
                hasCommands = true
            }
            hasCommands =
                hasCommands
                || image.entries.contains {
                    $0.type == EntryType.command.rawValue
                }
            isStateNew = true
            core = try RaftCore(
                id: node, image: image,
                recoveryNumber: storage.log.nodeState.identity?.recoveryNumber ?? 0,
                settings: settings,
                seed: UInt64.random(in: 0 ... .max), now: now)
            propagatedStatus = nil
        } catch {
            halt("cannot read the Raft log: \(error)")
        }
    }

    /// Passes the core's status to `Bootstrap` and `JoinCoordinator` if it has changed.
    ///
    /// - Returns: Whether the status was passed on.
    func propagateStatus(_ time: Milliseconds) -> Bool {
        guard let current = core?.status else { return false }
        let before = status
        status = current
        noteRole(before, current, time)
        guard !current.hasSameSummary(propagatedStatus) else { return false }
        propagatedStatus = current
        told = time
        let hasAllocated = isUntouched.map { !$0(state) } ?? hasCommands
        bootstrap?.core(current, hasAllocated: hasAllocated, now: time)
        updateJoinCoordinator(current, time)
        return true
    }

    /// Updates the state that depends on who leads, after the core's status has changed.
    private func noteRole(_ before: RaftStatus?, _ current: RaftStatus, _ time: Milliseconds) {
        let wasLeader = before?.role == .leader
        if wasLeader, current.role != .leader || current.term != before?.term {
            holdUntil = time + timing.responseTimeout / 2 + timing.extraWait
            abandonWaitingAt = time + timing.responseTimeout + timing.extraWait
            handOverUntil = 0
        }
        if current.role == .leader, !wasLeader || current.term != before?.term { servesFrom = nil }
        if current.role == .leader, current.hasCommittedInTerm, servesFrom == nil {
            servesFrom = current.commit
        }
        if current.leader != leaderBoot?.node {
            leaderBoot = current.leader.flatMap { leader in
                transport.hello(of: leader).map { (leader, $0.boot) }
            }
        }
    }

    // MARK: Stopping

    /// Stops serving after a fatal error, and calls the handlers of ``RaftNode/onStop(_:)``.
    func halt(_ reason: String, code: Int32 = 1) {
        guard stopped == nil else { return }
        logger.critical("\(reason)")
        stop(reason)
        for body in shared.withLock({ $0.stopHandlers }) { body(code, reason) }
    }

    /// Stops serving, but does not call the stop handlers as ``halt(_:code:)`` does.
    private func quiet(_ reason: String) {
        guard stopped == nil else { return }
        logger.error("\(reason)")
        stop(reason)
    }

    /// Records why the node has stopped, and ends every request that waits for it.
    func stop(_ reason: String) {
        stopped = reason
        abandonWaiting()
        refuseAll()
        for client in joinClients.values {
            if case .admin(_, _, let reply) = client { reply(.refused(reason: reason)) }
        }
        joinClients = [:]
    }
}

extension RaftStatus {
    /// Returns whether the fields that `Bootstrap` and `JoinCoordinator` react to are equal in `other`.
    fileprivate func hasSameSummary(_ other: RaftStatus?) -> Bool {
        guard let other else { return false }
        return role == other.role && term == other.term && leader == other.leader
            && identity == other.identity && membershipIndex == other.membershipIndex
            && membership == other.membership && removedAt == other.removedAt
            && hasCommittedInTerm == other.hasCommittedInTerm
            && (commit >= membershipIndex) == (other.commit >= other.membershipIndex)
    }
}
