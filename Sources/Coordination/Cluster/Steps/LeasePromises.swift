import Allocation
import Model
package import ReplicaControl

/// The leases that this leader has confirmed, and so has to wait out before an activation.
struct LeasePromises {
    private var terms = LeaseTerms<DirectoryID>()

    /// Confirms the replica if it is a member, and then promises not to go on without it for a while.
    mutating func confirm(
        _ request: LeaseRequest, in catalog: Catalog, now: Duration, freshTerm: UInt64
    ) -> LeaseGrant? {
        guard catalog.authority == request.authority, let row = catalog[request.volume],
            row.stage == .established, row.mode != .compatibility, row[request.directory] == .member
        else { return nil }
        return terms.confirm(request.directory, in: request.volume, now: now) { freshTerm }
    }

    /// Revokes the other replicas' leases, and returns when an epoch with these members may begin.
    ///
    /// The time counts from the election, just before which the previous leader may have confirmed any.
    /// That is not worth a wait for files in compatibility mode, whose reads can be stale anyway.
    mutating func end(of set: ReplicaSet, except members: [DirectoryID], usesEpochs: Bool)
        -> Duration
    {
        let own = terms.revoke(in: set.id, except: members)
        let inherits = set.kind.holdsNames || (set.wanted > 1 && usesEpochs)
        return inherits ? max(own, LeaseRequest.promiseTime) : own
    }
}

extension Executor {
    /// Answers the request of a replica that reaches too few other members; `freshTerm` is random.
    package func confirm(_ request: LeaseRequest, freshTerm: UInt64) async throws(StepError)
        -> LeaseGrant?
    {
        // A leader that was frozen or cut off has not heard of its successor's exclusions.
        try await environment.confirmLeadership()
        return try environment.withState { scheduler, map, conditions in
            scheduler.leases.confirm(
                request, in: map.catalog, now: conditions.now, freshTerm: freshTerm)
        }
    }
}
