import Access
import Allocation
import Pages
import RPC
import Raft

/// Applies the access policy to gRPC calls.
///
/// An unlisted caller is one that the policy does not admit. Earlier releases let such callers
/// join, assign and lock, so by default only newly created clusters refuse those calls.
extension MasterCore {
    /// The policy in effect.
    var policy: AccessPolicy { configuration.access.policy }

    /// Returns the error for an unauthorized gRPC call, or `nil` if the call may proceed.
    func refusal(_ permission: Permission, _ caller: Caller) -> RPCError? {
        let policy = policy
        if policy.grants(permission, to: caller, isMaster: { masters.isMemberHost(caller.address) })
        {
            return nil
        }
        func refused(_ code: RPCError.Code) -> RPCError {
            RPCError(code: code, message: policy.refusal(of: caller, on: "master"))
        }
        guard permission.needsEnforcement else { return refused(.permissionDenied) }
        // The default depends on the cluster id, which is unknown until this master has joined.
        guard let isEnforced = isEnforced(policy) else { return refused(.unavailable) }
        unlistedCallers.record(caller, policy, isRefused: isEnforced, logger: logger)
        return isEnforced ? refused(.permissionDenied) : nil
    }

    /// Returns whether unlisted callers are refused, or `nil` if that depends on an unknown cluster
    /// id.
    ///
    /// A cluster counts as new if a flag is set in its id. If it took over the volume servers of a
    /// lost cluster, the id recorded for that predecessor needs the flag too. Only release 0.2
    /// recorded it without the flag, and such a cluster may rely on unlisted callers.
    private func isEnforced(_ policy: AccessPolicy) -> Bool? {
        let ifNew = policy.isEnforced(inNewCluster: true)
        guard ifNew != policy.isEnforced(inNewCluster: false) else { return ifNew }
        let id = topologyID
        return id.isEmpty ? nil : Self.isNew(id) && Self.isNew(consensus.state.predecessor ?? id)
    }

    /// Returns whether a cluster id has the flag that refuses unlisted callers by default.
    private static func isNew(_ id: String) -> Bool { ClusterID(id)?.isMarked == true }

    /// The health issue that lists recent unlisted callers, if there were any.
    var accessIssues: [HealthIssue] {
        let policy = policy
        return unlistedCallers.healthIssues(policy, areRefused: isEnforced(policy) != false)
    }
}
