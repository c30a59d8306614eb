/// The servers that the leader rejects because a connected one has their id or one of their directories.
///
/// Either of the two may have the newer files, so the conflict is a fault for as long as the rejected one keeps trying.
struct IdentityConflicts: Sendable {
    private static let limit = 64
    /// How long a rejection is remembered; this spans several retries of the rejected server.
    private static let memory = Duration.seconds(10)

    private var rejections: [String: (reason: String, time: ContinuousClock.Instant)] = [:]

    mutating func note(_ refusal: HeartbeatRefusal, of url: String, now: ContinuousClock.Instant) {
        switch refusal {
        case .duplicateServer, .duplicateDirectories: break
        default: return
        }
        rejections = rejections.filter { now - $0.value.time < IdentityConflicts.memory }
        guard rejections.count < IdentityConflicts.limit || rejections[url] != nil else { return }
        rejections[url] = (refusal.description, now)
    }

    mutating func noteAccepted(_ url: String) { if !rejections.isEmpty { rejections[url] = nil } }

    func reasons(now: ContinuousClock.Instant) -> [String] {
        rejections.values.filter { now - $0.time < IdentityConflicts.memory }.map(\.reason).sorted()
    }
}
