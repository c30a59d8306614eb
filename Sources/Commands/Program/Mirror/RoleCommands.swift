import ClusterClient
import CommandSupport
import Flags
import Log
import Mirror
import Model
import ReplicaControl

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
        admin = AdminFlags(flags, isDestructive: true)
        peer = PeerFlag(flags)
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
        guard maxLag?.seconds != 0 else { throw UsageError("-maxLag must be at least 1s") }
    }

    /// Returns the site's overview from before, and the `-maxLag` that applies.
    private func follow(_ primary: RemoteSite, isDryRun: Bool) throws -> (
        before: SiteOverview, maxLag: String
    ) {
        let (before, seconds) = try LiveMirror().run {
            let site = RemoteSite(admin.masters)
            let roles = SiteRoles(site, $0)
            let preview = try await roles.follow(
                primary, maxLag: maxLag?.seconds, isSeeded: isSeeded, isDryRun: true)
            if preview.before.status.lag == nil,
                let warning = try await CopyPlan.warning(aboutCopyFrom: primary, to: site, $0)
            {
                $0.log(warning, isWarning: true)
            }
            if isDryRun { return preview }
            return try await roles.follow(primary, maxLag: maxLag?.seconds, isSeeded: isSeeded)
        }
        return (before, UnitScale.seconds.text(seconds))
    }

    func preview(_ preview: Preview) throws {
        let primary = try peer.site(of: admin.masters)
        preview.add(admin.masters.argument) {
            let maxLag = try follow(primary, isDryRun: true).maxLag
            return "would be the standby of \(primary.name), with -maxLag=\(maxLag)"
        }
    }

    func run() throws {
        let other = try peer.site(of: admin.masters)
        let (before, maxLag) = try follow(other, isDryRun: false)
        let site = RemoteSite(admin.masters)
        let primary = other.name
        try site.print(
            """
            \(site.name) is the standby of \(primary), with -maxLag=\(maxLag)
            Its volumes get replication \(before.defaultReplication), unless its own rules say otherwise.
            Keep this running: weed mirror run -master=\(site.name.shellWord) -peer=\(primary.shellWord)
            """, as: admin.format)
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
        admin = AdminFlags(flags, isDestructive: true)
        isConfirmed = Confirmation.isGiven(flags)
    }

    private func shortfall(_ status: MirrorStatus, _ site: RemoteSite) -> String {
        Terminal.line(PromotionNotes(status, of: site).shortfalls.joined(separator: "; "))
    }

    func preview(_ preview: Preview) throws {
        let site = RemoteSite(admin.masters)
        let status = try site.status()
        if status.state.role != .none {
            preview.add(admin.masters.argument) {
                "would leave its mirror; \(shortfall(status, site))"
            }
        }
    }

    func run() throws {
        let site = RemoteSite(admin.masters)
        let status = try site.status()
        if status.state.role != .none {
            try Confirmation.ask(
                "\(site.name): \(shortfall(status, site))", to: "detach it",
                otherwise: "nothing was changed", isGiven: isConfirmed)
            try LiveMirror().run { try await SiteRoles(site, $0).detach() }
        }
        try site.print("\(site.name) is an independent cluster", as: admin.format)
    }
}
