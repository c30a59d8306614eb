import ClusterClient
import Locks

/// Keeps the lease of the admin lock alive during some work, and cancels the work if it is lost.
final class LockLease<Token: Sendable>: Sendable {
    /// The outcome of asking the leader to extend the lease.
    enum Renewal {
        case granted(Token)
        /// Another client holds the lock.
        case refused(String)
        /// The leader did not respond, so the lease lasts until it expires.
        case unanswered
    }

    private let lifetime: Duration
    private let renew: @Sendable (Token) async -> Renewal
    private let state: Mutex<(token: Token, expiry: ContinuousClock.Instant)>

    /// Takes over a lease that has just been granted for `lifetime`.
    init(_ token: Token, lifetime: Duration, renew: @escaping @Sendable (Token) async -> Renewal) {
        self.lifetime = lifetime
        self.renew = renew
        state = Mutex((token, .now + lifetime))
    }

    /// The token of the latest renewal.
    var token: Token { state.withLock { $0.token } }

    /// Runs `body` while renewing the lease every `interval`.
    ///
    /// - Returns: The result of `body`.
    /// - Throws: If the lease was lost first. `body` has then been cancelled, and has ended.
    func hold<Value: Sendable>(
        renewingEvery interval: Duration, _ body: @escaping @Sendable () async -> Value
    ) async throws(ClientFailure) -> Value {
        try await withTaskGroup(of: Result<Value, ClientFailure>?.self) {
            group -> Result<Value, ClientFailure> in
            group.addTask { .success(await body()) }
            group.addTask { await self.awaitRefusal(interval).map { .failure(Self.loss($0)) } }
            group.addTask { await self.awaitExpiry().map { .failure(Self.loss($0)) } }
            defer { group.cancelAll() }
            for await case let first? in group { return first }
            preconditionFailure("the work under the admin lock ended without a result")
        }.get()
    }

    /// Renews the lease until that is refused, and returns the reason, or `nil` if cancelled.
    private func awaitRefusal(_ interval: Duration) async -> String? {
        while (try? await Task.sleep(for: interval)) != nil {
            let asked = ContinuousClock.now
            switch await renew(token) {
            case .granted(let token): state.withLock { $0 = (token, asked + lifetime) }
            case .refused(let reason): return reason
            case .unanswered: continue
            }
        }
        return nil
    }

    /// Waits until the lease has expired, and returns the reason, or `nil` if cancelled.
    private func awaitExpiry() async -> String? {
        while case let expiry = state.withLock({ $0.expiry }), ContinuousClock.now < expiry {
            guard (try? await Task.sleep(until: expiry)) != nil else { return nil }
        }
        return "no leader renewed it in time"
    }

    private static func loss(_ reason: String) -> ClientFailure {
        ClientFailure(
            "stopped because the admin lock was lost (\(reason)): check what was done, and repeat "
                + "the command for the rest")
    }
}
