package import BucketMessages
import Model

/// Gives the objects that were overwritten or deleted since a time the content and metadata that they had.
///
/// Each name changes as by a client's put on condition of the record that the plan has seen. A rewind
/// deletes no name, leaves alone those that change after it has begun, and can be rewound in turn.
package struct BucketRewind: Sendable {
    private typealias Step = ObjectReviver.Step
    private typealias Outcome = ObjectReviver.Outcome

    /// The counts of a rewind.
    package struct Summary: Sendable {
        package var restored = 0
        package var lost = 0
        package var changed = 0
        /// The objects that were left alone, because their names had none at the time.
        package var newer = 0
        /// The bytes that were stored anew.
        package var bytes: UInt64 = 0
        /// Whether the history has any version of a selected name.
        package var hasMatch = false
    }

    private static let damage = Outcome.lost("its record is damaged")

    private let history: BucketHistory
    private let time: UInt64
    private let prefix: [UInt8]
    private let isExact: Bool

    /// Creates a rewind to a Unix nanosecond; with `isExact`, the prefix is the whole name.
    package init(_ history: BucketHistory, to time: UInt64, prefix: [UInt8], isExact: Bool) {
        self.history = history
        self.time = time
        self.prefix = prefix
        self.isExact = isExact
    }

    private var bucket: BucketHandle { history.bucket }

    /// Returns the room for the restored bytes.
    package func room() async throws -> LeaderReply.Room {
        let request = LeaderRequest(.describe, bucket.name, volume: bucket.id)
        guard let room = try await bucket.environment.askPatiently(request).room else {
            throw BucketError(.failed, "the leader has not said how much room the disks have")
        }
        return room
    }

    package func run(isDryRun: Bool, report: ObjectReviver.Report) async throws -> Summary {
        var summary = Summary()
        func note(_ name: [UInt8]?, _ outcome: Outcome, bytes: UInt64 = 0) {
            switch outcome {
            case .restored:
                summary.restored += 1
                summary.bytes += bytes
            case .lost, .removed: summary.lost += 1
            case .changed: summary.changed += 1
            }
            report(name, outcome)
        }
        let key = RecordKey.object(prefix)
        var plan = try RewindPlan(
            history, at: time, keys: isExact ? key...key : RecordKey.objects, prefix: prefix)
        try await plan.forEachBatch { changes in
            var steps = changes.compactMap { change -> Step? in
                guard let step = step(for: change, fail: { note($0, $1) }) else { return nil }
                if change.isRecent { note(step.old.name, .changed) }
                return change.isRecent ? nil : step
            }
            let dropped = try await AbsentChunks(
                .dropped,
                of: steps.lazy.filter { !$0.keepsChunks }.map(\.old), in: bucket)
            steps.removeAll { step in
                guard !step.keepsChunks, dropped.affect(step.old) else { return false }
                note(step.old.name, .lost("its data has been vacuumed or lost"))
                return true
            }
            try await ObjectReviver(bucket: bucket, isDryRun: isDryRun, began: history.began)
                .rewind(steps) {
                    step, outcome in
                    note(step.old.name, outcome, bytes: step.keepsChunks ? 0 : step.old.storedSize)
                }
        }
        if plan.mayMissNames { note(nil, Self.damage) }
        summary.newer = plan.newerCount
        summary.hasMatch = plan.hasMatch
        return summary
    }

    /// Returns `nil` if a name needs nothing, or if nothing can be done, which `fail` then learns.
    private func step(for change: RewindPlan.Change, fail: ([UInt8]?, Outcome) -> Void) -> Step? {
        let name = (change.then ?? change.last)?.name
        if let name, isExact ? name != prefix : !name.starts(with: prefix) { return nil }
        guard let old = change.then, change.isDeleted || change.last != nil else {
            fail(name, Self.damage)
            return nil
        }
        guard !change.isDeleted, let current = change.last else {
            return Step(old, over: nil)
        }
        guard current.name == old.name else {
            fail(name, .lost("a newer object's name has the same hash"))
            return nil
        }
        var step = Step(old, over: current)
        step.keepsChunks = old.hasContent(of: current)
        return step.keepsChunks && old.hasMetadata(of: current) ? nil : step
    }
}

extension NameRecord {
    /// Returns whether two objects have the same bytes in the same parts.
    fileprivate func hasContent(of other: NameRecord) -> Bool {
        // The ETag of a multipart upload covers the bytes of each part.
        etag == other.etag && contentSize == other.contentSize
    }

    /// Returns whether two records differ at most in which change has stored them, and where.
    fileprivate func hasMetadata(of other: NameRecord) -> Bool {
        var own = self
        own.tag = other.tag
        own.modified = other.modified
        own.upload = other.upload
        own.extents = other.extents
        return own == other
    }
}
