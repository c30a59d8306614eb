internal import Allocation
internal import Model
internal import ReplicaControl

extension Executor {
    /// Volumes that are audited at a time.
    private static let auditWindow = 8
    /// How long after an election the first round begins at the latest, so that frequent ones do not prevent it.
    private static let firstAuditDelay = Duration.seconds(600)

    /// Has the members of every volume compared, once in each interval; a volume that has a job misses its turn.
    func auditPeriodically() async throws(StepError) {
        let settings = try environment.withState { scheduler, _, _ in scheduler.settings }
        guard let interval = settings.auditInterval else { return }
        try await environment.sleep(min(interval, Executor.firstAuditDelay))
        while true {
            var first: VolumeID? = 0
            while let from = first, !Task.isCancelled {
                let page = try environment.withState { scheduler, map, _ in
                    scheduler.auditCandidates(from: from, limit: Executor.auditWindow, map)
                }
                _ = await page.ids.inParallel { id throws(StepError) in
                    _ = try? await perform(.audit, for: id, queueTimeout: .seconds(60))
                }
                first = page.next
                await Task.yield()
            }
            try await environment.sleep(interval)
        }
    }
}

extension Scheduler {
    /// The first volumes that can be audited now, and where the next page begins.
    fileprivate func auditCandidates(
        from first: VolumeID, limit: Int, _ map: some ClusterMap
    ) -> (ids: [VolumeID], next: VolumeID?) {
        let rows = map.catalog.rows(from: first, limit: limit)
        let ids = rows.filter { row in
            row.mode == .epochs && running[row.id] == nil
                && ReplicaSet(row.id, in: map)?.isAuditable == true
        }.map(\.id)
        return (ids, rows.last.flatMap { rows.count < limit || $0.id == .max ? nil : $0.id + 1 })
    }
}
