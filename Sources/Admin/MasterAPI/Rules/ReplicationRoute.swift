import AdminDocuments
import Allocation
import Cluster
import Log
import Master
import Model
import ReplicaControl

/// Serves `/vol/replication`, which shows or chooses the cluster's default replication.
struct ReplicationRoute {
    let core: MasterCore

    func show() throws(Refusal) -> ReplicationReport {
        let topology = try core.requireWarmLeader().topology
        return report(
            topology.defaultReplication, topology,
            isChosen: topology.catalog.replicationChoice != nil
                || topology.replicationFlags.given != nil,
            copiesVolumes: ReplicationPolicy(topology).settingOfExisting != nil)
    }

    /// Stores the choice, for new volumes and for those that have one copy by default.
    func choose(_ parameters: Parameters) async throws(Refusal) -> ReplicationReport {
        let text = parameters["replication"]
        guard let setting = ReplicaPlacement(threeDigits: text) else {
            throw Refusal(
                400,
                "\"\(text.prefix(64))\" is not a replication setting: use three digits, such as 002",
                cause: .invalid)
        }
        let topology = try core.requireWarmLeader().topology
        if let reason = obstacle(to: setting, topology) {
            throw Refusal(406, reason, cause: .refused)
        }
        let choice = ReplicationChoice(setting, coversExisting: true)
        if try !parameters.flag("dryRun") {
            let old = topology.catalog.replicationChoice
            guard try await core.commit(.replaceChoice(old, with: choice)) else {
                throw Refusal(
                    503, "the default replication has just changed: try again", cause: .busy)
            }
            core.logger.info(
                "the default replication was chosen", metadata: ["replication": "\(setting)"])
        }
        return report(setting, topology, isChosen: true, copiesVolumes: choice.coversExisting)
    }

    private func obstacle(to setting: ReplicaPlacement, _ topology: Topology) -> String? {
        guard topology.catalog.storesChoices else {
            return
                "the masters cannot store a default replication until all are upgraded, and none "
                + "has -holdUpgrade: until then, start them with -defaultReplication=\(setting)"
        }
        let conflicts = GivenReplications(core).conflicts(with: setting)
        guard conflicts.isEmpty else {
            return "\(conflicts.listed()), which would undo this choice: change or remove that "
                + "setting, and restart the master"
        }
        guard setting.copies > 1 else { return nil }
        return topology.lackOfServers(for: setting, diskType: topology.usualDiskType).map {
            "\($0): add servers, or choose another replication"
        }
    }

    private func report(
        _ setting: ReplicaPlacement, _ topology: Topology, isChosen: Bool, copiesVolumes: Bool
    ) -> ReplicationReport {
        let volumes = copiesVolumes ? topology.volumesWithOneCopyByDefault : []
        let bytes = volumes.reduce(UInt64(0)) { sum, id in
            sum.saturatingAdd(topology.replicas(of: id).first?.info.size ?? 0)
        }
        return ReplicationReport(
            replication: "\(setting)", isChosen: isChosen, volumesToCopy: volumes.count,
            bytesToCopy: bytes)
    }
}

extension Topology {
    /// The connected volumes that have one copy although nobody has asked for that, ascending.
    var volumesWithOneCopyByDefault: [VolumeID] {
        let policy = ReplicationPolicy(self)
        return shownLayouts.filter { $0.key.replication.copies == 1 }.flatMap(\.volumes)
            .filter { catalog[$0].map(policy.hasOneCopyByDefault) == true }.sorted()
    }
}
