// Builds the status messages ("lines") of a node that is a Raft member.
extension Bootstrap {
    /// Returns whether `node` is connected, in either direction, and belongs to this cluster.
    func isReachable(_ node: NodeID) -> Bool {
        hellos.contains { $0.node == node && $0.identity == identity }
    }

    /// Returns the messages that apply to this member now.
    func memberLines(_ now: Milliseconds) -> [RepeatedLogLine] {
        var lines: [RepeatedLogLine] = []
        if let line = noQuorumLine { lines.append(line) }
        lines += sharedAddressLines + oneWayLines
        for (contact, hello) in respondingListed
        where membership[hello.node] == nil && hello.phase != .joining
            && (hello.identity == nil || hello.identity == identity)
            && now >= contact.heardAt + settings.lineDelay
        {
            lines.append(
                RepeatedLogLine(
                    subject: "no member \(contact.address)",
                    text: "\(contact.address) is not a member; use weed raft add"))
        }
        if let unknownPeer, now < unknownPeer.until, membership.members == [membership[me]],
            !hasAllocated
        {
            lines.append(
                RepeatedLogLine(
                    subject: "unknown peer", text: BootstrapMessages.rejectedHost(unknownPeer.host),
                    severity: .error))
        }
        if let pendingReason = announcing.pendingReason {
            let text = "this master is now at \(advertise), not yet recorded: \(pendingReason)"
            lines.append(RepeatedLogLine(subject: "address", text: text))
        }
        return lines
    }

    /// The message that says how many voters are reachable while there is no leader.
    private var noQuorumLine: RepeatedLogLine? {
        guard status?.leader == nil else { return nil }
        let voters = membership.voters
        let missing = voters.filter { $0 != me && !isReachable($0) }
        let reachable = voters.count - missing.count
        guard reachable < membership.quorum else {
            guard voters.count > 1 else { return nil }
            let text = "no leader yet: \(reachable)/\(voters.count) reachable"
            return RepeatedLogLine(subject: "quorum", text: text)
        }
        let reasons = missing.map { node in
            let address = addresses(of: node).first ?? membership[node]?.address ?? ""
            let contact = contacts.first { $0.address == address }
            let isOtherNode = contact?.hello != nil
            let reason =
                isOtherNode
                ? "a different node responded" : contact?.failureText ?? "no response yet"
            return "\(address): \(reason)"
        }
        // Do not suggest forced recovery while DNS fails, since the other masters may be running.
        let isLookupFailing = contacts.contains {
            if case .lookup = $0.failure { true } else { false }
        }
        // A master that has kept its address needs no hint, because the others call it there.
        let recorded = membership[me]?.address ?? advertise
        let advice =
            recorded == advertise
            ? "Start them"
            : BootstrapMessages.moved(from: recorded, to: advertise) + ". Otherwise start them"
        let text =
            "no quorum: \(reachable)/\(voters.count) reachable "
            + "(\(reasons.joined(separator: ", "))). \(advice), and check DNS, network and firewalls"
            + (isLookupFailing ? "" : BootstrapMessages.lastResort)
        return RepeatedLogLine(subject: "quorum", text: text)
    }

    /// The errors about unreachable members whose address in the Raft log leads to this node.
    private var sharedAddressLines: [RepeatedLogLine] {
        membership.members.filter { $0.id != me && isOwn($0.address) && !isReachable($0.id) }.map {
            RepeatedLogLine(
                subject: "shared \($0.id)", text: BootstrapMessages.recordedAsMe($0.id, $0.address),
                severity: .error)
        }
    }

    /// The warnings about running members that are reachable in only one direction.
    private var oneWayLines: [RepeatedLogLine] {
        membership.members.compactMap { member in
            guard member.id != me, isReachable(member.id) else { return nil }
            let text: String
            if let failure = contact(at: member.address)?.failure, !isOwn(member.address) {
                text =
                    "member \(BootstrapMessages.id(member.id)) runs, but is not reached at its address "
                    + "\(member.address) (\(failure))"
            } else if !inboundPeers.contains(where: { $0.hello.node == member.id }) {
                text =
                    "\(member.address) responds, but has not connected to this master: \(advertise) "
                    + "may be unreachable from there"
            } else {
                return nil
            }
            return RepeatedLogLine(
                subject: "one way \(member.id)", text: text,
                interval: 12 * settings.lineInterval, issue: .unreachableAddress,
                hiddenFor: 2 * settings.lineInterval)
        }
    }

    /// Logs a warning if the number of voters is even, once after each change of the voters.
    mutating func warnAboutEvenVoters(_ now: Milliseconds) {
        let voters = membership.voters
        if voters != lastVoters {
            lastVoters = voters
            votersSince = now
        }
        guard votersSince != .max, phase == .member, now >= votersSince + settings.lineDelay else {
            return
        }
        votersSince = .max
        if voters.count > 0, voters.count.isMultiple(of: 2) {
            say(BootstrapMessages.voters(voters.count), .warning)
        }
    }
}
