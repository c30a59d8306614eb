import ClusterClient
import CommandSupport
import Flags
import Glibc
import Log
import Mirror
import Model
import ReplicaControl
import Synchronization

/// `weed mirror promote`.
struct PromoteCommand: Previewable {
    static let command = Command(
        "promote", "Make this site the primary.",
        details: """
            weed mirror promote -master=b1:9333
            weed mirror promote -master=b1:9333 -force

            The first form loses nothing. It stops changes on the primary, waits for `weed mirror run` to \
            copy the last ones, and swaps the roles. If it fails, the primary goes on. With -force, the other \
            site is not asked, and what it has not shipped stays there until `weed mirror resolve`. Both forms \
            name what will be missing or come back, and the rules that differ between the sites. Point your \
            clients to this site afterwards.
            """, DryRun.option(PromoteCommand.init))

    /// What the operator has to know before a promotion.
    private struct Notes {
        /// The possible losses, which need a confirmation.
        var risks: [String] = []
        var warnings: [String] = []
        /// The volumes to delete before the promotion.
        var dropped: [VolumeID] = []

        func print() {
            for text in risks + warnings {
                Terminal.error(Terminal.line("weed: warning: \(text)"), .warning)
            }
        }
    }

    private let admin: AdminFlags
    private let peer: PeerFlag
    private let timeout: Period
    private let isForced: Bool, dropsDeleted: Bool, isConfirmed: Bool

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags, isDestructive: true)
        peer = PeerFlag(flags)
        timeout = Period(
            flags, "timeout", default: 60, "The longest time for which changes may stop.")
        isForced = flags.commandLineOnly { $0.isOn("force", "Take over without the other site.") }
        dropsDeleted = flags.commandLineOnly {
            $0.isOn(
                "dropDeleted", "With -force, first delete the volumes that the primary has deleted."
            )
        }
        isConfirmed = Confirmation.isGiven(flags)
    }

    func check() throws {
        guard timeout.seconds > 0 else { throw UsageError("-timeout must be at least 1s") }
        guard isForced || !dropsDeleted else { throw UsageError("-dropDeleted needs -force") }
    }

    /// Returns the notes for a forced promotion, or `nil` if the site is already the primary.
    private func takeoverNotes(_ site: RemoteSite) throws -> Notes? {
        let status = try site.status()
        guard status.state.role != .none else {
            throw CommandFailure("\(site.name) is not part of a mirror")
        }
        guard status.state.role != .primary else { return nil }
        let notes = PromotionNotes(status, of: site, dropsDeleted: dropsDeleted)
        let isDropping = dropsDeleted && status.state.role == .standby
        return Notes(
            risks: notes.shortfalls + notes.troubles, warnings: try notes.differingRules(from: nil),
            dropped: isDropping ? status.findings.deletedVolumes : [])
    }

    /// Returns the notes for a planned promotion.
    private func switchoverNotes(_ site: RemoteSite, _ other: RemoteSite) throws -> Notes {
        let status = try site.status()
        guard status.state.role == .standby else { return Notes() }
        let notes = PromotionNotes(status, of: site)
        return Notes(
            risks: notes.troubles + notes.droppedVolumes,
            warnings: try notes.differingRules(from: other) + notes.marks(on: other))
    }

    /// Prints the notes, and asks for a confirmation if they have risks.
    private func confirm(_ notes: Notes, _ site: RemoteSite) throws {
        guard !isConfirmed, !notes.risks.isEmpty else { return notes.print() }
        Notes(warnings: notes.warnings).print()
        try Confirmation.ask(
            Terminal.line("\(site.name): \(notes.risks.joined(separator: "; "))"),
            to: "promote it anyway", otherwise: "nothing was changed", isGiven: false)
    }

    private func switchover(_ site: RemoteSite, _ other: RemoteSite, _ environment: LiveMirror)
        -> Switchover
    {
        Switchover(to: site, from: other, timeout: .seconds(timeout.seconds), environment)
    }

    func preview(_ preview: Preview) throws {
        let site = RemoteSite(admin.masters)
        let notes: Notes
        if isForced {
            guard let found = try takeoverNotes(site) else { return }
            notes = found
            preview.add(site.name) {
                "would become the primary; \(notes.risks.joined(separator: "; "))"
            }
        } else {
            let other = try peer.site(of: admin.masters)
            if try LiveMirror().run({ try await switchover(site, other, $0).check() }) { return }
            notes = try switchoverNotes(site, other)
            preview.add(site.name) {
                "would become the primary, and \(other.name) its standby, "
                    + (notes.risks.isEmpty
                        ? "without loss" : "but: \(notes.risks.joined(separator: "; "))")
            }
        }
        for warning in notes.warnings { preview.add(site.name) { warning } }
    }

    func run() throws {
        let site = RemoteSite(admin.masters)
        var wasStandby = false
        if !isForced {
            try switchOver(site, from: peer.site(of: admin.masters))
        } else if let notes = try takeoverNotes(site) {
            try confirm(notes, site)
            wasStandby = try site.status().state.role == .standby
            try LiveMirror().run { environment in
                let roles = SiteRoles(site, environment)
                try await roles.drop(notes.dropped)
                try await roles.force()
            }
            Terminal.error("weed: when the other site returns, its status names the way back")
        }
        try site.print("\(site.name) is the primary: point your clients to it", as: admin.format)
        guard wasStandby else { return }
        // All uploads go, because their times are by the other site's clocks. The promotion has
        // succeeded whatever the check finds.
        Notes(
            warnings: MirroredBuckets(primary: site).check(
                droppingUploadsBefore: .max, dataMayReturn: true)
        ).print()
    }

    /// Runs a planned promotion; an interrupt undoes it, so that the old primary goes on.
    private func switchOver(_ site: RemoteSite, from other: RemoteSite) throws {
        let isStopped = Atomic(false)
        let hasBegun = Atomic(false)
        @Sendable func stop() {
            // At the prompt, there is nothing to undo.
            if !hasBegun.load(ordering: .relaxed) { _exit(1) }
            isStopped.store(true, ordering: .relaxed)
        }
        try InterruptCleanup.finishing(stop: stop) {
            try confirm(switchoverNotes(site, other), site)
            hasBegun.store(true, ordering: .relaxed)
            try LiveMirror().run {
                try await switchover(site, other, $0).run { isStopped.load(ordering: .relaxed) }
            }
        }
    }
}
