package import Access
import Allocation
import Model
package import Pages
import Platform
import RPC
import Raft
import RaftLog

/// Applies the access policy to gRPC calls.
extension MasterCore {
    /// The policy in effect.
    package var policy: AccessPolicy { configuration.access.policy }

    /// Returns the error for an unauthorized gRPC call, or `nil` if the call may proceed.
    func refusal(_ permission: Permission, _ caller: Caller) -> RPCError? {
        let policy = policy
        let decision = decide(permission, for: caller, under: policy)
        // ``JoinGuard`` reports the servers that it keeps, and those that it refuses.
        if case .unlisted(let isRefused) = decision,
            isRefused || !JoinGuard(self).reports(permission, of: caller)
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
    func mayJoin(_ caller: Caller) -> Bool {
        // The permission to join is served to every caller that ``JoinGuard`` has yet to judge.
        decide(.lookUp, for: caller, under: policy).isServed
    }

    private func decide(
        _ permission: Permission, for caller: Caller, under policy: AccessPolicy
    ) -> CallDecision {
        CallDecision(
            permission, for: caller, under: policy,
            isMaster: { masters.isMemberHost(caller.address) },
            isEnforced: {
                enforcement?.refuses(permission) { JoinGuard(self).isKnownHost(of: caller) }
            })
    }

    /// The treatment of callers that are not admitted, or `nil` if it depends on an unknown cluster id.
    var enforcement: Enforcement? { Enforcement(policy, origin: origin, servesS3: servesS3) }

    /// Whether the cluster has a bucket or an S3 gateway.
    package var servesS3: Bool { GatewayRegistry(self).servesS3 }

    /// The origin, which a flag in the cluster's id records.
    ///
    /// A cluster that took over the volume servers of a lost cluster also stores the lost cluster's
    /// id, and both ids must have the flag.
    private var origin: Enforcement.Origin? {
        guard case let id = topologyID, !id.isEmpty else { return nil }
        if [id, consensus.state.predecessor ?? id].allSatisfy({ ClusterID($0)?.isMarked == true }) {
            return .founded
        }
        // Such texts sort as their times do. A time far ahead comes from a wrong clock.
        let now = WallClock.seconds
        let length = Enforcement.migrationSeconds
        let earliest = Timestamp(seconds: now - min(now, length)).utcText
        let recent = earliest...Timestamp(seconds: now + length).utcText
        return takeoverTime.map(recent.contains) == true ? .migrating : .inherited
    }

    /// The health issues that list who is not admitted, and the servers that admit nobody.
    package var accessIssues: [HealthIssue] {
        JoinGuard(self).issues + ClosedServers.issues(in: topology, policy)
            + unlistedCallers.healthIssues(policy, enforcement ?? .all)
    }
}
