import Allocation
package import Model
import ReplicaControl

/// Runs the scheduler's jobs and the periodic maintenance tasks for one leader term.
package struct Executor: Sendable {
    /// The outstanding jobs of a vacuum request for each slot, so that some are on idle disks.
    private static let vacuumsPerSlot = 4

    let environment: any ClusterEnvironment

    package init(_ environment: any ClusterEnvironment) { self.environment = environment }

    /// Runs until the term ends or the task is cancelled.
    ///
    /// The caller must call ``Scheduler/markDirty(_:)`` whenever a replica changes.
    package func run() async {
        await withDiscardingTaskGroup { group in
            group.addTask { try? await auditPeriodically() }
            group.addTask { try? await updateDirectoryRows() }
            group.addTask { try? await vacuumPeriodically() }
            while !Task.isCancelled {
                let state = try? environment.withState { scheduler, map, conditions in
                    let queued = scheduler.waiting.count
                    let next = scheduler.next(map, conditions)
                    return (next, conditions, scheduler.waiting.count != queued)
                }
                guard let (next, conditions, hasTakenRequests) = state else { break }
                if hasTakenRequests { environment.notifyStateChanged() }
                var records: [(job: Job, change: CatalogChange)] = []
                for job in next.jobs {
                    if let change = job.recordedChange {
                        records.append((job, change))
                    } else {
                        group.addTask { await run(job) }
                    }
                }
                if !records.isEmpty { group.addTask { [records] in await commit(records) } }
                if next.wakeAt > conditions.now {
                    await environment.waitForStateChange(
                        after: conditions.stateVersion, within: next.wakeAt - conditions.now)
                } else {
                    await Task.yield()
                }
            }
            group.cancelAll()
        }
    }

    /// Runs jobs that only commit a change, together, since adopting a cluster takes millions.
    private func commit(_ records: [(job: Job, change: CatalogChange)]) async {
        let errors = await environment.propose(records.map { ($0.job.volume, $0.change) })
        for case (let index, let error?) in errors.enumerated() {
            environment.logFailure(of: records[index].job, error)
        }
        try? environment.withState { scheduler, _, conditions in
            for (record, error) in zip(records, errors) {
                scheduler.finish(record.job, error, conditions)
            }
        }
        environment.notifyStateChanged()
    }

    private func run(_ job: Job) async {
        var failure: StepError?
        if job.isBrief {
            failure = await JobRun.run(job, environment)
        } else {
            await withTaskGroup(of: StepError?.self) { group in
                group.addTask { await JobRun.run(job, environment) }
                group.addTask {
                    _ = try? await environment.wait(within: .seconds(Int32.max)) {
                        scheduler, _, _ in
                        scheduler.running[job.volume]?.isStopping == true ? true : nil
                    }
                    return StepError(.cancelled, "stopped")
                }
                failure = await group.next() ?? nil
                group.cancelAll()
            }
        }
        try? environment.withState { [failure] in $0.finish(job, failure, $2) }
        environment.notifyStateChanged()
    }

    // MARK: Requests

    /// Queues a request, and returns its job at once.
    package func submit(_ request: JobRequest, for id: VolumeID) throws(Obstacle) -> Job {
        try submit(request, for: id, isAwaited: false)
    }

    private func submit(
        _ request: JobRequest, for id: VolumeID, isAwaited: Bool
    ) throws(Obstacle) -> Job {
        let result = try? environment.withState { scheduler, map, conditions in
            Result { () throws(Obstacle) in
                let job = try scheduler.submit(request, for: id, map, conditions)
                if isAwaited { scheduler.awaited[job.id] = .some(nil) }
                return job
            }
        }
        environment.notifyStateChanged()
        guard let result else { throw Executor.lostLeadership }
        return try result.get()
    }

    /// Returns the job that a request would start now, without starting it.
    package func preview(_ query: PlanQuery, for id: VolumeID) throws(Obstacle) -> Job {
        let result = try? environment.withState { scheduler, map, conditions in
            Result { () throws(Obstacle) in try query.plan(for: id, scheduler, map, conditions)
            }
        }
        guard let result else { throw Executor.lostLeadership }
        return try result.get()
    }

    static let lostLeadership = Obstacle(.busy, "this master lost leadership: try again")

    /// Queues a request and waits for its job to end.
    ///
    /// A job that has not started within `queueTimeout` is withdrawn. A started job continues even
    /// if the caller is cancelled.
    package func perform(
        _ request: JobRequest, for id: VolumeID, queueTimeout: Duration = .seconds(600)
    ) async throws(Obstacle) -> Job {
        let job = try submit(request, for: id, isAwaited: true)
        defer {
            _ = try? environment.withState { scheduler, _, _ in scheduler.awaited[job.id] = nil }
        }
        let ended = { (scheduler: inout Scheduler, _: any ClusterMap, _: Conditions) in
            scheduler.awaited[job.id] ?? nil
        }
        if let done = try? await environment.wait(within: queueTimeout, for: ended) { return done }
        let withdrawn = try? environment.withState { scheduler, _, conditions -> String? in
            guard let queued = scheduler.waiting.first(where: { $0.id == job.id }) else {
                return nil
            }
            _ = try? scheduler.stop(job.id, conditions)
            return queued.error
        }
        if let withdrawn { throw Obstacle(.busy, "volume \(id): \(withdrawn): try again later") }
        guard let done = try? await environment.wait(within: .seconds(Int32.max), for: ended) else {
            throw Executor.lostLeadership
        }
        return done
    }

    /// Cancels a job, or throws if its current step cannot be interrupted.
    package func stop(_ id: Int) throws(Obstacle) -> Job {
        let result = try? environment.withState { scheduler, _, conditions in
            Result { () throws(Obstacle) in try scheduler.stop(id, conditions) }
        }
        environment.notifyStateChanged()
        guard let result else { throw Executor.lostLeadership }
        return try result.get()
    }

    // MARK: Vacuum

    /// Compacts each volume in `ids` whose garbage ratio exceeds `threshold`.
    ///
    /// `isAutomatic` marks the requests as coming from the periodic vacuum.
    ///
    /// - Returns: The number of volumes compacted, and the volumes whose job could not start within
    ///   `queueTimeout`.
    package func vacuum(
        _ ids: [VolumeID], threshold: Double, isAutomatic: Bool = false,
        queueTimeout: Duration = .seconds(600)
    ) async -> (compacted: Int, busy: [VolumeID]) {
        // Compact volumes with the least live data first. On a full disk, they free the space that
        // larger ones need.
        var liveBytes: [(UInt64, VolumeID)] = []
        for batch in ids.batches(of: Scheduler.pageLimit) {
            let page = try? environment.withState { _, map, _ in
                batch.map { id in
                    (map.replicas(of: id).map(\.liveSize).max() ?? 0, id)
                }
            }
            liveBytes += page ?? []
        }
        let slots = try? environment.withState { scheduler, _, _ in
            scheduler.slots.clusterLimit(of: .compaction)
        }
        let window = Executor.vacuumsPerSlot * (slots ?? 1)
        let pending = liveBytes.sorted { $0 < $1 }.map(\.1)
        var result = (compacted: 0, busy: [VolumeID]())
        await Window.run(pending, width: window, while: { !Task.isCancelled }) {
            id -> (VolumeID, Bool?) in
            do throws(Obstacle) {
                let request = JobRequest.vacuum(threshold: threshold, isAutomatic: isAutomatic)
                let job = try await perform(request, for: id, queueTimeout: queueTimeout)
                return (id, job.hasCompacted)
            } catch {
                return (id, error.kind == .busy || error.kind == .overloaded ? nil : false)
            }
        } deliver: { id, hasCompacted in
            if hasCompacted == nil { result.busy.append(id) }
            if hasCompacted == true { result.compacted += 1 }
        }
        return (result.compacted, result.busy.sorted())
    }

    private func vacuumPeriodically() async throws(StepError) {
        let settings = try environment.withState { scheduler, _, _ in scheduler.settings }
        guard let interval = settings.vacuumInterval, var pause = settings.firstVacuum else {
            return
        }
        while true {
            // Without a delay, the interval is never shortened; see `firstVacuum`.
            try await settings.vacuumDelay == nil
                ? environment.sleep(pause) : sleepWhileThereIsRoom(pause)
            pause = interval
            var ids = [VolumeID]()
            var first = VolumeID?(0)
            while let from = first {
                let page = try environment.withState { scheduler, map, conditions in
                    scheduler.vacuumCandidates(from: from, map, conditions)
                }
                ids += page.ids
                first = page.next
                await Task.yield()
            }
            _ = await vacuum(
                ids, threshold: settings.garbageThreshold, isAutomatic: true, queueTimeout: interval
            )
        }
    }

    /// Ends early once uploads or a disk lack room, which a vacuum may make.
    private func sleepWhileThereIsRoom(_ pause: Duration) async throws(StepError) {
        let end = try environment.withState { _, _, conditions in conditions.now + pause }
        var left = pause
        while left > .zero {
            try await environment.sleep(min(left, SchedulerSettings.intervalWithoutRoom))
            // A sleep can last much longer than asked, so only the clock tells what is left.
            left = try environment.withState { _, map, conditions in
                let lacksRoom = map.lacksRoomForUploads || DiskFill.isAnyShort(in: map)
                return lacksRoom && !conditions.isWarmingUp ? .zero : end - conditions.now
            }
        }
    }

    // MARK: Directories

    /// Waits until the catalog says which directories are connected, for at most `limit`.
    package func awaitDirectoryRows(within limit: Duration) async {
        _ = try? await environment.wait(within: limit) { _, map, conditions in
            let connected = map.connectedServers.flatMap { map.directoryRows(of: $0) }
            return map.catalog.directoryChanges(connected, conditions).isEmpty ? true : nil
        }
    }

    /// Keeps the catalog's list of data directories up to date, including when each was
    /// disconnected or replaced, and with it the default replication, which follows the servers.
    private func updateDirectoryRows() async throws(StepError) {
        let repairDelay = try environment.withState { scheduler, _, _ in
            scheduler.settings.repairDelay
        }
        while true {
            let (catalog, servers, rows, conditions) = try environment.withState {
                _, map, conditions in
                let servers = map.connectedServers
                return (map.catalog, servers, servers.map { map.directoryRows(of: $0) }, conditions)
            }
            let connected = Array(rows.joined())
            let absent = catalog.directories(besides: connected)
            // The catalog does not say where shards are, so every absent directory counts.
            let replacements = repairDelay.map {
                DiskReplacements(catalog, conditions, repairDelay: $0)
            }
            let areLost =
                replacements?.explainAbsence(of: absent.map(\.id)) == true
                && !servers.contains(where: \.isSilent)
            try environment.withState { scheduler, _, _ in scheduler.areMissingShardsLost = areLost
            }
            _ = await environment.commit(catalog.directoryChanges(connected, conditions))
            try await updateReplicationChoice()
            // Wake early to record a new server, because a later leader waits only for the servers
            // that the catalog lists.
            let pause = Duration.milliseconds(min(200 + catalog.directories.count, 5000))
            _ = try await environment.wait(within: pause) { _, map, conditions in
                let isNew = (map.connectedServers.last?.key ?? 0) > (servers.last?.key ?? 0)
                return isNew && !conditions.hasHeartbeatBacklog ? true : nil
            }
        }
    }

    private func updateReplicationChoice() async throws(StepError) {
        let change = try environment.withState { _, map, conditions in
            map.replicationChange(conditions)
        }
        guard let change, case .replaceChoice(let old, let new) = change,
            case .success(.applied) = await environment.commit([change])[0]
        else { return }
        let cause =
            new.coversExisting
            ? "the cluster has three machines and is nearly empty" : "-defaultReplication says so"
        let former = old.map { " instead of \($0.setting)" } ?? ""
        environment.log(
            old == nil ? .info : .warning,
            "the default replication is now \(new.setting)\(former), because \(cause)")
    }

    private func volumesWithMissingShards(in catalog: Catalog) throws(Obstacle) -> [VolumeID] {
        var encoded = [VolumeID]()
        var lost = [VolumeID]()
        catalog.forEachRow { if !$0.encodings.listed.isEmpty { encoded.append($0.id) } }
        for batch in encoded.batches(of: Scheduler.pageLimit) {
            let page = try? environment.withState { _, map, _ -> [VolumeID] in
                batch.filter {
                    ReplicaSet($0, in: map)?.shardSets.allSatisfy(\.missing.isEmpty) == false
                }
            }
            guard let page else { throw Executor.lostLeadership }
            lost += page
        }
        return lost
    }

    /// Returns the directories that ``forgetServer(_:)`` would remove.
    ///
    /// Throws if any of the server's replicas is still a member of its volume, or if a volume has
    /// missing shards, which may be on that server.
    package func forgettableDirectories(of url: String) throws(Obstacle) -> [DirectoryID] {
        let found = try? environment.withState { _, map, _ in
            let gone = map.catalog.directories.values
                .filter { $0.url == url && map.server(holding: $0.id) == nil }.map(\.id).sorted()
            return (gone, map.catalog)
        }
        guard let (directories, catalog) = found else { throw Executor.lostLeadership }
        guard !directories.isEmpty else {
            throw Obstacle(.notFound, "\(url) has no disconnected directory in the catalog")
        }
        var volumes: [VolumeID] = []
        catalog.forEachRow { row in
            guard row.stage != .deleted, row.members.contains(where: directories.contains) else {
                return
            }
            volumes.append(row.id)
        }
        guard volumes.isEmpty else {
            throw Obstacle(
                .refused,
                "\(url) is still a member of volume \(volumes.listed(8)): repair or forget those first"
            )
        }
        if case let incomplete = try volumesWithMissingShards(in: catalog), !incomplete.isEmpty {
            throw Obstacle(
                .refused,
                "\(url) may have shards that volume \(incomplete.listed(8)) needs: start it, or "
                    + "rebuild them first (weed volume repair "
                    + "\(incomplete.prefix(Health.exampleLimit).map { "\($0)" }.joined(separator: " ")))"
            )
        }
        return directories
    }

    /// Removes a disconnected server from the catalog.
    package func forgetServer(_ url: String) async throws(Obstacle) {
        for directory in try forgettableDirectories(of: url) {
            guard case .success = await environment.commit([.dropDirectory(directory)])[0] else {
                throw Executor.lostLeadership
            }
        }
    }
}
