import BucketMessages
import HTTPServer
import Locks
import Model

/// Remembers how a gateway's gets and puts have ended, so that status can say whether they work.
package final class ClientOutcomes: Sendable {
    /// The time within which a response is expected, and the further time for each byte of a body.
    private static let usualTime = Duration.seconds(3)
    private static let timePerByte = Duration.microseconds(10)

    /// A request whose response is awaited.
    struct Ticket {
        fileprivate let isGet: Bool
        fileprivate let number: UInt64
    }

    private let gets = Mutex(OutcomeLog())
    private let puts = Mutex(OutcomeLog())

    /// Begins to watch an authorized request, if the time that it needs is known.
    func begin(_ operation: Operation, _ call: S3Call) -> Ticket? {
        let isGet = operation == .getObject
        // A copy has no body, and takes any time.
        let bytes = isGet ? 0 : Int(min(call.http.contentLength ?? 0, 1 << 40))
        guard isGet || (bytes > 0 && (operation == .putObject || operation == .putPart)) else {
            return nil
        }
        let now = ContinuousClock.now
        let time = now..<now + Self.usualTime + Self.timePerByte * bytes
        let number =
            isGet
            ? gets.withLock { $0.begin(expectedIn: time) }
            : puts.withLock { $0.begin(expectedIn: time) }
        return Ticket(isGet: isGet, number: number)
    }

    func end(_ ticket: Ticket?) {
        guard let ticket else { return }
        if ticket.isGet {
            gets.withLock { $0.end(ticket.number) }
        } else {
            puts.withLock { $0.end(ticket.number) }
        }
    }

    /// Takes the outcome of a request that began at `start`.
    func note(
        _ operation: Operation, _ call: S3Call, status: Int, since start: ContinuousClock.Instant
    ) {
        guard let bucket = call.bucket else { return }
        switch operation {
        case .getObject where !HealthProbe.couldBe(call):
            gets.withLock { $0.note(status, in: bucket, since: start, at: .now) }
        case .putObject, .postObject, .putPart, .completeUpload:
            puts.withLock { $0.note(status, in: bucket, since: start, at: .now) }
        // The start of an upload stores no data, so only its failure proves anything.
        case .beginUpload where status >= 500:
            puts.withLock { $0.note(status, in: bucket, since: start, at: .now) }
        default: break
        }
    }

    /// Takes the failure of a download that had begun with a success.
    func noteBrokenGet(from bucket: BucketName, status: Int) {
        gets.withLock { $0.note(status, in: bucket, since: .now, at: .now) }
    }

    /// A value that changes with each failure, when successes disprove some, and when a hang begins or ends.
    var revision: [UInt64] {
        func state(_ log: OutcomeLog) -> [UInt64] {
            [log.revision, log.wait(at: .now) == nil ? 0 : 1]
        }
        return gets.withLock { state($0) } + puts.withLock { state($0) }
    }

    func summary(at now: ContinuousClock.Instant)
        -> (gets: GatewayReport.Outcomes, puts: GatewayReport.Outcomes)
    {
        (gets.withLock { $0.summary(at: now) }, puts.withLock { $0.summary(at: now) })
    }
}

extension HealthProbe {
    /// Returns whether a get may be a health check, whose path looks like that of an object.
    fileprivate static func couldBe(_ call: S3Call) -> Bool {
        !call.isVirtualHost && call.http.path.utf8.starts(with: "/minio/health/".utf8)
    }
}
