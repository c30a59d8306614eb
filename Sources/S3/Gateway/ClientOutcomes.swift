import BucketMessages
import HTTPServer
import Locks
import Model

/// Remembers how a gateway's gets and puts have ended, so that status can say whether they work.
package final class ClientOutcomes: Sendable {
    private let gets = Mutex(OutcomeLog())
    private let puts = Mutex(OutcomeLog())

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

    /// A number that changes with each failure, and when successes have disproved some.
    var revision: UInt64 { gets.withLock { $0.revision } &+ puts.withLock { $0.revision } }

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
