internal import Model

/// A reason why a mirror is not healthy, with its remedy.
package struct MirrorConcern: Sendable {
    package let title: String
    package var reasons: [String] = []
    package let remedy: String
    package var stopsUploads = false
}

extension MirrorStatus {
    /// Returns what an operator of the site with this master has to look at.
    package func concerns(master: String) -> [MirrorConcern] {
        let (own, other) = (master.shellWord, "<a master of the other site>")
        switch state.role {
        case .none: return []
        case .fenced:
            return [
                MirrorConcern(
                    title: "This site is fenced, and takes no changes",
                    reasons: findings.problems.map(\.text),
                    remedy:
                        "If a switchover was interrupted, run `weed mirror promote` "
                        + "on the site that is to be the primary. "
                        + "If the other site was promoted by force: "
                        + "`weed mirror resolve -master=\(own) -peer=\(other) -keep -dir=<directory>`",
                    stopsUploads: true)
            ]
        case .primary, .standby: break
        }
        let (standby, primary) = state.role == .standby ? (own, other) : (other, own)
        var all: [MirrorConcern] = []
        if findings.disputedFiles > 0 {
            all.append(
                MirrorConcern(
                    title:
                        "The standby keeps \(Quantity.count(findings.disputedFiles, "file")) "
                        + "that the primary may have lost",
                    reasons: ["volume \(findings.disputedVolumes.listed(8))"],
                    remedy:
                        "List them with `weed mirror resolve -master=\(standby) -peer=\(primary) -discard -dryRun`. "
                        + "Then give them back with `-keep -dir=<directory>`, or drop them with `-discard -yes`."
                ))
        }
        if findings.damagedFiles > 0 {
            let ids = findings.damagedVolumes.prefix(8).map(String.init).joined(separator: " ")
            all.append(
                MirrorConcern(
                    title:
                        "Damage on the primary keeps \(Quantity.count(findings.damagedFiles, "file")) from the standby",
                    remedy:
                        "`weed volume verify -master=\(primary) \(ids)` names them. Upload them again, or delete them."
                ))
        }
        guard isBehind else { return all }
        let pending =
            "\(Quantity.count(findings.pendingCount, "volume")) to copy"
            + (findings.pendingCount > 8 ? ", such as " : ": ")
            + findings.pendingVolumes.prefix(8).listed()
        return all + [
            MirrorConcern(
                title: lag == nil
                    ? "The standby is not known to have all files yet"
                    : "The standby is \(lagText) behind, and -maxLag is \(maxLagSeconds) s",
                reasons: findings.problems.map(\.text)
                    + (findings.pendingCount > 0 ? [pending] : []),
                remedy:
                    "Wait while `weed mirror run` catches up. If the lag keeps rising, "
                    + "fix the listed causes, or check the link "
                    + "and -limitMBps. If the other site is gone for good, see `weed help mirror`.")
        ]
    }
}
