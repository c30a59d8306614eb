import Pages
import Raft

extension MasterCore {
    /// Reports masters that are in another cluster or unreachable at their advertised address.
    var peerHealthIssues: [HealthIssue] {
        let issues = peerIssues
        func reasons(_ kind: PeerIssue.Kind) -> [String] {
            issues.filter { $0.kind == kind }.map(\.text)
        }
        let split = HealthIssue(
            .attention, "A configured master belongs to another cluster",
            reasons: reasons(.otherCluster),
            remedy:
                "If the clusters are meant to be separate, take it out of `-peers`. Otherwise choose the "
                + "cluster to keep, and copy the files out of the other one first: their volume ids "
                + "overlap. Then stop each master of the other one, run "
                + "`weed raft reset -mdir=<its directory>`, and start it with "
                + "`-peers=<a master that is kept>`.")
        let unreachable = HealthIssue(
            .attention, "A master is not reached at the address it advertises",
            reasons: reasons(.unreachableAddress),
            remedy:
                "Clients and volume servers are sent to that address. Check its `-ip` and `-ip.bind`, "
                + "DNS and firewalls.")
        return [split, unreachable].filter { !$0.reasons.isEmpty }
    }
}
