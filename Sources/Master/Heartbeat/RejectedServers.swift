/// Tracks the volume servers that the leader has rejected for a reason that status must show.
///
/// A rejected server may have files that no other has, so it is reported as a health issue for as
/// long as it keeps trying to connect.
struct RejectedServers: Sendable {
    /// Why a server was rejected.
    enum Cause {
        /// A connected server has the same server id, directory id or address.
        case identityConflict
        /// The server runs a release that the leader no longer works with.
        case oldRelease
    }

    private static let limit = 64
    /// How long a rejection is remembered; this spans several retries of the rejected server.
    private static let memory = Duration.seconds(10)

    /// A rejected server; the source address tells a clone from the server with the same name.
    private struct Key: Hashable {
        let url: String
        let host: String
    }

    private var rejections: [Key: (cause: Cause, reason: String, time: ContinuousClock.Instant)] =
        [:]

    mutating func note(
        _ refusal: HeartbeatRefusal, of server: ServerIdentity, _ link: ServerLink,
        now: ContinuousClock.Instant
    ) {
        let cause: Cause
        switch refusal {
        case .duplicateServer, .duplicateDirectories, .duplicateAddress: cause = .identityConflict
        case .tooOld: cause = .oldRelease
        default: return
        }
        let key = Key(url: server.url, host: link.host)
        rejections = rejections.filter { now - $0.value.time < Self.memory }
        guard rejections.count < Self.limit || rejections[key] != nil else { return }
        rejections[key] = (cause, refusal.description, now)
    }

    mutating func noteAccepted(_ server: ServerIdentity, _ link: ServerLink) {
        if !rejections.isEmpty { rejections[Key(url: server.url, host: link.host)] = nil }
    }

    /// Returns the messages of the recent rejections that have this cause.
    func reasons(for cause: Cause, now: ContinuousClock.Instant) -> [String] {
        rejections.values.filter { $0.cause == cause && now - $0.time < Self.memory }
            .map(\.reason).sorted()
    }
}
