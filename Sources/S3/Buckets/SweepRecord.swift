package import BucketMessages
import Model

/// The record that says when a bucket was last swept, and what has stopped its sweeps since.
///
/// The leader keeps only a copy of each finding, so findings outlast elections and restarts.
package struct SweepRecord: Sendable {
    private static let findingHeader = "finding"
    /// The header of a running sweep with the time at which the last one has finished.
    private static let sinceHeader = "since"

    private let bucket: BucketHandle
    private let stored: NameRecord?
    /// When a sweep last began or finished, or else the bucket was created, in Unix milliseconds.
    private let modified: UInt64

    package init(of bucket: BucketHandle) async throws {
        self.bucket = bucket
        let stored = try await bucket.records.read(RecordKey.sweep)
        self.stored = stored
        modified =
            if let stored { stored.modified } else { try await BucketLife(bucket).creationTime() }
    }

    private subscript(name: String) -> String? { stored?.headers.first { $0.name == name }?.value }
    /// When a sweep last finished, or else the bucket was created, in Unix milliseconds.
    private var finished: UInt64 { self[Self.sinceHeader].flatMap { UInt64($0) } ?? modified }

    /// Returns the distance in either direction, so that a time in the future cannot stop sweeps for good.
    private func age(of time: UInt64) -> Duration {
        .milliseconds(Int64(bitPattern: bucket.environment.wallClock &- time).magnitude)
    }

    /// Returns what the leader should know; with an `interval` of 0, no sweep is overdue.
    package func finding(every interval: Duration) -> SweepFinding? {
        // The limit leaves time for a sweep that fails, and for its retry.
        let limit = interval * 2 + bucket.cache.settings.sweepWait * 4
        let isOverdue = interval > .zero && age(of: finished) > limit
        return Self.finding(in: stored) ?? (isOverdue ? .sweepOverdue : nil)
    }

    static func finding(in record: NameRecord?) -> SweepFinding? {
        record?.headers.first { $0.name == findingHeader }.flatMap {
            SweepFinding(rawValue: $0.value)
        }
    }

    /// Returns whether the bucket is due, and if so tells the other gateways that this one sweeps it.
    package func claim(every interval: Duration) async throws -> Bool {
        // A sweep that has failed, or whose gateway has stopped, is tried again sooner.
        let retry = min(interval, bucket.cache.settings.sweepWait * 2)
        guard age(of: modified) >= (stored?.kind == .runningSweep ? retry : interval) else {
            return false
        }
        var new = bucket.environment.newRecord(.runningSweep)
        new.headers = headers(with: finding(every: .zero))
        return try await bucket.records.swap(RecordKey.sweep, from: stored, to: new)
    }

    /// Returns the headers of the next record, which keeps the time of the last finished sweep.
    private func headers(with finding: SweepFinding?) -> [ObjectHeader] {
        [ObjectHeader(Self.sinceHeader, "\(finished)")]
            + (finding.map { [ObjectHeader(Self.findingHeader, $0.rawValue)] } ?? [])
    }

    /// Runs a step of a sweep, and records the finding that stops it.
    package static func watching<Value>(_ bucket: BucketHandle, _ step: () async throws -> Value)
        async throws -> Value
    {
        do {
            return try await step()
        } catch let error as BucketError {
            if let finding = error.finding { await change(in: bucket) { _ in finding } }
            throw error
        }
    }

    /// Records whether a check of all objects has left some without data.
    package static func noteCheck(of bucket: BucketHandle, hasLosses: Bool) async {
        await change(in: bucket) { finding in
            if hasLosses { return .dataMissing }
            // A check says nothing about a sweep's other findings.
            return finding == .dataMissing ? nil : finding
        }
    }

    /// Changes the finding; a full disk or a standby refuses that, which must not fail the caller.
    private static func change(in bucket: BucketHandle, _ decide: (SweepFinding?) -> SweepFinding?)
        async
    {
        guard let old = try? await SweepRecord(of: bucket) else { return }
        let finding = decide(old.finding(every: .zero))
        if finding != old.finding(every: .zero) {
            var new = bucket.environment.newRecord(old.stored?.kind ?? .finishedSweep)
            // A finding must not move the next sweep.
            new.modified = old.modified
            new.headers = old.headers(with: finding)
            _ = try? await bucket.records.swap(RecordKey.sweep, from: old.stored, to: new)
        }
        try? await tell(finding, of: bucket)
    }

    /// Replaces the leader's copy of a bucket's finding.
    package static func tell(_ finding: SweepFinding?, of bucket: BucketHandle) async throws {
        var request = LeaderRequest(.report, bucket.name, volume: bucket.id)
        request.finding = finding
        _ = try await bucket.environment.askPatiently(request)
    }
}
