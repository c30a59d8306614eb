import Access
import Allocation
import Cluster
import Master
import Model
import Pages

/// Describes the failures of gets and puts that no issue of a server or a volume explains.
struct ServiceAdvice {
    let check: ServiceCheck
    let policy: AccessPolicy

    private var topology: Topology { check.leader.view.topology }

    /// Returns the issues that `others` lack, so that status is never healthy while clients fail.
    func issues(beside others: [HealthIssue]) -> [HealthIssue] {
        // A cluster without volume servers has an issue of its own.
        guard !topology.servers.isEmpty else { return [] }
        if let failedCreation { return [failedCreation] }
        guard others.allSatisfy({ $0.effect == .note }) else { return [] }
        let placement = [lackOfServers, lackOfRoom].compactMap(\.self)
        guard placement.allSatisfy({ $0.effect == .note }) else { return placement }
        return placement
            + [
                failures(check.gets, "Gets", .unreadable),
                failures(check.puts, "Puts", .unwritable),
            ]
            .compactMap(\.self)
    }

    /// The failures of the trial; a site that takes no uploads has none.
    private var refused: [UploadTrial.Failure] {
        topology.servesClients ? check.trial.failures : []
    }

    private var failedCreation: HealthIssue? {
        for failure in refused {
            guard case .creationFails(let error, let advertised, let caller) = failure.obstacle
            else { continue }
            let isElsewhere = HostPort.isOnlyHere(advertised) && policy.isElsewhere(caller)
            return HealthIssue(
                .unwritable,
                "\(topology.volumes.isEmpty ? "The first" : "A new") volume could not be created",
                reasons: [error],
                remedy: isElsewhere
                    ? "That server calls from \(caller): restart it with `-ip=\(caller)`."
                    : "The leader must reach that server's `-ip`, and be in its `-whiteList`. "
                        + "If it does, check the server's disk. The next upload tries again.")
        }
        return nil
    }

    /// ``UnplacedDefaults`` has a note about this until a client meets it.
    private var lackOfServers: HealthIssue? {
        let isMet = refused.contains {
            if case .tooFewServers = $0.obstacle { $0.wasMet } else { false }
        }
        guard isMet else { return nil }
        return HealthIssue(
            .unwritable, "Uploads lack servers for their settings",
            reasons: check.trialReasons.limited, remedy: UnplacedDefaults.remedy)
    }

    /// This is only a note until a client is refused, because a full collection may be an archive.
    private var lackOfRoom: HealthIssue? {
        var types: Set<String> = []
        var isMet = !check.puts.failures.isEmpty
        for failure in refused {
            guard case .noRoom(let type) = failure.obstacle else { continue }
            types.insert(type)
            isMet = isMet || failure.wasMet
        }
        guard !types.isEmpty else { return nil }
        let reasons = types.sorted().flatMap { type in
            topology.sortedServers.filter {
                $0.storage.maxVolumes[type] != nil && $0.free(type) == 0
            }
            .map { $0.whyFull(type) }
        }
        return HealthIssue(
            isMet ? .unwritable : .note, "There is no room for a new volume",
            reasons: reasons.limited,
            remedy: "Add a disk or a server, or delete data. If a server has reached its `-max`, "
                + "raise that, or leave it out.")
    }

    private func failures(_ outcomes: GatewayOutcomes, _ kind: String, _ effect: HealthIssue.Effect)
        -> HealthIssue?
    {
        guard !outcomes.failures.isEmpty else { return nil }
        return HealthIssue(
            effect, "\(kind) fail at an S3 gateway, although no server reports a fault",
            reasons: outcomes.failures.limited,
            remedy: "The gateway's log has the reason, after \"an S3 request has failed\"."
        ).judgedElsewhere
    }
}
