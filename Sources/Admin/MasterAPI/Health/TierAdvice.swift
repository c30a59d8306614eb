import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// Describes the health issues of tiered volumes, with the commands that resolve them.
struct TierAdvice {
    let advice: Advice

    var unreachable: HealthIssue? {
        issue(.storeUnreachable, "tiered data that a server cannot reach") { _ in
            "Check the object store, and [tier] in the security.toml of those servers. They try again within "
                + "a minute. Only a change of their environment variables needs a restart."
        }
    }

    var warnings: HealthIssue? {
        let servers = advice.view.topology.sortedServers.filter {
            !$0.condition.tierWarnings.isEmpty
        }
        guard advice.only == nil, !servers.isEmpty else { return nil }
        let reasons = servers.flatMap { server in
            server.condition.tierWarnings.map { "on \(server.url), \($0)" }
        }
        return HealthIssue(
            .attention,
            Advice.count(servers.count, "server", "warns", "warn") + " of the object store",
            reasons: reasons.limited,
            remedy:
                "The objects can still be read, and more volumes may be affected. After a correction, the warning "
                + "ends with each volume's next check, which `weed volume verify` runs at once.")
    }

    var lost: HealthIssue? {
        issue(.objectsLost, "missing or changed objects, so some files cannot be read") { ids in
            let lastResort = advice.firstRemedy(.objectsLost)?
                .sentence(". If they are lost for good, go on without them")
            return
                "Check that all servers use the right tier.url and tier.folder, "
                + "restore the objects from their earlier versions, and run\(ids.remark): "
                + advice.command("volume verify \(ids)") + (lastResort ?? "")
        }
    }

    private func issue(_ kind: VolumeIssue.Kind, _ title: String, remedy: (NamedVolumes) -> String)
        -> HealthIssue?
    {
        let reasons = advice.replicas(kind).map { volume, issue, url in
            let fault = issue.directory.flatMap(volume.set.replica(in:))?.status?.objectFault
            return (volume.set.id, "on \(url), \(fault?.description ?? "")")
        }
        guard !reasons.isEmpty else { return nil }
        return HealthIssue(
            .unreadable, advice.title(kind, "has", "have", title), reasons: Advice.reasons(reasons),
            remedy: remedy(advice.named(advice.examples(kind), kind)))
    }
}
