package import BucketMessages
import Model

/// The record that says when a bucket was last swept, and what has stopped its sweeps since.
///
/// The leader keeps only a copy of each finding, so findings outlast elections and restarts.
package struct SweepRecord: Sendable {
    private static let findingHeader = "finding"
    /// The header of a running sweep with the time at which the last one has finished.
    private static let sinceHeader = "since"
    /// The header with the number of chunks that gateways have ever failed to delete.
    private static let undeletedHeader = "undeleted"
    /// The header with the part of that number which sweeps have dealt with.
    ///
    /// Both numbers only grow, so that two sweeps at once do not subtract the same chunks twice.
    private static let sweptHeader = "swept"
    /// How often a change is tried while other gateways change the record.
    private static let attempts = 5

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

    private subscript(name: String) -> String? {
        stored?.properties.first { $0.name == name }?.value
    }
    /// When a sweep last finished, or else the bucket was created, in Unix milliseconds.
    private var finished: UInt64 { self[Self.sinceHeader].flatMap { UInt64($0) } ?? modified }

    private func count(_ header: String) -> Int { self[header].flatMap { Int($0) } ?? 0 }
    /// The positions, among all chunks that gateways have failed to delete, of those that may remain.
    var undeleted: Range<Int> {
        min(count(Self.sweptHeader), count(Self.undeletedHeader))..<count(Self.undeletedHeader)
    }
    var storedFinding: SweepFinding? { self[Self.findingHeader].flatMap(SweepFinding.init) }

    /// Returns the distance in either direction, so that a time in the future cannot stop sweeps for good.
    private func age(of time: UInt64) -> Duration {
        .milliseconds(Int64(bitPattern: bucket.date &- time).magnitude)
    }

    /// Returns what the leader should know; with an `interval` of 0, no sweep is overdue.
    package func finding(every interval: Duration) -> SweepFinding? {
        // The limit leaves time for a sweep that fails, and for its retry.
        let limit = interval * 2 + bucket.cache.settings.sweepWait * 4
        let isOverdue = interval > .zero && age(of: finished) > limit
        return storedFinding ?? (isOverdue ? .sweepOverdue : nil)
    }

    /// Returns whether the bucket is due, and if so tells the other gateways that this one sweeps it.
    package func claim(every interval: Duration) async throws -> Bool {
        // A sweep that has failed, or whose gateway has stopped, is tried again sooner.
        let retry = min(interval, bucket.cache.settings.sweepWait * 2)
        let isRunning = stored?.kind == .runningSweep
        if age(of: modified) < (isRunning ? retry : interval) {
            // An early sweep waits for the end of the outage, during which it would only fail.
            guard !isRunning, try await expectsManyChunks(),
                (try? await bucket.requireHealthy()) != nil
            else { return false }
        }
        var new = bucket.newRecord(.runningSweep)
        new.properties = headers(with: storedFinding, undeleted: undeleted)
        return try await bucket.records.swap(RecordKey.sweep, from: stored, to: new)
    }

    /// Returns whether failed deletes and ended requests have left enough chunks for an early sweep.
    private func expectsManyChunks() async throws -> Bool {
        var count = undeleted.count
        try await bucket.records.scan(RecordKey.notes) { page in
            // A younger note may belong to a request that is still running.
            for (_, note) in page where age(of: note.modified) > bucket.cache.settings.installLimit
            {
                count += note.replaced.chunkCount
            }
            return count <= Sweep.harmlessCount
        }
        return count > Sweep.harmlessCount
    }

    /// Returns the headers of the next record, which keeps the time of the last finished sweep.
    private func headers(with finding: SweepFinding?, undeleted: Range<Int>) -> [ObjectHeader] {
        [ObjectHeader(Self.sinceHeader, "\(finished)")] + Self.headers(of: undeleted)
            + (finding.map { [ObjectHeader(Self.findingHeader, $0.rawValue)] } ?? [])
    }

    private static func headers(of undeleted: Range<Int>) -> [ObjectHeader] {
        guard undeleted.upperBound > 0 else { return [] }
        return [
            ObjectHeader(undeletedHeader, "\(undeleted.upperBound)"),
            ObjectHeader(sweptHeader, "\(undeleted.lowerBound)"),
        ]
    }

    /// Replaces the record without moving the next sweep; returns `false` if it has changed meanwhile.
    private func replace(finding: SweepFinding?, undeleted: Range<Int>) async throws -> Bool {
        var new = bucket.newRecord(stored?.kind ?? .finishedSweep)
        new.modified = modified
        new.properties = headers(with: finding, undeleted: undeleted)
        return try await bucket.records.swap(RecordKey.sweep, from: stored, to: new)
    }

    /// Records that a gateway has failed to delete `count` more chunks.
    static func add(undeleted count: Int, to bucket: BucketHandle) async throws {
        for _ in 0..<attempts {
            let old = try await SweepRecord(of: bucket)
            let undeleted = old.undeleted.lowerBound..<old.undeleted.upperBound + count
            if try await old.replace(finding: old.storedFinding, undeleted: undeleted) { return }
        }
        throw BucketError(.unavailable, "other gateways keep changing the record of the sweeps")
    }

    /// Records the end of a sweep that has dealt with the ``undeleted`` chunks before `position`.
    ///
    /// This clears the finding, but none that has appeared meanwhile. Returns whether it was stored.
    func finish(sweptUpTo position: Int) async throws -> Bool {
        var old = self
        for _ in 0..<Self.attempts where old.storedFinding == storedFinding {
            var new = bucket.newRecord(.finishedSweep)
            let swept = min(max(position, old.undeleted.lowerBound), old.undeleted.upperBound)
            new.properties = Self.headers(of: swept..<old.undeleted.upperBound)
            if try await bucket.records.swap(RecordKey.sweep, from: old.stored, to: new) {
                return true
            }
            old = try await SweepRecord(of: bucket)
        }
        return false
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
        let finding = decide(old.storedFinding)
        if finding != old.storedFinding {
            _ = try? await old.replace(finding: finding, undeleted: old.undeleted)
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
