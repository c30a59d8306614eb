import Access
import Log
import Pages

/// Tracks callers that are not on the white list or otherwise trusted, for the log and the status
/// page.
///
/// It covers their attempts to join the cluster, assign file ids or take an admin lock. These
/// attempts are refused if enforcement (`-guard.enforce`) is on, and served otherwise.
struct UnlistedCallers: Sendable {
    private let recent = RecentCallers()

    /// Remembers a call, and logs it unless the same caller was logged recently.
    func record(_ caller: Caller, _ policy: AccessPolicy, isRefused: Bool, logger: Logger) {
        guard recent.record(caller) else { return }
        let remedy = policy.remedy(on: "master")
        logger.warning(
            isRefused
                ? "unlisted caller refused: \(remedy)"
                : "unlisted caller served: \(remedy), then set -guard.enforce=true",
            metadata: ["remote": caller.address])
    }

    /// Returns a health issue that lists the recent callers that `policy` still does not admit.
    ///
    /// `areRefused` selects the wording: whether the callers were refused or served.
    func healthIssues(_ policy: AccessPolicy, areRefused: Bool) -> [HealthIssue] {
        let callers = recent.all().filter { !policy.admits($0) }.map(\.address)
        guard !callers.isEmpty else { return [] }
        var note = HealthIssue(
            .note, "Unlisted callers were refused", reasons: callers.limited,
            remedy: "If a caller belongs to the cluster, \(policy.remedy(on: "master")).")
        if !areRefused {
            note.title = "Unlisted callers are served: any host can join and receive files"
            note.remedy += " Then set `-guard.enforce=true` on every master."
        }
        return [note]
    }
}
