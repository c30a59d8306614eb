import Allocation
import Model
package import ReplicaControl

/// The leases that this leader has confirmed, and so has to wait out before an activation.
struct LeasePromises {
    private var ends: [VolumeID: [DirectoryID: Duration]] = [:]
    private var nextCleanup = Duration.zero

    /// Returns whether the replica is a member, and if so promises not to go on without it for a while.
    mutating func confirm(_ request: LeaseRequest, in catalog: Catalog, now: Duration) -> Bool {
        guard catalog.authority == request.authority, let row = catalog[request.volume],
            row.stage == .established, row.mode != .compatibility, row[request.directory] == .member
        else { return false }
        if now >= nextCleanup {
            ends = ends.filter { $0.value.values.contains { $0 > now } }
            nextCleanup = now + LeaseRequest.promiseTime
        }
        ends[request.volume, default: [:]][request.directory] = now + LeaseRequest.promiseTime
        return true
    }

    /// Returns when an epoch with these members may begin, in the time since the election.
    ///
    /// The previous leader may have confirmed any replica just before that.
    func end(of volume: VolumeID, except members: [DirectoryID]) -> Duration {
        (ends[volume] ?? [:]).filter { !members.contains($0.key) }.values
            .reduce(LeaseRequest.promiseTime, max)
    }
}

extension Executor {
    /// Answers the request of a replica that reaches too few other members.
    package func confirm(_ request: LeaseRequest) async throws(StepError) -> Bool {
        // A leader that was frozen or cut off has not heard of its successor's exclusions.
        try await environment.confirmLeadership()
        return try environment.withState { scheduler, map, conditions in
            scheduler.leases.confirm(request, in: map.catalog, now: conditions.now)
        }
    }
}
