/// Tracks the volume servers that were rejected because a connected server has the same server id
/// or directory id.
///
/// The rejected server may have the newer files, so the conflict is reported as a health issue for
/// as long as that server keeps trying to connect.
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
