import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Model
import ReplicaControl

/// Implements `weed volume replication` by submitting a job, for leaders that support jobs.
extension VolumeAdmin.Replication {
    static func submit(
        _ replication: ReplicaPlacement, of id: VolumeID, isConfirmed: Bool, _ cluster: AdminSession
    ) async throws(CommandFailure) -> String {
        let before = try await cluster.client.requireVolume(id)
        if try givesUpMembers(of: before, for: replication, isConfirmed) {
            try await cluster.accept(id)
        }
        // Only the leader can tell which thin replicas may go, because that depends on the shards.
        // The same holds for names, which depend on their bucket's data.
        let isLowering =
            before.members.count > replication.copies && before.ratio == nil
            && CollectionKind(before.collection).followsRules
        var isChosen = isLowering && !before.isInSync
        if isChosen { try await removeSurplus(of: id, for: replication, isConfirmed, cluster) }
        while true {
            do throws(JobFailure) {
                try await cluster.perform(.replication(replication), id)
                break
            } catch {
                let canForce = error.isRefusal && isLowering && !isChosen
                guard canForce, isConfirmed else {
                    throw CommandFailure(
                        "not changed: \(error.text)"
                            + (canForce ? "; pass -yes to proceed anyway" : ""))
                }
            }
            try await removeSurplus(of: id, for: replication, isConfirmed, cluster)
            isChosen = true
        }
        let after = try await cluster.awaitPlacement(of: id)
        guard after.missing.isEmpty else {
            throw CommandFailure(
                "replication \(after.replication) is set, but the replica on "
                    + "\(after.missing.map(\.node).listed()) is not connected: see `weed status`")
        }
        let isRaised =
            !CollectionKind(after.collection).followsRules && after.replication != "\(replication)"
        return text(before, after) + (isRaised ? "; the names of its bucket need that" : "")
    }

    /// Returns whether the change has to give up missing members first, and throws if it may not.
    static func givesUpMembers(
        of volume: CatalogVolume, for replication: ReplicaPlacement, _ isConfirmed: Bool
    ) throws(CommandFailure) -> Bool {
        // The leader would refuse this only after the members were given up. A volume with one
        // member left is exempt, because it can be decoded only after this change.
        guard volume.ratio == nil || replication.copies > 1 || volume.members.count <= 1 else {
            throw CommandFailure(
                "not changed: an erasure-coded volume needs at least two replicas; run `weed volume "
                    + "decode \(volume.volume)` first")
        }
        guard let absence = volume.absence else { return false }
        guard !volume.members.isEmpty else { throw CommandFailure("not changed: \(absence)") }
        guard volume.lacksMembers, volume.replication != "\(replication)" else { return false }
        guard isConfirmed else {
            throw CommandFailure(
                "not changed: \(absence); wait for the others, or pass -yes to proceed without them"
            )
        }
        return true
    }

    /// Chooses and removes the surplus replicas.
    ///
    /// The command does this itself when replicas may differ, because the leader does not search
    /// for the replica that has every file.
    private static func removeSurplus(
        of id: VolumeID, for replication: ReplicaPlacement, _ isConfirmed: Bool,
        _ cluster: AdminSession
    ) async throws(CommandFailure) {
        let set = try await ProbedReplicas(of: id, cluster)
        let kept = try await choose(from: set, for: replication, isConfirmed, cluster).map(\.node)
        for replica in set.current where !kept.contains(replica.node) {
            do throws(JobFailure) {
                try await cluster.remove(id, on: replica.node, isForced: isConfirmed)
            } catch {
                throw CommandFailure("not changed: \(error.text)")
            }
        }
    }

    private static func text(_ before: CatalogVolume, _ after: CatalogVolume) -> String {
        let old = before.members.map(\.node)
        let new = after.members.map(\.node)
        let changes = [
            ("deleted on", old.filter { !new.contains($0) }),
            ("added on", new.filter { !old.contains($0) }),
            (
                "stale and left alone on",
                after.replicas.filter { $0.role == .unlisted }.map(\.node)
            ),
        ]
        var text = "replication \(after.replication)"
        for (words, nodes) in changes where !nodes.isEmpty {
            text += ", \(words) \(nodes.joined(separator: ", "))"
        }
        if case let missing = after.wanted - new.count, missing > 0 {
            text += ", \(Quantity.count(missing, "replica")) to be created"
        }
        if after.has(.misplaced) { text += ", replicas to be moved" }
        guard after.ratio != nil else { return text }
        if after.failureDomain != before.failureDomain,
            let domain = after.failureDomain.flatMap(FailureDomain.init(parsing:))
        {
            return text + "; the leader spreads the shards to survive the loss of a \(domain.noun)"
        }
        return text
            + "; these are thin replicas, and `weed volume encode -survive` spreads the shards"
    }
}
