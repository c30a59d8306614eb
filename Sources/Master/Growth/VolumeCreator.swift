import Allocation
import Cluster
import Log
import Metrics
import Model
import Raft
import ReplicaControl
import Locks

/// The result of executing a ``GrowthPlan``.
package struct GrowthReport: Sendable {
    /// The number of volumes created.
    var volumes = 0
    /// The total number of their replicas.
    package internal(set) var copies = 0
    /// Why fewer volumes were created than planned.
    package internal(set) var failure: String?
}

/// Creates volumes: chooses servers, allocates ids through Raft, and runs a job for each volume.
package struct VolumeCreator: Sendable {
    /// The maximum number of volumes of one plan that are created concurrently.
    private static let parallelism = 4
    private static let retryDelay = Duration.milliseconds(100)

    let configuration: MasterConfiguration
    let shared: SharedState
    let consensus: any Consensus
    /// Counts the attempts to create a volume, by result.
    let creations: EventCounter
    let logger: Logger

    /// Creates the volumes of `plan`, and calls `progress` after each one.
    ///
    /// Failed volumes are retried on newly chosen servers. The configuration's `allocationTimeouts`
    /// lists the timeout of each attempt, and so also limits the number of attempts.
    package func grow(_ plan: GrowthPlan, progress: @Sendable () -> Void) async -> GrowthReport {
        var report = GrowthReport()
        report.failure =
            plan.id == nil ? shared.withLock { $0.topology.catalog.site.state.refusal() } : nil
        guard report.failure == nil else { return report }
        for (round, limit) in configuration.allocationTimeouts.enumerated() {
            let missing = plan.volumes - report.volumes
            let (planned, refusal) = shared.withLock { $0.place(plan, count: missing) }
            guard let executor = shared.executor else {
                for volume in planned { release(volume, plan.layout) }
                report.failure = "this master lost leadership"
                break
            }
            // If servers failed in an earlier round, keep that error: it explains why placement
            // fails now.
            if let refusal, report.failure == nil || round == 0 { report.failure = "\(refusal)" }
            guard !planned.isEmpty else { break }
            let failure = await create(planned, plan, executor, within: limit) { volume in
                report.volumes += 1
                report.copies += volume.servers.count
                progress()
            }
            guard let failure else {
                if refusal == nil, report.volumes < plan.volumes { continue }
                if refusal == nil { report.failure = nil }
                break
            }
            report.failure = failure
            guard (try? await Task.sleep(for: Self.retryDelay)) != nil else { break }
        }
        return report
    }

    /// Creates volumes, a few at a time; returns the last error if any of them failed.
    private func create(
        _ planned: [PlannedVolume], _ plan: GrowthPlan, _ executor: Executor,
        within limit: Duration,
        created: (PlannedVolume) -> Void
    ) async -> String? {
        let ids: Range<VolumeID>
        do {
            if let id = plan.id, id < .max {
                ids = id..<id + 1
            } else {
                ids = try await allocateIDs(planned.count)
            }
        } catch {
            for volume in planned { release(volume, plan.layout) }
            return "\(error)"
        }
        var failure: String?
        await Window.run(zip(ids, planned), width: Self.parallelism) { id, volume in
            let problem = await self.create(id, volume, plan, executor, within: limit)
            return (volume, problem)
        } deliver: { volume, problem in
            creations.add(problem == nil ? "success" : "failure")
            if let problem { failure = problem } else { created(volume) }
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
            shared.change { $0.topology.accept(ids.upperBound - 1) }
            return ids
        case .refused(let refusal): throw refusal
        default: throw ProposalError.storage("expected \(count) volume ids, got \(result)")
        }
    }

    /// Skips a range of ids before a term's first new volume, if a known server is still absent.
    ///
    /// This applies only to a cluster with one master. That master may have been restored from a
    /// backup, and the absent server may hold volumes that were created after the backup.
    private func skipIDsOfAbsentServers() async throws(ProposalError) {
        guard consensus.raftStatus.membership.members.count == 1 else { return }
        let largest = shared.withLock { shared -> VolumeID? in
            guard let leader = shared.leader, !leader.hasAllocatedIDs else { return nil }
            guard
                leader.warmUp.awaitedURLs.contains(where: { shared.topology.server(at: $0) == nil })
            else { return nil }
            return shared.topology.acceptedVolumeID
        }
        if let largest {
            let skipped = VolumeID.random(in: configuration.unknownVolumeIDs)
            let first = largest + min(skipped, .max - 1 - largest)
            _ = try await consensus.propose(.raiseMaxVolumeID(first))
            logger.notice(
                "a volume server has not reconnected since this master started; new volume ids "
                    + "start above \(first), in case this master's directory is out of date")
        }
        shared.withLock { $0.leader?.hasAllocatedIDs = true }
    }

    /// Creates one volume on all of its servers or on none; returns the error if it failed.
    private func create(
        _ id: VolumeID, _ volume: PlannedVolume, _ plan: GrowthPlan, _ executor: Executor,
        within limit: Duration
    ) async -> String? {
        let layout = plan.layout
        defer { release(volume, layout) }
        let info = VolumeInfo(
            id: id, collection: layout.collection, replication: layout.replication,
            ttl: layout.ttl, diskType: layout.diskType)
        let request = JobRequest.create(
            info, on: volume.servers, preallocate: plan.preallocate, timeout: limit,
            isNamed: plan.isReplicationNamed)
        let job: Job
        do {
            job = try await executor.perform(request, for: id, queueTimeout: limit)
        } catch {
            return "cannot create volume \(id): \(error)"
        }
        return shared.withLock { shared in
            shared.topology.noteCreation(of: volume, by: job)
            // A failed job counts as a success if clients can already use the volume, because the
            // scheduler finishes the remaining work.
            if job.state == .done || shared.topology.volumes[id] != nil { return nil }
            let error = job.state == .stopped ? "its job was stopped" : job.error
            guard job.failedServer != nil else { return "cannot create volume \(id): \(error)" }
            return "cannot create volume \(id) on \(error)"
        }
    }

    private func release(_ volume: PlannedVolume, _ layout: LayoutKey) {
        shared.withLock { $0.topology.release(volume, of: layout) }
    }
}
