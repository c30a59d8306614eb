import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// Notes the encoded volumes that survive fewer losses than an operator would expect.
///
/// These are notes and not faults, because the encode has warned of them, and the servers may allow
/// nothing better.
struct ProtectionAdvice {
    let advice: Advice

    private func volumes(where isWanted: (EncodedVolume) -> Bool) -> [(
        id: VolumeID, volume: EncodedVolume, ratio: ShardRatio
    )] {
        let all = advice.view.topology.encodedVolumes
        return (advice.only.map { [$0] } ?? Array(all.keys)).compactMap { id in
            guard let volume = all[id], let ratio = volume.ratio, isWanted(volume) else {
                return nil
            }
            return (id, volume, ratio)
        }
    }

    /// The note about volumes that depend on one host since they were encoded.
    var givenUpHosts: HealthIssue? {
        let volumes = volumes(where: \.hasGivenUpHost)
        guard let first = volumes.first else { return nil }
        let shards = advice.view.health(of: first.id)?.set.shards ?? []
        let ratio = EncodingForecast.ratio(
            survivingOneOf: shards.hostCount, otherThan: first.ratio)
        let other = ratio.map {
            ". Or use more parity: " + advice.command("volume encode -shards=\($0) \(first.id)")
        }
        return HealthIssue(
            .note,
            Advice.count(volumes.count, "encoded volume", "does", "do")
                + " not survive the loss of a host, as replicas would",
            reasons: Advice.reasons(
                volumes.prefix(Health.exampleLimit).map {
                    ($0, "one machine has more than \($2.parity) of the \($2) shards")
                }),
            remedy: "Add machines with room, and the leader spreads the shards" + (other ?? "."))
    }

    /// The note about volumes that a loss would leave with reads only, if the cluster's summary
    /// does not show that.
    ///
    /// The summary is that of the weakest volume, which may not survive that loss at all.
    var readsOnly: HealthIssue? {
        let all = volumes { _ in true }
        guard let first = all.first?.volume.protection else { return nil }
        let shown = all.reduce(first) { Protection(weakerOf: $0, $1.volume.protection) }
            .readOnlyLosses
        let hidden = all.filter { !$0.volume.protection.readOnlyLosses.allSatisfy(shown.contains) }
        guard !hidden.isEmpty else { return nil }
        return HealthIssue(
            .note,
            Advice.count(hidden.count, "encoded volume", "survives", "survive")
                + " some losses for reads only",
            reasons: Advice.reasons(
                hidden.prefix(Health.exampleLimit).map { ($0.id, "\($0.volume.protection)") }),
            remedy:
                "Overwrites and deletes need two thin replicas, so they would wait for a repair. "
                + "Thin replicas on three hosts, racks or data centers avoid that.")
    }
}
