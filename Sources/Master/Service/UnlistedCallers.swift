import Access
import Log
import Pages

/// Tracks callers that are not on the white list or otherwise trusted, for the log and the status
/// page.
///
/// It covers their attempts to join the cluster, look up volumes, assign file ids or take an admin
/// lock. Each is refused or served, as ``CallDecision`` and ``JoinGuard`` decide.
struct UnlistedCallers: Sendable {
    private let refused = RecentCallers()
    private let served = RecentCallers()

    /// Remembers a call, and logs it unless the same caller was logged recently.
    func record(_ caller: Caller, _ policy: AccessPolicy, isRefused: Bool, logger: Logger) {
        guard (isRefused ? refused : served).record(caller) else { return }
        let remedy = policy.remedy(on: "master")
        logger.warning(
            isRefused
                ? "unlisted caller refused: \(remedy)"
                : "unlisted caller served: \(remedy), then set -guard.enforce=true",
            metadata: ["remote": caller.address])
    }

    /// Returns the notes that list the recent callers that `policy` still does not admit.
    func healthIssues(_ policy: AccessPolicy, _ enforcement: Enforcement) -> [HealthIssue] {
        // The callers that were served before a change of the enforcement would be refused now.
        let isEnforced = enforcement == .strangers || enforcement == .all
        func addresses(_ callers: [Caller]) -> [String] {
            Set(callers.filter { !policy.admits($0) }.map(\.address)).sorted().limited
        }
        let remedy = "If a caller belongs to the cluster, \(policy.remedy(on: "master"))."
        let risk =
            enforcement.guardsJoining
            ? "any host can list the volumes" : "any host can join and receive files"
        return [
            HealthIssue(
                .note, "Unlisted callers were refused",
                reasons: addresses(refused.all() + (isEnforced ? served.all() : [])), remedy: remedy
            ),
            HealthIssue(
                .note, "Unlisted callers are served: \(risk)",
                reasons: isEnforced ? [] : addresses(served.all()),
                remedy: remedy + " Then set `-guard.enforce=true` on every master."),
        ].filter { !$0.reasons.isEmpty }
    }
}
