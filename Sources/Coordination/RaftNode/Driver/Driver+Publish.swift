import Raft
import Locks

extension Driver {
    /// Publishes the Raft status and the replicated state to other threads, then completes
    /// proposals and notifies observers.
    func publish(_ time: Milliseconds) {
        let current = leadership(time)
        let copy = isStateNew ? state : nil
        isStateNew = false
        let observers = shared.withLock { shared -> [@Sendable (Leadership) -> Void] in
            if let copy { shared.state = copy }
            let isNew = shared.leadership.observedState != current.observedState
            shared.leadership = current
            return isNew ? shared.observers : []
        }
        let ready = responses
        responses = []
        for respond in ready { respond() }
        for observer in observers { observer(current) }
    }

    private func leadership(_ time: Milliseconds) -> Leadership {
        var current = Leadership(node: node)
        current.waiting = bootstrap?.waiting ?? []
        current.identity = bootstrap?.identity
        current.advertise = bootstrap?.advertise ?? ""
        current.stopped = stopped
        guard let status else { return current }
        current.term = status.term
        current.isHandover = status.isHandover
        current.identity = status.identity ?? current.identity
        current.membership = status.membership
        current.membershipIndex = status.membershipIndex
        current.commit = status.commit
        current.applied = status.applied
        current.lastIndex = status.lastIndex
        current.timing = status.timing
        guard stopped == nil else {
            current.leader = successor?.member
            current.leaderRoute = successor?.route
            return current
        }
        current.role = status.role
        current.leader = leaderContact?.member
        current.leaderRoute = leaderContact?.route
        current.successor = status.successor.flatMap(member)
        current.progress = status.progress
        current.isCurrent = status.isCurrent
        current.formatLevel = state.formatLevel
        if status.role == .leader { current.upgradeBlockers = upgradeBlockers(status) }
        current.isServing =
            status.role == .leader && status.hasCommittedInTerm && time >= handOverUntil
            && servesFrom.map { applied >= $0 } ?? false
        return current
    }
}

extension RaftSettings {
    /// How long sent data may remain unacknowledged before the connection is closed.
    ///
    /// This lets TCP send a segment three times on a lossy network, where reconnecting sooner would
    /// not help.
    var stallLimit: Milliseconds { max(5 * RaftSettings.defaultTimeout, electionTimeout) }
}
