import Log
import Metrics
import Locks

/// Counts the outcomes of image tasks, and logs each kind of failure once per file.
final class ImageOutcomeLog: Sendable {
    /// The size at which the set of logged failures is cleared.
    private static let maxRemembered = 4096

    let counts = EventCounter("result")
    private let logged = Mutex<Set<String>>([])
    private let hasLoggedLibrary = Atomic(false)
    private let logger: Logger

    init(_ logger: Logger) {
        self.logger = logger
        let failures = ImageFailure.Kind.allCases.map(\.rawValue)
        for label in ["changed", "unchanged", "unreadable", "busy"] + failures {
            counts.add(label, count: 0)
        }
    }

    func record(_ outcome: ImageOutcome, of name: String) {
        counts.add(outcome.label)
        guard case .failed(let failure) = outcome else { return }
        guard failure.kind != .unavailable else {
            guard !hasLoggedLibrary.exchange(true, ordering: .relaxed) else { return }
            return logger.warning(
                """
                images are not resized or rotated: cannot load libvips (\(failure.reason)); \
                install the package libvips42, version 8.13 or newer
                """)
        }
        let isNew = logged.withLock { logged in
            if logged.count >= ImageOutcomeLog.maxRemembered { logged = [] }
            return logged.insert("\(name) \(failure.kind)").inserted
        }
        if isNew { logger.warning("image \(name) is left unchanged: \(failure.reason)") }
    }
}
