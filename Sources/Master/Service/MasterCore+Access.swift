import Access
import Allocation
import Pages
import RPC
import Raft

/// How a master applies the access policy.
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
        // Before this master has joined a cluster it cannot tell which default applies.
        guard let isEnforced = isEnforced(policy) else { return refused(.unavailable) }
        unlistedCallers.record(caller, policy, isRefused: isEnforced, logger: logger)
        return isEnforced ? refused(.permissionDenied) : nil
    }

    /// Returns whether unlisted callers are refused, or `nil` if that depends on an unknown cluster
    /// id.
    ///
    /// By default, only clusters whose stored id carries the enforcement mark refuse them. The id
    /// of a predecessor cluster must carry it too: only release 0.2 recorded unmarked predecessors,
    /// and such a cluster may rely on unlisted callers.
    private func isEnforced(_ policy: AccessPolicy) -> Bool? {
        let ifNew = policy.isEnforced(inNewCluster: true)
        guard ifNew != policy.isEnforced(inNewCluster: false) else { return ifNew }
        let id = topologyID
        return id.isEmpty ? nil : Self.isNew(id) && Self.isNew(consensus.state.predecessor ?? id)
    }

    /// Returns whether the topology id marks a cluster that refuses unlisted callers by default.
    private static func isNew(_ id: String) -> Bool { ClusterID(id)?.isMarked == true }

    /// The note about unlisted callers, if there were any.
    var accessIssues: [HealthIssue] {
        let policy = policy
        return unlistedCallers.healthIssues(policy, areRefused: isEnforced(policy) != false)
    }
}
