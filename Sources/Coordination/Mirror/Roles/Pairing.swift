import Model
import ReplicaControl

/// The next action that the roles of a mirror's two sites require.
///
/// Each `Int` is the index of a site, 0 or 1. Every promotion raises the *generation*, so the site
/// with the higher one has the newer role. A *fenced* site is a former primary that accepts no
/// changes.
enum Pairing {
    /// Nothing may be copied: the sites are not partners, or the primary has gone back to a state
    /// before the last promotion.
    case unrelated(String)
    /// A site has to make this change of role, to catch up with its partner's promotion.
    case step(Int, SiteRequest.Change)
    /// The site with this index is the source, and the other site copies from it.
    case copying(from: Int)
    /// The sites need an operator.
    case waiting(String)

    /// Decides from the overviews of both sites; `names` are their masters, for messages.
    init(_ sites: [SiteOverview], names: [String]) {
        let states = sites.map(\.state)
        guard states[0].isPartner(of: states[1]) else {
            let single = states.firstIndex { $0.role == .none }.map {
                "\(names[$0]) is not part of a mirror"
            }
            self = .unrelated(
                (single ?? "\(names[0]) and \(names[1]) are not the two sites of one mirror")
                    + ": check -master and -peer, and see `weed help mirror` for follow, detach and promote -force"
            )
            return
        }
        guard
            let primary = [0, 1].filter({ states[$0].role == .primary }).max(by: {
                states[$0].generation < states[$1].generation
            })
        else {
            // During a switchover, the standby still has to catch up with the fenced primary.
            let fenced = [0, 1].first {
                states[$0].role == .fenced && states[1 - $0].role == .standby
                    && states[$0].generation > states[1 - $0].generation
            }
            self =
                fenced.map(Pairing.copying)
                ?? .waiting(
                    "neither site is the primary: see what each would lack with "
                        + names.map {
                            "`weed mirror promote -master=\($0.shellWord) -force -dryRun`"
                        }
                        .joined(separator: " and "))
            return
        }
        // If both sites claim the role, `primary` is the one with the higher generation.
        let other = 1 - primary
        if states[other].generation < states[primary].generation {
            self = .step(other, .yield(states[primary].generation, isPlanned: false))
        } else if states[other].generation > states[primary].generation {
            self = .unrelated(
                "\(names[primary]) has gone back to a time before the last promotion: "
                    + "see what a takeover would lack with "
                    + "`weed mirror promote -master=\(names[other].shellWord) -force -dryRun`")
        } else if states[other].role == .standby {
            self = .copying(from: primary)
        } else if sites.allSatisfy(\.status.isPlanned) {
            self = .step(other, .follow(isResolved: false))
        } else {
            self = .waiting(
                "\(names[other]) may have changes that were never copied: "
                    + MirrorAdvice.wayBack(
                        "-master=\(names[other].shellWord) -peer=\(names[primary].shellWord)")
            )
        }
    }
}
