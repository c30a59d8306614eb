import HTTPClient
import HTTPServer
import Locks
import Model

/// One failed attempt at a request.
struct FailedAttempt: Error {
    enum Cause {
        /// The store is throttling, or has a fault of its own.
        case busy
        case brokenConnection
        /// The store was not reached, or was silent, which wrong settings cause too.
        case noAnswer
        case other
    }

    let error: TierError
    var cause = Cause.other
    /// The pause that the store has asked for.
    var retryAfter = Duration.zero

    /// Parses a `Retry-After` header, which has either seconds or a date.
    static func pause(in header: String?, now: Int64) -> Duration {
        guard let header, let seconds = Int64(header) ?? HTTPDate.parse(header).map({ $0 - now })
        else { return .zero }
        return .seconds(min(max(0, seconds), 86_400))
    }
}

/// Decides how long the requests of one caller are repeated.
final class RetryPolicy: Sendable {
    /// The limits for a request that a client may be waiting for.
    private static let briefTries = 3
    private static let briefLimit = Duration.seconds(10)
    private static let firstPause = Duration.milliseconds(100)
    private static let longestPause = Duration.seconds(10)

    /// `nil` unless the caller is a job.
    private let patience: JobPatience?
    private let history = Mutex((wasAnswered: false, hasGivenUp: false))

    init(_ patience: JobPatience?) { self.patience = patience }

    var isCancelled: Bool { patience?.isCancelled() == true }

    /// How long one attempt may go without progress, and how long it may take altogether.
    var timeouts: (silence: Duration, transfer: Duration) {
        waits(for: .noAnswer) ? (.seconds(60), .seconds(3600)) : (.seconds(5), .seconds(120))
    }

    func noteAnswer() { history.withLock { $0.wasAnswered = true } }

    /// Returns the pause before the next attempt, or `nil` if the request has failed for good.
    func pause(after failure: FailedAttempt, tries: Int, elapsed: Duration) -> Duration? {
        guard failure.error.kind == .unavailable else { return nil }
        let usual = min(Self.firstPause * (1 << min(2 * (tries - 1), 8)), Self.longestPause)
        let pause = max(failure.retryAfter, usual * Double.random(in: 0.5...1))
        if let patience, waits(for: failure.cause) {
            if elapsed + pause < patience.limit { return pause }
            // The job may repeat a failed read in smaller pieces, which must not each wait again.
            history.withLock { $0.hasGivenUp = true }
        }
        return tries < Self.briefTries && elapsed + pause < Self.briefLimit ? pause : nil
    }

    private func waits(for cause: FailedAttempt.Cause) -> Bool {
        let (wasAnswered, hasGivenUp) = history.withLock { $0 }
        guard patience != nil, !hasGivenUp else { return false }
        return switch cause {
        case .busy, .brokenConnection: true
        case .noAnswer: wasAnswered
        case .other: false
        }
    }
}

extension FailedAttempt {
    init(_ failure: ClientError) {
        self.init(error: TierError(.unavailable, "the object store failed: \(failure)"))
        switch failure {
        case .closed: cause = .brokenConnection
        case .overloaded: cause = .busy
        case .connect, .timedOut, .cancelled: cause = .noAnswer
        case .address, .malformed, .tooLarge, .body, .redirected: cause = .other
        }
    }
}
