import HTTPServer
import Locks
import Log

/// Logs the failures that an operator can fix, at a rate that anonymous callers cannot raise.
final class FailureLog: Sendable {
    /// The lines that share a limit; signed requests have their own, which others cannot use up.
    private struct Kind: Hashable {
        let code: S3ErrorCode
        let isSigned: Bool
    }

    private struct Minute {
        let start = ContinuousClock.now
        var messages: [Kind: Set<String>] = [:]
    }

    /// The most different messages of one kind in a minute.
    private static let limit = 20
    /// The number of bytes at which a path or message is cut off.
    private static let textLimit = 2048

    private let logger: Logger
    private let minute = Mutex(Minute())
    private let omitted = Atomic(0)

    init(_ logger: Logger) { self.logger = logger }

    /// Logs the first request with each message in a minute, so that a repeated one hides no other.
    ///
    /// A failure that `isLate` has come after the status 200, so its client may never learn the reason.
    func note(_ error: S3Error, of request: HTTPRequest, by signer: Identity?, isLate: Bool = false)
    {
        let isUntold = isLate || error.detail != nil
        guard error.status >= 500 || error.code == .signatureDoesNotMatch || isUntold else {
            return
        }
        let kind = Kind(code: error.code, isSigned: signer != nil)
        let message = Self.shortened(error.detail ?? error.message)
        let isFirst = minute.withLock { minute in
            if .now > minute.start + .seconds(60) { minute = Minute() }
            guard minute.messages[kind, default: []].count < Self.limit else { return false }
            return minute.messages[kind, default: []].insert(message).inserted
        }
        guard isFirst else {
            omitted.add(1, ordering: .relaxed)
            return
        }
        var metadata = [
            "code": error.code.name, "error": message,
            "method": Self.shortened("\(request.method)"),
            "path": Self.shortened(request.path),
        ]
        metadata["user"] = signer?.name
        if case let count = omitted.exchange(0, ordering: .relaxed), count > 0 {
            metadata["omittedBefore"] = "\(count)"
        }
        logger.warning(
            error.code == .notImplemented
                ? "an S3 request was refused" : "an S3 request has failed",
            metadata: metadata)
    }

    private static func shortened(_ text: String) -> String {
        String(decoding: text.utf8.prefix(textLimit), as: UTF8.self)
    }
}
