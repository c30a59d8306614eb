/// Tracks the volume servers that were rejected because a connected server has the same server id,
/// directory id or address.
///
/// The rejected server may have the newer files, so the conflict is reported as a health issue for
/// as long as that server keeps trying to connect.
struct IdentityConflicts: Sendable {
    private static let limit = 64
    /// How long a rejection is remembered; this spans several retries of the rejected server.
    private static let memory = Duration.seconds(10)

    /// A rejected server; the source address tells a clone from an original with the same name.
    private struct Key: Hashable {
        let url: String
        let host: String
    }

    private var rejections: [Key: (reason: String, time: ContinuousClock.Instant)] = [:]

    mutating func note(
        _ refusal: HeartbeatRefusal, of server: ServerIdentity, _ link: ServerLink,
        now: ContinuousClock.Instant
    ) {
        switch refusal {
        case .duplicateServer, .duplicateDirectories, .duplicateAddress: break
        default: return
        }
        let key = Key(url: server.url, host: link.host)
        rejections = rejections.filter { now - $0.value.time < IdentityConflicts.memory }
        guard rejections.count < IdentityConflicts.limit || rejections[key] != nil else { return }
        rejections[key] = (refusal.description, now)
    }

    mutating func noteAccepted(_ server: ServerIdentity, _ link: ServerLink) {
        if !rejections.isEmpty { rejections[Key(url: server.url, host: link.host)] = nil }
    }

    func reasons(now: ContinuousClock.Instant) -> [String] {
        rejections.values.filter { now - $0.time < IdentityConflicts.memory }.map(\.reason).sorted()
    }
}
