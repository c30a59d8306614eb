import Allocation
import Cluster
import Log
import Metrics
import Model
import ReplicaControl
import Synchronization
import Wire

/// Servers that are to make one volume.
struct PlannedVolume: Sendable {
    var servers: [ServerKey]
}

extension MasterShared {
    /// Chooses servers for up to `count` volumes and takes their slots.
    ///
    /// Servers that failed just now are taken only if there is no other way.
    mutating func place(
        _ plan: GrowthPlan, count: Int, now: ContinuousClock.Instant
    ) -> (volumes: [PlannedVolume], refusal: PlacementRefusal?) {
        for key in topology.servers.values.filter({ $0.avoidedUntil.map { $0 <= now } ?? false })
            .map(\.key)
        {
            topology.withServer(key) { $0.avoidedUntil = nil }
        }
        var avoids = topology.servers.values.contains { $0.avoidedUntil != nil }
        var placement = placement(plan, avoids: avoids)
        var planned: [PlannedVolume] = []
        while planned.count < count {
            do {
                let keys = try placement.choose(random: &picks)
                placement.take(keys)
                for key in keys {
                    topology.withServer(key) { $0.reserve(plan.layout.diskType) }
                }
                planned.append(PlannedVolume(servers: keys))
            } catch {
                guard avoids else { return (planned, error) }
                avoids = false
                placement = self.placement(plan, avoids: false)
            }
        }
        return (planned, nil)
    }

    private func placement(_ plan: GrowthPlan, avoids: Bool) -> Placement {
        let disk = plan.layout.diskType
        let node = PlacementConstraint(node: plan.whereabouts.node)
        let failing =
            plan.layout.replication.copies > 1 ? PeerFailure.serversToAvoid(in: topology) : [:]
        let candidates = topology.servers.values.map { server in
            var obstacle = failing[server.key]
            if plan.excluded.contains(server.url) { obstacle = "was excluded" }
            if let space = server.diskSpace[disk]?.free, space < plan.bytes {
                obstacle = "has only \(Quantity.size(space)) free"
            }
            let free = obstacle == nil ? server.free(disk) : 0
            let isOut = avoids && server.avoidedUntil != nil
            return PlacementCandidate(
                key: server.key, url: server.url, dataCenter: server.dataCenter,
                rack: server.rack, free: isOut ? 0 : free,
                isNamed: topology.matches(server, node),
                state: obstacle
                    ?? (free == 0 || server.avoidedUntil != nil ? server.whyFull(disk) : ""))
        }
        return Placement(
            candidates, replication: plan.layout.replication, whereabouts: plan.whereabouts)
    }

    /// A server could not make a volume.
    mutating func avoid(
        _ key: ServerKey, _ reason: String, until: ContinuousClock.Instant
    ) {
        topology.withServer(key) {
            $0.avoidedUntil = until
            $0.avoidedFor = reason
        }
    }
}

extension MasterCore {
    /// Volumes made at the same time by one growth.
    static let growthParallelism = 4
    /// How long a server that failed is passed over.
    static let avoidance = Duration.seconds(10)
    /// What is waited between two tries.
    static let growthPause = Duration.milliseconds(100)

    /// Makes volumes: chooses servers, takes ids from the log, asks the servers.
    ///
    /// What some servers cannot make is tried on others. `progress` is called after each volume.
    func grow(_ plan: GrowthPlan, progress: @Sendable () -> Void) async -> GrowthReport {
        var report = GrowthReport()
        for (round, limit) in configuration.allocationTimeouts.enumerated() {
            let missing = plan.volumes - report.volumes
            let (planned, refusal) = shared.withLock {
                $0.place(plan, count: missing, now: .now)
            }
            guard let executor else {
                for volume in planned { release(volume, plan.layout) }
                report.failure = "this master lost leadership"
                break
            }
            // What made a try fail says more than that nothing is left to try.
            if let refusal, report.failure == nil || round == 0 { report.failure = "\(refusal)" }
            guard !planned.isEmpty else { break }
            let failure = await make(planned, plan, executor, within: limit) { volume in
                report.volumes += 1
                report.copies += volume.servers.count
                progress()
            }
            guard let failure else {
                if refusal == nil { report.failure = nil }
                break
            }
            report.failure = failure
            guard (try? await Task.sleep(for: MasterCore.growthPause)) != nil else { break }
        }
        return report
    }

    /// Makes volumes, a few at a time.
    ///
    /// Returns why not all of them.
    private func make(
        _ planned: [PlannedVolume], _ plan: GrowthPlan, _ executor: Executor,
        within limit: Duration,
        made: (PlannedVolume) -> Void
    ) async -> String? {
        let ids: Range<VolumeID>
        do {
            ids = try await allocateIDs(planned.count)
        } catch {
            for volume in planned { release(volume, plan.layout) }
            return "\(error)"
        }
        var failure: String?
        await withTaskGroup(of: (PlannedVolume, String?).self) { group in
            var waiting = zip(ids, planned).makeIterator()
            var running = 0
            while true {
                while running < MasterCore.growthParallelism, let (id, volume) = waiting.next() {
                    group.addTask {
                        let problem = await self.make(id, volume, plan, executor, within: limit)
                        return (volume, problem)
                    }
                    running += 1
                }
                guard let (volume, problem) = await group.next() else { break }
                running -= 1
                counters.volumeCreations.add(problem == nil ? "success" : "failure")
                if let problem { failure = problem } else { made(volume) }
            }
        }
        return failure
    }

    private func allocateIDs(_ count: Int) async throws -> Range<VolumeID> {
        try await skipIDsOfAbsentServers()
        var system = SystemRandomNumberGenerator()
        let request = RequestID(high: system.next(), low: system.next())
        let result = try await consensus.propose(
            .allocateVolumeIDs(count: UInt32(clamping: count), request: request))
        switch result {
        case .volumeIDs(let ids) where ids.count == count:
            change { $0.topology.accept(ids.upperBound - 1) }
            return ids
        case .refused(let refusal): throw refusal
        default: throw ProposalError.storage("expected \(count) volume ids, got \(result)")
        }
    }

    /// Makes one volume on its servers, all or none.
    ///
    /// Returns why not.
    private func make(
        _ id: VolumeID, _ volume: PlannedVolume, _ plan: GrowthPlan, _ executor: Executor,
        within limit: Duration
    ) async -> String? {
        let layout = plan.layout
        defer { release(volume, layout) }
        let info = VolumeInfo(
            id: id, collection: layout.collection, replication: layout.replication,
            ttl: layout.ttl, diskType: layout.diskType)
        let request = JobRequest.create(
            info, on: volume.servers, preallocate: plan.preallocate, timeout: limit)
        let job: Job
        do {
            job = try await executor.perform(request, for: id, queueTimeout: limit)
        } catch {
            return "cannot create volume \(id): \(error)"
        }
        return shared.withLock { shared in
            // Once it is live, the scheduler finishes whatever the job has left undone.
            if job.state == .done || shared.topology.volumes[id] != nil { return nil }
            let error = job.state == .stopped ? "its job was stopped" : job.error
            guard let key = job.failedServer else { return "cannot create volume \(id): \(error)" }
            shared.avoid(key, error, until: .now + MasterCore.avoidance)
            return "cannot create volume \(id) on \(error)"
        }
    }

    private func release(_ volume: PlannedVolume, _ layout: LayoutKey) {
        shared.withLock { shared in
            for key in volume.servers {
                shared.topology.withServer(key) { $0.release(layout.diskType) }
            }
        }
    }
}
