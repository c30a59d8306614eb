internal import AdminClient
internal import ClusterClient
internal import CommandSupport
internal import Flags
internal import Glibc
internal import Log
internal import Mirror
internal import Model
internal import ReplicaControl
internal import Synchronization

/// `weed mirror follow`.
struct FollowCommand: Previewable {
    static let command = Command(
        "follow", "Make this empty cluster the standby of another.",
        details: """
            weed mirror follow -master=b1:9333 -peer=a1:9333

            The standby then serves reads and refuses changes; `weed mirror run` fills it. Neither site can go \
            back to release 0.4 afterwards. Run the command again to change -maxLag.
            """, DryRun.option(FollowCommand.init))

    private let admin: AdminFlags
    private let peer: PeerFlag
    private let maxLag: Period?
    private let isSeeded: Bool

    init(_ flags: FlagReader) {
        (admin, peer) = (AdminFlags(flags, isDestructive: true), PeerFlag(flags))
        flags.advise(on: "maxLag", Period.advice)
        maxLag = flags.optional(
            "maxLag",
            "The lag above which both sites are unhealthy; "
                + "\(UnitScale.seconds.text(MirrorStatus.defaultMaxLagSeconds)) for a new mirror."
        )
        isSeeded = flags.commandLineOnly {
            $0.isOn("seeded", "This cluster holds a restored backup of the primary.")
        }
    }

    func check() throws {
        _ = try peer.site()
        guard maxLag?.seconds != 0 else { throw UsageError("-maxLag must be at least 1s") }
    }

    /// Returns the site's overview from before, and the `-maxLag` that applies.
    private func follow(isDryRun: Bool) throws -> (before: SiteOverview, maxLag: String) {
        let (before, seconds) = try LiveMirror().run {
            try await SiteRoles(RemoteSite(admin.masters), $0).follow(
                peer.site(), maxLag: maxLag?.seconds, isSeeded: isSeeded, isDryRun: isDryRun)
        }
        return (before, UnitScale.seconds.text(seconds))
    }

    func preview(_ preview: Preview) throws {
        preview.add(admin.masters.argument) {
            let maxLag = try follow(isDryRun: true).maxLag
            return "would be the standby of \(try peer.site().name), with -maxLag=\(maxLag)"
        }
    }

    func run() throws {
        let (before, maxLag) = try follow(isDryRun: false)
        let (site, primary) = (RemoteSite(admin.masters), try peer.site().name)
        try site.print(
            """
            \(site.name) is the standby of \(primary), with -maxLag=\(maxLag)
            Its volumes get replication \(before.defaultReplication), unless its own rules say otherwise.
            Keep this running: weed mirror run -master=\(site.name.shellWord) -peer=\(primary.shellWord)
            """, as: admin.format)
    }
}

/// `weed mirror promote`.
struct PromoteCommand: Previewable {
    static let command = Command(
        "promote", "Make this site the primary.",
        details: """
            weed mirror promote -master=b1:9333 -peer=a1:9333
            weed mirror promote -master=b1:9333 -force

            The first form loses nothing. It stops changes on the primary, waits for `weed mirror run` to \
            copy the last ones, and swaps the roles. If it fails, the primary goes on. With -force, the other \
            site is not asked, and what it has not shipped stays there until `weed mirror resolve`. Either way, \
            point your clients to this site afterwards.
            """, DryRun.option(PromoteCommand.init))

    private let admin: AdminFlags
    private let peer: PeerFlag
    private let timeout: Period
    private let isForced: Bool, isConfirmed: Bool

    init(_ flags: FlagReader) {
        (admin, peer) = (AdminFlags(flags, isDestructive: true), PeerFlag(flags))
        timeout = Period(
            flags, "timeout", default: 60, "The longest time for which changes may stop.")
        isForced = flags.commandLineOnly { $0.isOn("force", "Take over without the other site.") }
        isConfirmed = Confirmation.isGiven(flags)
    }

    func check() throws {
        if !isForced { _ = try peer.site() }
        guard timeout.seconds > 0 else { throw UsageError("-timeout must be at least 1s") }
    }

    /// Returns what speaks against a switchover to this standby, if anything.
    private func drawbacks(_ site: RemoteSite) throws -> String? {
        let status = try site.status()
        guard status.state.role == .standby else { return nil }
        var all = troubles(of: site)
        if !status.findings.deletedVolumes.isEmpty {
            all.append(
                "it would drop the last copy of deleted volume \(status.findings.deletedVolumes.listed(20)), "
                    + "which `weed mirror resolve -keep` gives back")
        }
        return all.isEmpty ? nil : all.joined(separator: "; ")
    }

    private func troubles(of site: RemoteSite) -> [String] {
        do {
            return try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                try await cluster.seriousTroubles()
            }
        } catch {
            // Only the gRPC ports have to be within reach.
            Terminal.error(
                "weed: warning: the health of \(site.name) was not checked: \(error)", .warning)
            return []
        }
    }

    /// Returns what a forced promotion of this site does without.
    private func risks(_ status: MirrorStatus, _ site: RemoteSite) -> String {
        ([status.shortfall] + troubles(of: site)).joined(separator: "; ")
    }

    private func confirm(_ text: String, _ site: RemoteSite) throws {
        try Confirmation.ask(
            Terminal.line("\(site.name): \(text)"), to: "promote it anyway",
            otherwise: "nothing was changed", isGiven: isConfirmed)
    }

    private func switchover(_ environment: LiveMirror) throws -> Switchover {
        Switchover(
            to: RemoteSite(admin.masters), from: try peer.site(),
            timeout: .seconds(timeout.seconds), environment)
    }

    func preview(_ preview: Preview) throws {
        let site = RemoteSite(admin.masters)
        if isForced {
            let status = try site.statusInMirror()
            if status.state.role != .primary {
                preview.add(site.name) { "would become the primary; \(risks(status, site))" }
            }
        } else if try !LiveMirror().run({ try await switchover($0).check() }) {
            preview.add(site.name) {
                "would become the primary, and \(try peer.site().name) its standby, "
                    + (try drawbacks(site).map { "but: \($0)" } ?? "without loss")
            }
        }
    }

    func run() throws {
        let site = RemoteSite(admin.masters)
        if isForced {
            let status = try site.statusInMirror()
            if status.state.role != .primary {
                try confirm(risks(status, site), site)
                try LiveMirror().run { try await SiteRoles(site, $0).force() }
                Terminal.error(
                    "weed: warning: \(status.shortfall); run `weed mirror resolve` when the other site returns",
                    .warning)
            }
        } else {
            let isStopped = Atomic(false)
            let hasBegun = Atomic(false)
            @Sendable func stop() {
                // At the prompt, there is nothing to undo.
                if !hasBegun.load(ordering: .relaxed) { _exit(1) }
                isStopped.store(true, ordering: .relaxed)
            }
            try InterruptCleanup.finishing(stop: stop) {
                if !isConfirmed, let text = try drawbacks(site) { try confirm(text, site) }
                hasBegun.store(true, ordering: .relaxed)
                try LiveMirror().run {
                    try await switchover($0).run { isStopped.load(ordering: .relaxed) }
                }
            }
        }
        try site.print("\(site.name) is the primary: point your clients to it", as: admin.format)
    }
}

/// `weed mirror detach`.
struct DetachCommand: Previewable {
    static let command = Command(
        "detach", "Make this site an independent cluster.",
        details: """
            weed mirror detach -master=b1:9333

            The site keeps its files and takes changes. The other site reports a rising lag until it is \
            detached too.
            """, DryRun.option(DetachCommand.init))

    private let admin: AdminFlags
    private let isConfirmed: Bool

    init(_ flags: FlagReader) {
        (admin, isConfirmed) = (AdminFlags(flags, isDestructive: true), Confirmation.isGiven(flags))
    }

    func preview(_ preview: Preview) throws {
        let status = try RemoteSite(admin.masters).status()
        if status.state.role != .none {
            preview.add(admin.masters.argument) { "would leave its mirror; \(status.shortfall)" }
        }
    }

    func run() throws {
        let site = RemoteSite(admin.masters)
        let status = try site.status()
        if status.state.role != .none {
            try Confirmation.ask(
                "\(site.name): \(status.shortfall)", to: "detach it",
                otherwise: "nothing was changed", isGiven: isConfirmed)
            try LiveMirror().run { try await SiteRoles(site, $0).detach() }
        }
        try site.print("\(site.name) is an independent cluster", as: admin.format)
    }
}

extension RemoteSite {
    fileprivate func statusInMirror() throws(CommandFailure) -> MirrorStatus {
        let status = try status()
        guard status.state.role != .none else {
            throw CommandFailure("\(name) is not part of a mirror")
        }
        return status
    }
}

extension MirrorStatus {
    /// What is lost if the site goes on by itself.
    fileprivate var shortfall: String {
        if state.role == .primary { return "its changes will no longer be copied" }
        if state.role == .fenced {
            return "it lacks whatever the other site has changed as the primary"
        }
        return lag == nil
            ? "its copy is unfinished, so it may lack any file"
            : "it may lack the changes of the last \(lagText)"
    }
}
