import Access
import Allocation
import Pages
import RPC
import Raft

/// How a master applies the access policy.
extension MasterCore {
    /// The policy in effect.
    var policy: AccessPolicy { configuration.access.policy }

    /// Why a gRPC call is refused; `nil` if it is served.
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
        // Before this master has joined a cluster it cannot tell which default applies.
        guard let isEnforced = isEnforced(policy) else { return refused(.unavailable) }
        unlistedCallers.record(caller, policy, isRefused: isEnforced, logger: logger)
        return isEnforced ? refused(.permissionDenied) : nil
    }

    /// Whether unlisted callers are refused; `nil` while that depends on a cluster that is not known yet.
    ///
    /// The default depends only on the masters' own directories. Only release 0.2 committed an unmarked
    /// predecessor, and such a cluster may rely on unlisted callers.
    private func isEnforced(_ policy: AccessPolicy) -> Bool? {
        let ifNew = policy.isEnforced(inNewCluster: true)
        guard ifNew != policy.isEnforced(inNewCluster: false) else { return ifNew }
        let id = topologyID
        return id.isEmpty ? nil : Self.isNew(id) && Self.isNew(consensus.state.predecessor ?? id)
    }

    /// Whether a cluster with this topology id was founded by a release that enforces.
    private static func isNew(_ id: String) -> Bool { ClusterID(id)?.isMarked == true }

    /// The note about unlisted callers, if there were any.
    var accessIssues: [HealthIssue] {
        let policy = policy
        return unlistedCallers.healthIssues(policy, areRefused: isEnforced(policy) != false)
    }
}
