import Locks
import Log

/// Logs the failures that an operator can fix, at a rate that strangers cannot raise.
final class FailureLog: Sendable {
    /// The most lines for one error code in a minute.
    private static let limit = 20

    private let logger: Logger
    private let state = Mutex((counts: [String: Int](), since: ContinuousClock.now))

    init(_ logger: Logger) { self.logger = logger.countingRepeats() }

    func note(_ error: S3Error) {
        guard error.isOutage || error.code == S3Error.wrongSignatureCode else { return }
        let count = state.withLock { state in
            if .now > state.since + .seconds(60) { state = ([:], .now) }
            state.counts[error.code, default: 0] += 1
            return state.counts[error.code] ?? 0
        }
        guard count <= Self.limit else { return }
        logger.warning(
            "an S3 request has failed", metadata: ["code": error.code, "error": error.message])
    }
}
