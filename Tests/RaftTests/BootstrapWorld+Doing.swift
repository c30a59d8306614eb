import RaftSupport

@testable import Raft

extension BootstrapWorld {
    /// Does what a node asks for.
    func drain(_ node: Node) {
        while let actions = node.bootstrap?.takeActions(), !actions.isEmpty {
            for action in actions { perform(action, node) }
        }
        for action in node.joinCoordinator?.takeActions() ?? [] { perform(action, node) }
    }

    private func persist(
        _ node: Node, _ what: Bootstrap.Persisted, _ write: @escaping () -> Void
    ) {
        let boot = node.boot
        let node = node
        after(random(1...30)) { [self] in
            // a crash before this moment loses it, one right after it does not
            guard node.boot == boot, node.isUp else { return }
            write()
            after(random(0...10)) { [self] in
                guard node.boot == boot, node.isUp else { return }
                node.bootstrap?.persisted(what, now: now)
                drain(node)
            }
        }
    }

    private func perform(_ action: Bootstrap.Action, _ node: Node) {
        switch action {
        case .persistPledge(let genesis):
            persist(node, .pledge) { [self] in
                pledges.append((node.disk.node, genesis))
                node.disk.phase = .pledged
                node.disk.identity = genesis.identity
                node.disk.genesis = genesis
                node.disk.membership = genesis.membership
            }
        case .persistJoining(let identity, let via):
            persist(node, .joining) {
                node.disk.phase = .joining
                node.disk.identity = identity
                node.disk.joiningVia = via
            }
        case .persistMember: node.disk.phase = .member
        case .persistRemoved(let index):
            node.disk.phase = .removed
            node.disk.removedAt = index
        case .persistHints(let hints): node.disk.hints = hints
        case .startCore(let identity): startCore(identity, node)
        case .join(let address, let request): send(request, to: address, from: node)
        case .readdress(let address, let request): send(request, to: address, from: node)
        case .propose(let change): apply(change, node)
        case .dialNow(let address): node.redials.removeAll { $0.address == address }
        case .say(let line): node.said.append(line.text)
        case .stop(_, let message):
            node.ended = message
            kill(node)
        case .quiet(let message):
            node.ended = message
            node.core = nil
        }
    }

    private func startCore(_ identity: ClusterIdentity, _ node: Node) {
        node.core = identity
        guard let genesis = node.disk.genesis,
            !clusters.contains(where: { $0.identity == identity })
        else { return }
        clusters.append(Cluster(identity, genesis.membership))
    }

    private func perform(_ action: JoinCoordinator.Action, _ node: Node) {
        switch action {
        case .probe(let address): probe(address, for: node)
        case .change(let change): apply(change, node)
        case .respond(let id, let response): self.respond(id, response)
        case .respondToAdmin, .say, .transfer: break
        }
    }

    private func apply(_ change: MembershipChange, _ node: Node) {
        guard let cluster = clusters.first(where: { $0.identity == node.core }),
            cluster.leader == node.disk.node
        else { return }
        cluster.index = cluster.commit + 1
        cluster.commit += 1
        switch change {
        case .addLearner(let id, let address):
            cluster.membership.set(Member(id: id, role: .learner, address: address))
        case .promote(let id):
            if var member = cluster.membership[id] {
                member.role = .voter
                cluster.membership.set(member)
            }
        case .remove(let id): cluster.membership.remove(id)
        case .replace(let gone, let id, let address):
            cluster.membership.remove(gone)
            cluster.membership.set(Member(id: id, role: .learner, address: address))
        case .readdress(let id, let address, let version):
            if var member = cluster.membership[id], member.addressVersion < version {
                member.address = address
                member.addressVersion = version
                cluster.membership.set(member)
            }
        }
    }

    /// Elects a leader where there is none and most voters are connected.
    func lead() {
        for cluster in clusters {
            let running = cluster.membership.voters.filter { node($0)?.core == cluster.identity }
            func reach(_ id: NodeID) -> Int { running.filter { isConnected(id, $0) }.count }
            if let leader = cluster.leader, running.contains(leader),
                reach(leader) >= cluster.membership.quorum
            {
                continue
            }
            cluster.leader = nil
            let able = running.filter { reach($0) >= cluster.membership.quorum }
            if !able.isEmpty, random(1...20) == 1 {
                cluster.leader = able[Int(random(0...UInt64(able.count - 1)))]
                cluster.commit += 1
            }
        }
    }

    /// Tells a node what its core would.
    func report(_ node: Node) {
        let id = node.disk.node
        if let cluster = clusters.first(where: { $0.identity == node.core }) {
            let leader = cluster.leader.flatMap { isConnected(id, $0) ? $0 : nil }
            let isKnown = cluster.membership[id] != nil
            if leader != nil, isKnown {
                node.disk.membership = cluster.membership
                node.index = cluster.index
                node.commit = cluster.commit
            } else if node.index == 0, node.disk.genesis != nil {
                node.index = 1
                node.commit = 1
            }
            let hasLog = node.index > 0
            var status = Sample.status(
                id, node.disk.membership, leader: isKnown ? leader : nil, commit: node.commit,
                index: node.index)
            status.identity = hasLog ? cluster.identity : nil
            status.progress = cluster.membership.members.filter { $0.id != id }.map {
                let isHeard = isConnected(id, $0.id) && self.node($0.id)?.core == cluster.identity
                return RaftStatus.Progress(
                    id: $0.id, match: 1, lastHeard: isHeard ? now : nil, isCaughtUp: isHeard)
            }
            node.bootstrap?.core(status, hasAllocated: false, now: now)
            let address = status.leader.flatMap { node.bootstrap?.addresses(of: $0).first }
            node.joinCoordinator?.status(status, leaderAddress: address, now: now)
        }
        node.bootstrap?.tick(now: now)
        node.joinCoordinator?.tick(now: now)
        drain(node)
    }
}
