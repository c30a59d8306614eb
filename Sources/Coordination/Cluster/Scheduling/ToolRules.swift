import Allocation
import Model
import ReplicaControl

/// Decides which changes an outside tool, such as SeaweedFS's shell, may make to a volume.
///
/// Those tools take a thin replica for a whole volume, and do not see its shards. A change is
/// refused if it would decode an encoded volume, weaken it, or leave its shards behind, or if it
/// would make a possibly stale replica the only one.
struct ToolRules {
    let set: ReplicaSet

    private func refusal(_ text: String) -> Obstacle {
        Obstacle(
            .refused,
            "volume \(set.id) is \(set.isTiered ? "tiered" : "erasure-coded"), and \(text)")
    }

    /// Throws unless a tool's copy may become a member.
    func checkJoin(of copy: ObservedReplica) throws(Obstacle) {
        guard set.isEncoded, !set.isTiered, copy.diskType != set.row.diskType else {
            return
        }
        throw refusal(
            "its shards would stay on the old type of disk: run `weed volume decode \(set.id)`, "
                + "move it, and encode it again")
    }

    /// Throws unless a tool may delete a member.
    ///
    /// `rebases` says that the full members become thin first.
    func checkRemoval(of replica: ReplicaSet.Replica, rebases: Bool) throws(Obstacle) {
        guard set.isLive, set.isEncoded else { return }
        let staying = set.members.filter {
            $0.directory != replica.directory
        }
        guard staying.count >= set.wanted else {
            throw refusal(
                "needs \(Quantity.count(set.wanted, "replica")) of its index: use `weed volume "
                    + "move \(set.id)`, `weed volume vacuum \(set.id)` or `weed volume delete "
                    + "\(set.id)`")
        }
        // The leader takes a volume without a thin member for an unfinished decode.
        guard rebases || staying.contains(where: { $0.base != nil }) else {
            throw refusal(
                "no other replica can use its shards now: see `weed status`, and use `weed volume "
                    + "move \(set.id)`")
        }
    }

    /// Applies a tool's replication setting to the volume's row, without dropping a member.
    ///
    /// The tools set whole collections and stop at the first error. An encoded volume that already
    /// survives as much therefore accepts the setting, as the one that a decode restores.
    func configure(_ row: inout VolumeRow, as setting: ReplicaPlacement) throws(Obstacle) {
        guard setting != row.replication else { return }
        // A missing member stays listed, but a lower setting would end the wait for an unseen one.
        if set.hasUnseenMembers, setting.copies < set.wanted {
            throw Obstacle(
                .refused,
                "volume \(set.id) may have newer replicas that the masters have not seen: start "
                    + "their servers, or go on without them (weed volume accept \(set.id))")
        }
        if set.isTiered {
            row.encodings.plainReplication? = setting
        } else if set.isEncoded {
            guard row.encodings.plainReplication != nil else {
                throw Obstacle(.busy, "volume \(set.id) is being encoded")
            }
            let domain = FailureDomain(setting)
            guard domain <= row.encodings.domain else {
                throw refusal(
                    "its shards need not survive the loss of a \(domain.noun): run `weed volume "
                        + "encode -survive=\(domain) \(set.id)` first, or skip it with `weed volume replication "
                        + "-collection`")
            }
            guard row.replication.covers(setting) || setting.covers(row.replication) else {
                throw refusal(
                    "\(setting) would weaken its setting \(row.replication): use `weed volume "
                        + "replication`")
            }
            row.encodings.plainReplication = setting
            if row.replication.covers(setting) { return }
        }
        row.configure(setting)
    }
}
