package import Access
import Allocation
package import Pages
import RPC
import Raft

/// Applies the access policy to gRPC calls.
///
/// Earlier releases let any caller join the cluster, assign file ids and take the admin lock. So
/// that an upgrade locks no caller out, by default only newly created clusters *enforce* the policy
/// for these calls. Other clusters allow the calls and report the unauthorized callers.
extension MasterCore {
    /// The policy in effect.
    package var policy: AccessPolicy { configuration.access.policy }

    /// Returns the error for an unauthorized gRPC call, or `nil` if the call may proceed.
    func refusal(_ permission: Permission, _ caller: Caller) -> RPCError? {
        let policy = policy
        let decision = decide(permission, for: caller, under: policy)
        // A guarded heartbeat is reported once it has shown which server it is from.
        if case .unlisted(let isRefused) = decision,
            isRefused || permission != .join || !JoinGuard(self).isOn
        {
            unlistedCallers.record(caller, policy, isRefused: isRefused, logger: logger)
        }
        if decision.isServed { return nil }
        return RPCError(
            code: decision == .undecided ? .unavailable : .permissionDenied,
            message: policy.refusal(of: caller, on: "master"))
    }

    /// Reports a server or gateway that was refused for another reason than a gRPC permission.
    func noteRefusal(of caller: Caller) {
        unlistedCallers.record(caller, policy, isRefused: true, logger: logger)
    }

    /// Returns whether a volume server would be allowed to join, without reporting a refusal.
    func mayJoin(_ caller: Caller) -> Bool { decide(.join, for: caller, under: policy).isServed }

    private func decide(
        _ permission: Permission, for caller: Caller, under policy: AccessPolicy
    ) -> CallDecision {
        CallDecision(
            permission, for: caller, under: policy,
            isMaster: { masters.isMemberHost(caller.address) },
            isEnforced: { isEnforced(permission, policy) })
    }

    /// Returns whether unauthorized calls to join, assign or lock are refused.
    ///
    /// Unless the policy decides this itself, they are refused if the cluster id has the
    /// enforcement flag. The result is then `nil` until the cluster id is known.
    ///
    /// A cluster that took over the volume servers of a lost cluster also stores the lost cluster's
    /// id, and both ids must have the flag. A stored id without the flag means that release 0.2 did
    /// the takeover, so unauthorized callers may still be in use.
    private func isEnforced(_ permission: Permission, _ policy: AccessPolicy) -> Bool? {
        let ifNew = policy.isEnforced(
            permission, inNewCluster: true, servesS3: GatewayRegistry(self).servesS3)
        guard ifNew != policy.isEnforced(permission, inNewCluster: false) else { return ifNew }
        let id = topologyID
        return id.isEmpty ? nil : Self.isNew(id) && Self.isNew(consensus.state.predecessor ?? id)
    }

    /// Returns whether a cluster id has the enforcement flag, which is set when a new cluster is
    /// created.
    private static func isNew(_ id: String) -> Bool { ClusterID(id)?.isMarked == true }

    /// The health issues that list the servers and recent callers that are not admitted.
    package var accessIssues: [HealthIssue] {
        let policy = policy
        let joining = JoinGuard(self)
        return joining.issues
            + unlistedCallers.healthIssues(
                policy, isEnforced: isEnforced(.join, policy) ?? true, guardsJoining: joining.isOn)
    }
}
