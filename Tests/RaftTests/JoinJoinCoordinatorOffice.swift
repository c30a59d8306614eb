@testable import Raft

/// A leader's desk with its core: commits what is proposed.
struct Office {
    var joinCoordinator = JoinCoordinator(node: 1)
    var now: Milliseconds = 10_000
    var membership: Membership
    var index: LogIndex = 1
    var silent: [NodeID] = []
    /// For how long those have been.
    var silence: Milliseconds = 3100
    var leader: NodeID? = 1
    var isCaughtUp = true
    var regressed: [NodeID] = []
    var actions: [JoinCoordinator.Action] = []

    init(_ membership: Membership = Sample.membership(1, 2, 3)) {
        self.membership = membership
        report()
        now += 400
        report()
    }

    mutating func report() {
        var status = Sample.status(1, membership, leader: leader, commit: index + 5, index: index)
        let others = membership.members.filter { $0.id != 1 }
        status.progress = others.map { member in
            let isSilent = silent.contains(member.id)
            var progress = RaftStatus.Progress(
                id: member.id, match: isCaughtUp ? index : 0,
                lastHeard: isSilent ? now - silence : now, isCaughtUp: isCaughtUp && !isSilent)
            progress.hasRegressed = regressed.contains(member.id)
            return progress
        }
        joinCoordinator.status(status, leaderAddress: leader.map(Sample.address), now: now)
        take()
    }

    mutating func take() {
        for action in joinCoordinator.takeActions() {
            actions.append(action)
            guard case .change(let change) = action else { continue }
            index += 1
            switch change {
            case .addLearner(let id, let address):
                membership.set(Member(id: id, role: .learner, address: address))
            case .promote(let id):
                if var member = membership[id] {
                    member.role = .voter
                    membership.set(member)
                }
            case .remove(let id): membership.remove(id)
            case .replace(let gone, let id, let address):
                membership.remove(gone)
                membership.set(Member(id: id, role: .learner, address: address, addressVersion: 9))
            case .readdress(let id, let address, let version):
                if var member = membership[id] {
                    member.address = address
                    member.addressVersion = version
                    membership.set(member)
                }
            }
        }
    }

    mutating func join(
        _ node: NodeID, at address: String, id: UInt64 = 1,
        over connection: ConnectionEnds = Sample.local
    ) {
        let request = JoinRequest(
            node: node, boot: node * 100, address: address, addressVersion: 0,
            identity: Sample.identity)
        joinCoordinator.join(request, id: id, connection: connection, now: now)
        take()
    }

    mutating func probe(_ address: String, _ node: NodeID, _ phase: Phase = .joining) {
        joinCoordinator.probed(address, .responded(Sample.hello(node, phase)), now: now)
        take()
    }

    mutating func run(_ time: Milliseconds) {
        let end = now + time
        while now < end {
            now += 50
            report()
            joinCoordinator.tick(now: now)
            take()
        }
    }

    var responses: [JoinResponse] {
        actions.compactMap { if case .respond(_, let response) = $0 { response } else { nil } }
    }

    var adminResponses: [AdminResponse] {
        actions.compactMap {
            if case .respondToAdmin(_, let response) = $0 { response } else { nil }
        }
    }

    var changes: [MembershipChange] {
        actions.compactMap { if case .change(let change) = $0 { change } else { nil } }
    }

    var refusal: String? {
        for case .refused(let reason) in responses { return reason }
        return nil
    }
}
