import Allocation
import Model
import ReplicaControl

/// The periodic audit, which checks that the members of each volume have the same files.
extension Executor {
    /// The number of volumes audited concurrently, as one batch.
    private static let auditWindow = 8
    /// The maximum pause between batches.
    ///
    /// With many volumes the pause is shorter, so that all pauses of a round (one pass over all
    /// volumes) take at most half of the audit interval.
    private static let auditPause = Duration.milliseconds(200)
    /// The maximum delay before a new leader's first audit.
    ///
    /// If each leader waited a full interval, frequent elections could prevent all audits.
    private static let firstAuditDelay = Duration.seconds(600)

    /// Compares the members of every volume once per interval, skipping volumes with a running job.
    func auditPeriodically() async throws(StepError) {
        let settings = try environment.withState { scheduler, _, _ in scheduler.settings }
        guard let interval = settings.auditInterval else { return }
        try await environment.sleep(min(interval, Executor.firstAuditDelay))
        while true {
            let (count, last, began) = try environment.withState {
                ($1.catalog.volumeCount, $1.acceptedVolumeID, $2)
            }
            let pause = min(interval / 2 / (count / Executor.auditWindow + 1), Executor.auditPause)
            // Start at a pseudo-random id. Otherwise rounds that elections cut short would never
            // reach the last volumes.
            let start = VolumeID(began.wallSeconds &* 2_654_435_761 % (UInt64(last) + 1))
            try await audit(start...VolumeID.max, pause: pause)
            if start > 0 { try await audit(0...start - 1, pause: pause) }
            let took = try environment.withState { $2.now - began.now }
            try await environment.sleep(max(interval - took, interval / 2))
        }
    }

    private func audit(_ ids: ClosedRange<VolumeID>, pause: Duration) async throws(StepError) {
        var first: VolumeID? = ids.lowerBound
        while let from = first, ids.contains(from) {
            let page = try environment.withState { scheduler, map, _ in
                scheduler.auditCandidates(from: from, limit: Executor.auditWindow, map)
            }
            _ = await page.ids.filter(ids.contains).inParallel { id throws(StepError) in
                _ = try? await perform(.audit, for: id, queueTimeout: .seconds(60))
            }
            first = page.next
            try await environment.sleep(pause)
        }
    }
}

extension Scheduler {
    /// Returns the auditable volumes in one catalog page, and the first id of the next page.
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
