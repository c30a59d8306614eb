import AdminClient
import ClusterClient
import CommandSupport
import Log
import Mirror
import Model
import ReplicaControl

/// Describes how a site differs from its primary, for the operator who is about to promote or
/// detach it.
struct PromotionNotes {
    /// The maximum number of rules that are named for each site.
    private static let ruleLimit = 10

    private let status: MirrorStatus
    private let site: RemoteSite
    /// Whether a forced promotion first deletes this site's copies of the volumes that the primary
    /// has deleted.
    ///
    /// Only the volumes in `findings.deletedVolumes` are affected. That list may be incomplete, so
    /// `findings.deletedCount` can be larger.
    private let dropsDeleted: Bool

    init(_ status: MirrorStatus, of site: RemoteSite, dropsDeleted: Bool = false) {
        self.dropsDeleted = dropsDeleted
        self.status = status
        self.site = site
    }

    private var findings: MirrorFindings { status.findings }
    private var masterFlag: String { "-master=\(site.name.shellWord)" }

    /// Describes some of the volumes that the primary has deleted, with their collections.
    private func deleted(_ count: UInt64) -> String {
        let names = findings.deletedCollections.map {
            $0.isEmpty ? "the default one" : $0.shellWord
        }
        return "\(Quantity.count(count, "volume")) that the primary has deleted"
            + (names.isEmpty ? "" : " (collection: \(names.joined(separator: ", ")))")
    }

    /// The warnings about changes that are lost, and deleted data that returns, if this site
    /// continues without the other one.
    var shortfalls: [String] {
        switch status.state.role {
        case .none: return []
        case .primary: return ["its changes will no longer be copied"]
        case .fenced: return ["it lacks whatever the other site has changed as the primary"]
        case .standby: break
        }
        var all = ["it \(status.shortfall)"]
        if findings.damagedFiles > 0 {
            all.append(
                "it lacks the latest version of \(Quantity.count(findings.damagedFiles, "file")) "
                    + "that the primary cannot read, in volume \(findings.damagedVolumes.ranges)")
        }
        if findings.disputedFiles > 0 {
            all.append(
                "it serves \(Quantity.count(findings.disputedFiles, "disputed file")) "
                    + "that a client may have deleted, in volume \(findings.disputedVolumes.ranges)"
            )
        }
        let dropped = dropsDeleted ? UInt64(findings.deletedVolumes.count) : 0
        if dropped > 0 { all.append("it deletes its copy of \(deleted(dropped))") }
        // The warning suggests `-dropDeleted` because these volumes accept uploads after the
        // promotion, and deleting them then would destroy the new files too.
        if findings.deletedCount > dropped {
            all.append(
                "it brings back \(deleted(findings.deletedCount - dropped)), which then take uploads again"
                    + (dropped > 0
                        ? ""
                        : "; a takeover with `weed mirror promote \(masterFlag) -force -dropDeleted` "
                            + "first deletes \(Quantity.count(findings.deletedVolumes.count, "volume"))")
            )
        }
        return all
    }

    /// The warning that a switchover deletes the standby's copies of volumes that the primary has
    /// deleted.
    var droppedVolumes: [String] {
        guard findings.deletedCount > 0 else { return [] }
        return [
            "it drops the last copy of \(deleted(findings.deletedCount)); to bring back "
                + "\(Quantity.count(findings.deletedVolumes.count, "volume")), first run "
                + "`weed mirror resolve \(masterFlag) -keep -dir=resolved "
                + "\(findings.deletedVolumes.arguments)`"
        ]
    }

    /// The titles of the site's serious health issues.
    var troubles: [String] {
        do {
            return try AdminSession.with(site.masterList) { cluster async throws(CommandFailure) in
                try await cluster.seriousTroubles()
            }
        } catch {
            // A failure is only a warning, because a promotion needs just the gRPC ports, and this
            // is HTTP.
            Terminal.error(
                "weed: warning: the health of \(site.name) was not checked: \(error)", .warning)
            return []
        }
    }

    /// Returns the settings and rules that differ.
    ///
    /// Without `peer`, the site is compared with the partner's profile that it remembers.
    func differingRules(from peer: RemoteSite?) throws -> [String] {
        let (own, other) = try LiveMirror().run { [site, status] _ in
            (
                try await site.describe().profile,
                try await peer?.describe().profile ?? status.partner
            )
        }
        guard let own, let other else {
            return ["its rules were not compared with those of the other site, which are unknown"]
        }
        return [
            ("only the other site has", other.rules(missingIn: own)),
            ("only this site has", own.rules(missingIn: other)),
        ].filter { !$1.isEmpty }.map {
            "the rules differ: \($0) \($1.map { "[\($0)]" }.listed(Self.ruleLimit))"
        }
    }

    /// Returns a warning if read-only marks would keep `peer` from following.
    func marks(on peer: RemoteSite) throws -> [String] {
        let ids = try LiveMirror().run { try await SiteRoles(peer, $0).markedVolumes() }
        guard !ids.isEmpty else { return [] }
        return [
            "volume \(ids.ranges) is marked read-only only on \(peer.name), and a change of it "
                + "here would stop the mirror: mark it here too, or remove the mark there"
        ]
    }
}
