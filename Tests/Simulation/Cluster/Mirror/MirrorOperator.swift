import Mirror
import Model
import ReplicaControl

/// An operator who knows only what status prints, and pastes its commands in their order.
struct MirrorOperator {
    private let mirror: MirrorWorld

    init(_ mirror: MirrorWorld) { self.mirror = mirror }

    /// Follows the first concern of a site.
    func followStatus(of site: SimulatedSite) throws {
        guard let status = site.status,
            let concern = MirrorAdvice(status, master: site.name).concerns.first
        else { return mirror.fail(6, "site \(site.name) names no concern") }
        try follow((concern.reasons + [concern.remedy]).joined(separator: " "))
    }

    /// Follows the advice for volumes that a site has lost.
    func followRefill(of ids: [VolumeID], on site: SimulatedSite) throws {
        guard let status = site.status else { return mirror.fail(6, "no leader") }
        try follow(MirrorAdvice(status, master: site.name).refill(ids))
    }

    /// Runs the commands of a text, up to the first one that changes something.
    private func follow(_ text: String) throws {
        let parts = text.split(separator: "`", omittingEmptySubsequences: false)
        for command in parts.filter({ $0.hasPrefix("weed mirror ") }) {
            var words = command.split(separator: " ").dropFirst(2).map(String.init)
            mirror.plant?.rewrite(&words)
            mirror.world.tell("the operator runs \(command)")
            if try run(words) { return mirror.count("followed advice to \(words[0])") }
        }
        mirror.fail(6, "no command helps in: \(text)")
    }

    /// Runs a command, and returns whether it was meant to change something.
    private func run(_ words: [String]) throws -> Bool {
        let site = words.contains { $0.hasPrefix("-master=A") } ? mirror.a : mirror.b
        let peer = mirror.partner(of: site)
        let named = words.first { $0.hasPrefix("-peer=") }?.dropFirst("-peer=".count)
        if words[0] != "detach", !words.contains("-force"),
            (named.map(String.init) ?? site.status?.partner?.masterList)?.hasPrefix(peer.name)
                != true
        {
            mirror.fail(6, "the other site is unknown to \(words)")
        }
        let ids = words.compactMap { VolumeID($0) }
        guard !words.contains("-dryRun") else { return false }
        switch words[0] {
        case "resolve":
            let choice: Resolver.Choice =
                words.contains("-keep")
                ? .keep : words.contains("-discard") ? .discard : .keepUploads
            // A standby's advice says that deleted files may return, and how many.
            mirror.ledger.guardedSite = site.state.role == .standby ? nil : peer
            defer { mirror.ledger.guardedSite = nil }
            try mirror.resolve(site, choice, volumes: ids)
        case "promote":
            try mirror.perform { [mirror] in try await mirror.switchover(to: site) }
        case "refill":
            let failures = try mirror.perform { [mirror] in
                let refill = Refill(site, from: peer, mirror)
                return try await refill.run(refill.plan(for: ids), output: mirror.ledger).failures
            }
            if !failures.isEmpty { mirror.fail(6, "refill fails: \(failures)") }
            if site === mirror.primary { try mirror.gateways?.endRefill(on: site) }
        default: return false
        }
        return true
    }
}
