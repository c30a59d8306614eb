// Builds the status messages ("lines") for each `Phase` of bootstrap. A blank node belongs to no
// cluster yet, and a pledged node has durably agreed to found one.
extension Bootstrap {
    /// Returns the status messages that explain why this node is waiting or needs attention.
    func currentLines(_ now: Milliseconds) -> [RepeatedLogLine] {
        switch phase {
        case .blank:
            (refusalLines ?? (isListed ? formingLines(now) : seekingLines)) + rememberedLines
        case .pledged: pledgedLines + foreignLines
        case .joining: joiningLines + foreignLines
        case .member: memberLines(now) + foreignLines
        case .removed: []
        }
    }

    /// The status message of a blank node that would create a cluster but must not.
    private var refusalLines: [RepeatedLogLine]? {
        let foreign = respondingListed.first { $0.hello.phase == .member && !mayJoin($0.hello) }
        guard let refusal = settings.foundingRefusal,
            foreign != nil || (isListed && severalClustersLine == nil)
        else { return nil }
        let other = foreign.map { " (\($0.contact.address) belongs to another cluster)" } ?? ""
        let text = "waiting for a master in -peers that has its state\(other): \(refusal)"
        return [RepeatedLogLine(subject: "forming", text: text, severity: .error)]
    }

    /// The status message of a blank node about the remembered masters that are not in `-peers`.
    private var rememberedLines: [RepeatedLogLine] {
        let places = rememberedTargets.compactMap { contact(at: $0) }.filter { !$0.isListed }.map {
            let reason = $0.hello == nil ? $0.failure?.description : "not a current member"
            return "\($0.address) (\(reason ?? "no response yet"))"
        }
        guard !places.isEmpty, let refusal = settings.foundingRefusal else { return [] }
        let text =
            "waiting for a master that the data directories remember: \(places.joined(separator: ", "))"
            + (refusalLines == nil ? ". \(refusal)" : "")
        return [RepeatedLogLine(subject: "remembered", text: text, severity: .error)]
    }

    /// The status message of a node that has stopped serving.
    var stopLines: [RepeatedLogLine] {
        [RepeatedLogLine(subject: "ending", text: stopReason ?? "", severity: .error)]
    }

    /// Returns the status messages of a blank node that is listed in its own `-peers`.
    private func formingLines(_ now: Milliseconds) -> [RepeatedLogLine] {
        if let line = severalClustersLine { return [line] }
        // A DNS name whose addresses are dialed individually counts once per address.
        let expanded = names.filter { !$0.addresses.isEmpty }.map(\.entry)
        let listed = contacts.filter { $0.isListed && !expanded.contains($0.address) }
        let missing = missingPeers.filter { !expanded.contains($0.address) }
        if !missing.isEmpty {
            let names = missing.map { "\($0.address) (\($0.failureText))" }
            return [
                RepeatedLogLine(
                    subject: "forming",
                    text: "waiting to form a new cluster: "
                        + "\(listed.count - missing.count)/\(listed.count) responded; missing "
                        + "\(names.joined(separator: ", ")). If permanently lost, remove it from "
                        + "-peers and restart")
            ]
        }
        let others = respondingListed.compactMap {
            unavailablePeerLine($0.hello, $0.contact.address)
        }
        if !others.isEmpty { return others }
        if let line = namesLine(now) { return [line] }
        let met = met
        if met.count > Membership.limit {
            let text =
                "-peers lists \(met.count) masters, the maximum is \(Membership.limit)"
            return [RepeatedLogLine(subject: "forming", text: text, severity: .error)]
        }
        let mine = settings.peers.addresses.joined(separator: ", ")
        for (contact, hello) in respondingListed where hello.met != met {
            let theirs = hello.peers.joined(separator: ", ")
            let text =
                theirs == mine
                ? "waiting to form a new cluster: \(contact.address) has reached only "
                    + "\(hello.met.count) of \(met.count)"
                : "-peers differ: this master has \(mine), \(contact.address) has \(theirs)"
            return [RepeatedLogLine(subject: "forming", text: text)]
        }
        let text =
            "waiting to form a new cluster: \(listed.count)/\(listed.count) responded; "
            + "\(BootstrapMessages.id(met.first ?? me)) will bootstrap it"
        return [RepeatedLogLine(subject: "forming", text: text)]
    }

    /// Returns a message if the host names in `-peers` delay the creation of a cluster.
    private func namesLine(_ now: Milliseconds) -> RepeatedLogLine? {
        let reason: String
        if let entry = nameAdvertisedTwice {
            reason = "several masters advertise \(entry). Give each its own address with -ip"
        } else if !unresolvedNames.isEmpty {
            reason = "looking up \(unresolvedNames.joined(separator: ", "))"
        } else if isUnsureAlone, respondingListed.isEmpty {
            reason =
                "\(settings.peers.addresses.joined(separator: ", ")) has resolved only to this "
                + "master so far, but may resolve to others. For a single master, or the first one "
                + "behind a load balancer: -peers=none"
        } else if isPairUnsettled(now) {
            reason = "2 masters responded; waiting \(settings.pairDelay / 1000) s for more"
        } else {
            return nil
        }
        return RepeatedLogLine(subject: "forming", text: "waiting to form a new cluster: \(reason)")
    }

    /// The status messages of a blank node that has not found itself in `-peers`.
    private var seekingLines: [RepeatedLogLine] {
        if let line = severalClustersLine { return [line] }
        var lines: [RepeatedLogLine] = []
        for contact in contacts where contact.isListed && !contact.isSelf {
            let subject = "peer \(contact.address)"
            if let hello = contact.hello {
                if let line = unavailablePeerLine(hello, contact.address) {
                    lines.append(line)
                } else if hello.phase == .blank {
                    let text =
                        "\(contact.address) is also waiting. Start exactly one master without "
                        + "-peers, or give every master the full list"
                    lines.append(RepeatedLogLine(subject: subject, text: text))
                }
            } else {
                let reason = contact.failureText
                // A peer that rejects this master is running, so do not advise a second cluster.
                let isRefusal = if case .rejected = contact.failure { true } else { false }
                let advice =
                    "For a NEW cluster omit -peers or include this master's address \(advertise)"
                let text =
                    isRefusal
                    ? "\(contact.address) rejects this master; retrying; \(reason)"
                    : "cannot reach \(contact.address) (\(reason)); retrying. \(advice)"
                lines.append(RepeatedLogLine(subject: subject, text: text))
            }
        }
        return lines
    }

    /// The error about `-peers` that belong to different clusters, if they do.
    private var severalClustersLine: RepeatedLogLine? {
        let members = respondingListed.filter { $0.hello.phase == .member }
        guard foundClusters.count > 1 else { return nil }
        let names = members.map {
            "\($0.contact.address) in \($0.hello.identity?.cluster.description ?? "")"
        }
        let text =
            "-peers are members of different clusters: \(names.joined(separator: ", ")). Not joining "
            + "any; list the masters of one cluster only"
        return RepeatedLogLine(subject: "clusters", text: text, severity: .error)
    }

    /// Returns a message about a peer that is neither blank nor a member.
    private func unavailablePeerLine(_ hello: Hello, _ address: String) -> RepeatedLogLine? {
        let cluster = hello.identity?.cluster.description ?? ""
        let text: String
        switch hello.phase {
        case .pledged:
            text =
                "\(address) is forming cluster \(cluster) without this master; waiting to join it"
        case .joining: text = "\(address) is joining cluster \(cluster); waiting for it"
        case .removed: text = "\(address) was removed from cluster \(cluster)"
        case .blank, .member: return nil
        }
        return RepeatedLogLine(subject: "peer \(address)", text: text)
    }

    /// The status messages of a pledged node, which waits for a quorum to pledge and elect a
    /// leader.
    private var pledgedLines: [RepeatedLogLine] {
        guard status?.leader == nil else { return [] }
        let missing = membership.members.map(\.id).filter { $0 != me && !isReachable($0) }
        let isEnough = membership.members.count - missing.count >= membership.quorum
        let text =
            isEnough
            ? "waiting for cluster \(name) to elect a leader"
            : "waiting for \(BootstrapMessages.ids(missing)); if their data is lost, run weed raft reset here"
        return [RepeatedLogLine(subject: "pledged", text: text)]
    }

    /// The status messages of a node that has asked to join a cluster.
    private var joiningLines: [RepeatedLogLine] {
        let via = responding.first { $0.hello.phase == .member && $0.hello.identity == identity }
        if let via {
            let pendingReason = joining.pendingReason.map { ": \($0)" } ?? ""
            let text = "joining cluster \(name) at \(via.contact.address)\(pendingReason)"
            return [RepeatedLogLine(subject: "joining", text: text)]
        }
        let places = contacts.filter { !$0.isSelf && $0.hello == nil }.map {
            "\($0.address) (\($0.failureText))"
        }
        let whom =
            places.isEmpty ? "an address (set -peers)" : places.joined(separator: ", ")
        let text =
            "waiting for \(whom) of cluster \(name); if their data is lost, run weed raft reset here"
        return [RepeatedLogLine(subject: "joining", text: text)]
    }
}
