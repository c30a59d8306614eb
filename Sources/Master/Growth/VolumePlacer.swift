import Cluster
import Model
import Platform
import ReplicaControl

/// The servers chosen for the replicas of one new volume.
struct PlannedVolume: Sendable {
    var servers: [ServerKey]
}

/// Chooses the servers for the volumes of a ``GrowthPlan``, among those without a ``Hindrance``.
struct VolumePlacer {
    let topology: Topology
    let plan: GrowthPlan

    /// Returns up to `count` volumes, and why there are fewer if the servers do not allow more.
    ///
    /// The result ends with the first volume on a server whose last creation has failed, because
    /// that volume shows whether further ones are worth their ids.
    func choose(_ count: Int, random: inout SeededGenerator)
        -> (volumes: [PlannedVolume], refusal: PlacementRefusal?)
    {
        var isLastResort = false
        var placement = placement(isLastResort: false)
        var planned: [PlannedVolume] = []
        while planned.count < count {
            do {
                let keys = try placement.choose(random: &random)
                placement.take(keys)
                planned.append(PlannedVolume(servers: keys))
                if keys.contains(where: { topology.servers[$0]?.creationFailure != nil }) { break }
            } catch {
                guard !isLastResort, needsFailedServers else { return (planned, error) }
                isLastResort = true
                placement = self.placement(isLastResort: true)
                for volume in planned { placement.take(volume.servers) }
            }
        }
        return (planned, nil)
    }

    /// Whether a server has failed lately, and uploads cannot go on with one replica fewer instead.
    private var needsFailedServers: Bool {
        topology.servers.values.contains { $0.creationFailure != nil }
            && (plan.placement != plan.layout.replication
                || ReducedPlacement(topology: topology, layout: plan.layout).placement == nil)
    }

    private func placement(isLastResort: Bool) -> Placement {
        let disk = plan.layout.diskType
        let node = PlacementConstraint(node: plan.constraint.node)
        // One size for all servers keeps their rooms in proportion to their bytes.
        let sizes = topology.servers.values.compactMap { $0.storage.preferredVolumeSize(disk) }
        let volumeSize = min(topology.volumeSizeLimit, sizes.max() ?? .max)
        let needsSlot = ReplicaNeeds.takesSlot(in: plan.layout.collection)
        let candidates = topology.servers.values.map { server in
            let hindrance = Hindrance(server, plan.layout)
            let isTried =
                isLastResort && hindrance == .failure
                && server.creationFailure?.allowsLastResort == true
            let objection = objection(to: server)
            let isAble = objection == nil && (hindrance == nil || isTried)
            return PlacementCandidate(
                key: server.key, url: server.url, dataCenter: server.dataCenter,
                rack: server.rack, free: isAble ? server.free(disk, needsSlot: needsSlot) : 0,
                isNamed: topology.matches(server, node),
                state: objection ?? (hindrance == nil ? "" : server.whyFull(disk)),
                host: server.facts?.host ?? "",
                room: server.usableBytes(disk).map { $0 / Double(max(1, volumeSize)) })
        }
        return Placement(candidates, replication: plan.placement, constraint: plan.constraint)
    }

    /// Returns why this plan rules out a server, which other plans of the layout could use.
    private func objection(to server: ServerNode) -> String? {
        let disk = plan.layout.diskType
        if let need = ReplicaNeeds.objection(
            to: server, at: server.url, holding: plan.layout.collection, topology.catalog)
        {
            return need
        }
        if let space = server.storage.diskSpace[disk]?.free, space < plan.bytes {
            return "\(server.url) has only \(Quantity.size(space)) free"
        }
        if plan.excluded.contains(server.url) { return "\(server.url) was excluded" }
        return plan.sparesFullDisks && server.isNearlyFull(disk)
            ? "\(server.url) has too little free space" : nil
    }
}

extension Topology {
    /// Chooses servers for up to `count` volumes, and reserves a volume slot on each.
    mutating func place(_ plan: GrowthPlan, count: Int, random: inout SeededGenerator)
        -> (volumes: [PlannedVolume], refusal: PlacementRefusal?)
    {
        let result = VolumePlacer(topology: self, plan: plan).choose(count, random: &random)
        for key in result.volumes.flatMap(\.servers) {
            withServer(key) {
                $0.reserve(plan.layout.diskType)
                $0.creationFailure?.attempts += 1
            }
        }
        return result
    }

    /// Frees the slots of a planned volume, whether or not it was created.
    mutating func release(_ volume: PlannedVolume, of layout: LayoutKey) {
        for key in volume.servers { withServer(key) { $0.release(layout.diskType) } }
    }

    /// Learns from the job of a planned volume which servers can create volumes.
    mutating func noteCreation(of volume: PlannedVolume, by job: Job) {
        if let key = job.failedServer {
            withServer(key) {
                $0.creationFailure = CreationFailure(
                    error: job.error, attempts: $0.creationFailure?.attempts ?? 0)
            }
        } else if job.state == .done {
            for key in volume.servers { withServer(key) { $0.creationFailure = nil } }
        }
    }
}
