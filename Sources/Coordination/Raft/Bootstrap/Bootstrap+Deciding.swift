import Model

// Decides whether this node creates, joins or resumes a cluster. A blank node belongs to no cluster
// yet, and a pledged node has durably agreed to found one; see `Phase`.
extension Bootstrap {
    /// Logs the startup messages, and stops a node that was removed or has lost its log.
    mutating func begin(_ stored: StoredBootstrapState, now: Milliseconds) {
        if stored.isLogLost {
            stop(BootstrapMessages.lostLog(me, name))
            return
        }
        let before = membership[me].map(\.address).flatMap {
            $0 == advertise ? nil : "; it was \($0)"
        }
        say(Advertise(address: advertise, source: advertiseSource).line + (before ?? ""))
        switch phase {
        case .removed:
            stopServing(BootstrapMessages.removed(stored.removedAt))
        case .member:
            say(
                BootstrapMessages.resuming(
                    name, Member(id: me, role: .voter, address: advertise), membership))
            if settings.peers == .none, membership.members.count > 1 {
                say(BootstrapMessages.noPeersButMembers(name, membership), .warning)
            }
        case .blank, .pledged, .joining:
            break
        }
    }

    private var advertiseSource: AdvertiseSource {
        settings.advertise.address == advertise
            ? settings.advertise.source
            : membership[me] != nil ? .recorded(date: "") : .flags
    }

    /// Takes the next step of the current phase, if it is due.
    mutating func decide(_ now: Milliseconds) {
        switch phase {
        case .blank:
            if persisting == nil { decideBlank(now) }
        case .pledged, .member:
            checkRemovalNotice()
            if stopReason != nil { return }
            if !isCoreStarted, probe == nil || now >= probeUntil { startCore() }
            announce(now)
        case .joining:
            startCore()
            checkRemovalInLog(now)
            if stopReason == nil { askToJoin(now) }
        case .removed:
            break
        }
        if probe != nil, now >= probeUntil + settings.requestTimeout { probe = nil }
    }

    private mutating func decideBlank(_ now: Milliseconds) {
        let met = met
        if met != lastMet.nodes { lastMet = (met, now) }
        if foundClusters.count > 1 { return }
        if let found = foundCluster(now) {
            // A master that is alone in its cluster may still move to another peer's cluster; see
            // `departure(now:)`. Joining it would prevent that move, so first wait for the peers
            // that are still being dialed.
            let isLone = respondingListed.contains {
                $0.hello.members.count == 1 && !$0.hello.peers.isEmpty
            }
            if isLone, isDialingPeers(now) { return }
            join(found.identity, at: found.address)
            say(BootstrapMessages.found(found.identity, found.address, found.leader))
        } else if let refusal = settings.foundingRefusal {
            if unresolvedNames.isEmpty, isAlone, rememberedTargets.isEmpty { stop(refusal) }
        } else if let offer = hellos.lazy.compactMap(\.genesis)
            .first(where: { $0.membership[self.me] != nil })
        {
            pledge(offer)
        } else if unresolvedNames.isEmpty, isAlone || (isUnanimous && !isPairUnsettled(now)) {
            pledge(newGenesis)
        }
    }

    /// Returns whether the first attempt to reach an entry of `-peers` is still worth waiting for.
    func isDialingPeers(_ now: Milliseconds) -> Bool {
        missingPeers.contains { $0.failure == nil } && now < probeUntil + settings.requestTimeout
    }

    /// Whether `-peers` is empty or leads only to this node.
    private var isAlone: Bool {
        missingPeers.isEmpty && respondingListed.isEmpty && !isUnsureAlone
    }

    /// Returns whether two masters should wait for a third before they create a cluster.
    ///
    /// They wait if they found each other through a DNS name that may soon resolve to more masters.
    /// Otherwise four masters could form two clusters of two. Three masters do not wait, since two
    /// groups of three would take more masters than a cluster usually has.
    func isPairUnsettled(_ now: Milliseconds) -> Bool {
        lastMet.nodes.count == 2 && now < lastMet.since + settings.pairDelay
            && (names.contains { $0.isGroup } || isUnsureAlone)
    }

    /// Whether this node may create the cluster.
    ///
    /// Every master in `-peers` must respond, belong to no cluster, and report the same set of
    /// nodes (``met``). This node must have the smallest id in that set.
    private var isUnanimous: Bool {
        let met = met
        guard met.first == me, (2...Membership.limit).contains(met.count), missingPeers.isEmpty,
            nameAdvertisedTwice == nil
        else { return false }
        return respondingListed.allSatisfy { _, hello in
            hello.phase == .blank && hello.met == met && isOneProcess(hello)
        }
    }

    /// Returns whether no other process responds with the same node id.
    private func isOneProcess(_ hello: Hello) -> Bool {
        responding.allSatisfy { $0.hello.node != hello.node || $0.hello.boot == hello.boot }
    }

    /// The sorted ids of the blank or pledged nodes in `-peers`, including this node if it is
    /// listed.
    var met: [NodeID] {
        var met = respondingListed.filter {
            $0.hello.phase == .blank || $0.hello.phase == .pledged
        }.map(\.hello.node)
        if isListed { met.append(me) }
        met.sort()
        return met.enumerated().filter { $0 == 0 || met[$0 - 1] != $1 }.map(\.element)
    }

    /// Whether `-peers` contains this node.
    var isListed: Bool { contacts.contains { $0.isListed && $0.isSelf } }

    /// The first log entry of a new cluster made of this node and the peers it has met.
    private var newGenesis: Genesis {
        var members = [Member(id: me, role: .voter, address: advertise)]
        let listed = respondingListed.filter { !mayBeShared($0.contact.address) } + respondingListed
        for (contact, hello) in listed where !members.contains(where: { $0.id == hello.node }) {
            // Prefer the dialed address to the advertised one, which may be autodetected, unless
            // the dialed address works only on this machine.
            let isKnown =
                settings.peers.addresses.contains(hello.advertise)
                || (names.contains { $0.isGroup } && !HostPort.isOnlyHere(hello.advertise))
                || HostPort.isOnlyHere(contact.address)
            let address = isKnown ? hello.advertise : contact.address
            members.append(Member(id: hello.node, role: .voter, address: address))
        }
        return Genesis(
            identity: ClusterIdentity(cluster: fresh), membership: Membership(members))
    }

    private mutating func pledge(_ genesis: Genesis) {
        guard persisting == nil, phase == .blank else { return }
        self.genesis = genesis
        persisting = .pledge
        actions.append(.persistPledge(genesis))
    }

    /// Returns whether this node may join a peer's cluster; a stale name can lead to any cluster.
    func mayJoin(_ hello: Hello) -> Bool {
        settings.onlyCluster.map { $0 == hello.identity?.cluster.description } ?? true
    }

    /// The clusters that this node may join and that have a responding member in `-peers`.
    var foundClusters: [ClusterID] {
        var found: [ClusterID] = []
        for (_, hello) in respondingListed where hello.phase == .member && mayJoin(hello) {
            if let cluster = hello.identity?.cluster, !found.contains(cluster) {
                found.append(cluster)
            }
        }
        return found
    }

    /// Returns the cluster to join: one with a member in `-peers`, else the remembered one, else one
    /// that lists this node as a member.
    private func foundCluster(_ now: Milliseconds) -> (
        identity: ClusterIdentity, address: String, leader: Member?
    )? {
        var found: (identity: ClusterIdentity, address: String, leader: Member?)?
        func consider(_ hello: Hello, _ address: String) {
            guard hello.phase == .member, mayJoin(hello), let identity = hello.identity else {
                return
            }
            if let known = found, known.identity.recoveryNumber >= identity.recoveryNumber {
                return
            }
            found = (identity, address, hello.leader)
        }
        for (contact, hello) in respondingListed { consider(hello, contact.address) }
        if found != nil { return found }
        for (hello, address) in rememberedMembers(now) { consider(hello, address) }
        if found != nil { return found }
        for hello in hellos where hello.members.contains(where: { $0.id == me }) {
            consider(hello, hello.advertise)
        }
        return found
    }
}
