import Locks

/// The addresses at which the wrong server has answered lately, so that redialing them backs off.
package final class WrongPeers: Sendable {
    /// The instance that all connections of this process use.
    package static let shared = WrongPeers()

    /// The first pause, which doubles with each refusal.
    static let firstPause = Duration.milliseconds(50)
    /// The longest pause, and so the longest delay after a name has been corrected.
    static let longestPause = Duration.seconds(1)
    /// How long after the end of its pause a refusal is forgotten.
    private static let memory = Duration.seconds(5)
    /// The maximum number of remembered refusals; further addresses are redialed without a pause.
    private static let limit = 4096

    private struct Key: Hashable {
        let name: String
        let identity: String
    }

    private struct Refusal {
        let reason: String
        let pause: Duration
        let until: ContinuousClock.Instant
    }

    private let refusals = Mutex<[Key: Refusal]>([:])

    package init() {}

    /// Returns why `name` should not be dialed now in search of `identity`, or `nil` if it may be.
    package func refusal(
        of name: String, expecting identity: String?, now: ContinuousClock.Instant = .now
    ) -> String? {
        guard let identity else { return nil }
        let refusal = refusals.withLock { $0[Key(name: name, identity: identity)] }
        return refusal.flatMap { now < $0.until ? $0.reason : nil }
    }

    func note(
        _ name: String, expecting identity: String, reason: String,
        now: ContinuousClock.Instant = .now
    ) {
        let key = Key(name: name, identity: identity)
        refusals.withLock { refusals in
            // Concurrent requests are refused together, and count as one attempt.
            if let last = refusals[key], now < last.until { return }
            refusals = refusals.filter { now < $0.value.until + WrongPeers.memory }
            guard refusals.count < WrongPeers.limit else { return }
            let pause =
                refusals[key].map { min($0.pause * 2, WrongPeers.longestPause) }
                ?? WrongPeers.firstPause
            refusals[key] = Refusal(reason: reason, pause: pause, until: now + pause)
        }
    }
}
