package import Model

/// A reason why a mirror is not healthy, with its remedy.
package struct MirrorConcern: Sendable {
    package let title: String
    package var reasons: [String] = []
    package let remedy: String
    package var stopsUploads = false
}

/// Writes the remedies for one site of a mirror; `docs/reference/remedies.md` lists them.
///
/// The first command of each remedy deletes and revives nothing.
package struct MirrorAdvice: Sendable {
    private let status: MirrorStatus
    private let master: String

    /// Creates the advice for the site with these masters.
    package init(_ status: MirrorStatus, master: String) {
        self.status = status
        self.master = master
    }

    private var findings: MirrorFindings { status.findings }

    /// The flags that name a site of a role, and its partner unless that is remembered.
    private func flags(ofPrimary isPrimary: Bool? = nil, needsPeer: Bool = true) -> String {
        let own = master.shellWord
        let other = status.partner?.masterList.shellWord ?? "<a master of the other site>"
        guard isPrimary == nil || isPrimary == (status.state.role == .primary) else {
            return "-master=\(other)" + (needsPeer ? " -peer=\(own)" : "")
        }
        return "-master=\(own)" + (needsPeer && status.partner == nil ? " -peer=\(other)" : "")
    }

    /// Returns the remedy for an old primary, which `flags` name together with the new one.
    package static func wayBack(_ flags: String) -> String {
        "`weed mirror resolve \(flags) -keepUploads -dir=resolved` adds its uploads to the primary, "
            + "and deletes nothing there"
    }

    /// Returns the remedy for volumes whose replicas on this site are lost.
    package func refill(_ ids: [VolumeID]) -> String {
        let command = "`weed mirror refill \(flags()) \(ids.arguments)`"
        let volumes = Quantity.count(ids.count, "volume")
        switch status.state.role {
        case .standby: return "\(command) has \(volumes) copied from the primary again"
        case .fenced:
            return "\(command) gives up the changes of \(volumes) that were never copied"
        case .primary, .none:
            return "\(command) copies the files of \(volumes) back; the standby \(status.shortfall)"
        }
    }

    /// Returns how files that this site cannot read come back, or `nil` if the mirror cannot help.
    package func repair(_ ids: [VolumeID]) -> String? {
        switch status.state.role {
        case .standby: "The mirror process copies them again"
        case .primary:
            "To copy them from the standby, with any files that it disputes: "
                + "`weed mirror refill \(flags()) \(ids.arguments)`"
        case .fenced, .none: nil
        }
    }

    /// What an operator of the site has to look at.
    package var concerns: [MirrorConcern] {
        switch status.state.role {
        case .none: []
        case .fenced: [fence]
        case .primary, .standby: [doubt, dispute, damage, lag].compactMap(\.self)
        }
    }

    private var fence: MirrorConcern {
        let interrupted =
            "If a switchover was interrupted, `weed mirror promote \(flags())` "
            + "makes this site the primary again."
        let forced = "the other site was promoted by force"
        return MirrorConcern(
            title: "This site is fenced, and takes no changes",
            reasons: findings.problems.map(\.text),
            remedy: status.isPlanned
                ? "\(interrupted) If \(forced), \(Self.wayBack(flags()))."
                : "This site may have changes that were never copied, because \(forced). "
                    + "\(Self.wayBack(flags())).",
            stopsUploads: true)
    }

    private var doubt: MirrorConcern? {
        guard status.isUnconfirmed else { return nil }
        return MirrorConcern(
            title: "This site does not know whether it is still the primary",
            reasons: [
                "neither a mirror process nor the other site has confirmed that since the last "
                    + "restart or election"
            ],
            remedy:
                "If the other site has taken over, keep clients away from this one. "
                + "Check the link, and start the mirror process: `weed mirror run \(flags())`. "
                + "If the other site is gone for good, see what ending the mirror would mean: "
                + "`weed mirror detach \(flags(needsPeer: false)) -dryRun`.")
    }

    private var dispute: MirrorConcern? {
        guard findings.disputedFiles > 0 else { return nil }
        let files = Quantity.count(findings.disputedFiles, "file")
        func resolve(_ choice: String) -> String {
            "`weed mirror resolve \(flags(ofPrimary: false)) \(choice) "
                + "\(findings.disputedVolumes.arguments)`"
        }
        return MirrorConcern(
            title: "The standby keeps \(files) that the primary may have lost",
            reasons: ["volume \(findings.disputedVolumes.listed(8))"],
            remedy:
                "List them: \(resolve("-keepUploads -dir=resolved -dryRun")). "
                + "Give \(files) back, also any that a client has deleted: "
                + "\(resolve("-keepUploads -dir=resolved")). "
                + "Or delete \(files) for good: \(resolve("-discard")).")
    }

    private var damage: MirrorConcern? {
        guard findings.damagedFiles > 0 else { return nil }
        return MirrorConcern(
            title: "Damage on the primary keeps \(Quantity.count(findings.damagedFiles, "file")) "
                + "from the standby",
            remedy:
                "`weed volume verify \(flags(ofPrimary: true, needsPeer: false)) "
                + "\(findings.damagedVolumes.arguments)` names them. Upload them again, or delete them."
        )
    }

    private var lag: MirrorConcern? {
        guard status.isBehind else { return nil }
        var reasons = findings.problems.map(\.text)
        if findings.pendingCount > 0 {
            reasons.append(
                "\(Quantity.count(findings.pendingCount, "volume")) to copy"
                    + (findings.pendingCount > 8 ? ", such as " : ": ")
                    + findings.pendingVolumes.prefix(8).listed())
        }
        var steps: [String] = []
        if findings.problems.contains(where: { $0.kind == .noProcess }) {
            steps.append("Start the mirror process: `weed mirror run \(flags())`.")
        } else {
            reasons += findings.progressText.map { [$0] } ?? []
            let lacksRoom = findings.problems.contains { $0.kind == .noRoom }
            steps.append(
                lacksRoom
                    ? "Make room on the standby. The mirror process then goes on by itself."
                    : "Wait while the mirror process catches up. If the lag keeps rising, "
                        + "fix the listed causes, or check the link and -limitMBps.")
        }
        let own = flags(needsPeer: false)
        if findings.problems.contains(where: { [.noProcess, .unreachable].contains($0.kind) }) {
            steps.append(
                status.state.role == .standby
                    ? "If the primary is gone, see what a takeover would lose: "
                        + "`weed mirror promote \(own) -force -dryRun`."
                    : "If the other site is gone for good, see what ending the mirror would mean: "
                        + "`weed mirror detach \(own) -dryRun`.")
        }
        return MirrorConcern(
            title: status.lag == nil
                ? "The standby is not known to have all files yet"
                : "The standby is \(status.lagText) behind, and -maxLag is \(status.maxLagSeconds) s",
            reasons: reasons, remedy: steps.joined(separator: " "))
    }
}
