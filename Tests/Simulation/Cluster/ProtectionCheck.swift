import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// Invariant 13: a healthy volume survives what is promised, and what the servers allow.
struct ProtectionCheck {
    let world: World
    let id: VolumeID
    /// What the operator has asked for.
    let goal: ProtectionGoal

    private func require(_ holds: Bool, _ what: @autoclosure () -> String) {
        if !holds { world.fail(13, "\(what()): \(world.describe(id))") }
    }

    /// Checks a volume that has no job, against the numbers that status shows for it.
    func run(shown: Protection, isBalanced: Bool) {
        let survey = DiskSurvey(id, in: world)
        let byServer = DiskSurvey.group(.server)
        let groups = [byServer, \.hostID, DiskSurvey.group(.rack), DiskSurvey.group(.dataCenter)]
        let survived = groups.map { survey.survivedLosses(of: $0) }
        require(
            survived == [shown.servers, shown.hosts, shown.racks, shown.dataCenters],
            "status shows \(shown), but \(survived) are survived")
        checkGoal(survey)
        if isBalanced || survey.base != nil { checkHosts(of: survey) }
        guard let ratio = survey.base?.ratio else { return }
        let readsOnly = groups.indices.filter {
            survived[$0] > 0 && !survey.keepsTwoReplicas(without: groups[$0])
        }
        require(
            shown.readOnlyLosses == readsOnly.map { FailureUnit.allCases[$0] },
            "status shows \(shown), but other losses leave reads only")
        let ofShards = survey.survivedLosses(of: byServer, onlyShards: true)
        // A replication setting can ask for several replicas in only one rack.
        let expressible = ReplicaPlacement(providedBy: survey.involved.map(\.location)).copies - 1
        require(
            survived[0] >= min(4, ofShards, expressible),
            "its thin replicas survive less than its shards")
        guard goal.domain == .server, world.register.catalog[id]?.encodings.domain == .server else {
            return
        }
        // Shards enter another data center only if the placement rule needs it.
        let centers = survey.involved.map(\.location.dataCenter)
        let near = survey.roomy.filter { centers.contains($0.location.dataCenter) }
        let hosts = Set(near.map(\.hostID)).count
        if hosts * ratio.parity >= ratio.total {
            require(
                survey.survivedLosses(of: \.hostID, onlyShards: true) > 0,
                "its shards could survive a host")
        }
        guard hosts > 0 else { return }
        let perHost = (ratio.total + hosts - 1) / hosts
        require(
            ofShards >= ratio.parity / perHost,
            "its shards could survive more than \(ofShards) servers")
    }

    /// Checks the asked replication and failure domain, also without a server that is safe to remove.
    func checkGoal(_ survey: DiskSurvey) {
        let setting = goal.plainReplication
        require(
            survey.hasAllShards && survey.holders.count >= setting.copies,
            "it lacks a shard or a replica")
        guard survey.base != nil || setting.copies > 1 else { return }
        require(
            survey.survivedLosses(of: DiskSurvey.group(goal.domain)) > 0,
            "it does not survive the loss of a \(goal.domain.noun)")
    }

    private func checkHosts(of survey: DiskSurvey) {
        let used = survey.holders.map(\.hostID)
        for holder in survey.holders where used.count(where: { $0 == holder.hostID }) > 1 {
            let hasChoice = survey.roomy.contains {
                $0.location == holder.location && !used.contains($0.hostID)
            }
            require(!hasChoice, "its replicas share host \(holder.hostID) without need")
        }
    }
}
