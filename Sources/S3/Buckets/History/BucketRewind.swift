package import BucketMessages
import Model

/// Gives the objects that were overwritten or deleted since a time the content and metadata that they had.
///
/// Each name changes as by a client's put on condition of the record that the plan has seen. A rewind
/// therefore deletes no name, replaces no later change, and can be repeated or rewound in turn.
package struct BucketRewind: Sendable {
    /// What has become of a name, or in a dry run would.
    package enum Outcome: Sendable, Equatable {
        case restored
        /// The version cannot be brought back, for this reason.
        case lost(String)
        /// A client has changed the name during the rewind, and that change stays.
        case changed
    }

    /// The counts of a rewind.
    package struct Summary: Sendable {
        package var restored = 0
        package var lost = 0
        package var changed = 0
        /// The objects that were left alone, because their names had none at the time.
        package var newer = 0
        /// The bytes that were stored anew.
        package var bytes: UInt64 = 0
    }

    /// Receives an outcome; damage may have taken the name.
    package typealias Report = @Sendable (_ name: [UInt8]?, Outcome) -> Void

    /// A version to bring back, and the record that it replaces.
    private struct Step {
        let old: NameRecord
        let current: NameRecord?
        /// Whether only the metadata has changed, so that the present chunks can stay.
        let keepsChunks: Bool
    }

    /// The number of objects that are stored at a time.
    private static let window = 16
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

    package func run(isDryRun: Bool, report: Report) async throws -> Summary {
        var summary = Summary()
        func note(_ name: [UInt8]?, _ outcome: Outcome, bytes: UInt64 = 0) {
            switch outcome {
            case .restored:
                summary.restored += 1
                summary.bytes += bytes
            case .lost: summary.lost += 1
            case .changed: summary.changed += 1
            }
            report(name, outcome)
        }
        let key = RecordKey.object(prefix)
        var plan = try RewindPlan(
            history, at: time, keys: isExact ? key...key : RecordKey.objects, prefix: prefix)
        try await plan.forEachBatch { changes in
            var steps = changes.compactMap { step(for: $0) { note($0, $1) } }
            let dropped = try await DroppedChunks(
                of: steps.lazy.filter { !$0.keepsChunks }.map(\.old), in: bucket)
            steps.removeAll { step in
                guard !step.keepsChunks, dropped.affect(step.old) else { return false }
                note(step.old.name, .lost("its data has been vacuumed or lost"))
                return true
            }
            try await perform(steps, isDryRun: isDryRun) { step, outcome in
                note(step.old.name, outcome, bytes: step.keepsChunks ? 0 : step.old.storedSize)
            }
        }
        if plan.mayMissNames { note(nil, Self.damage) }
        summary.newer = plan.newerCount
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
            return Step(old: old, current: nil, keepsChunks: false)
        }
        guard current.name == old.name else {
            fail(name, .lost("a newer object's name has the same hash"))
            return nil
        }
        let step = Step(old: old, current: current, keepsChunks: old.hasContent(of: current))
        return step.keepsChunks && old.hasMetadata(of: current) ? nil : step
    }

    private func perform(_ steps: [Step], isDryRun: Bool, _ note: (Step, Outcome) -> Void)
        async throws
    {
        guard !isDryRun else {
            for step in steps { note(step, .restored) }
            return
        }
        try await withThrowingTaskGroup(of: (Step, Outcome).self) { group in
            for (position, step) in steps.enumerated() {
                if position >= Self.window, let (done, outcome) = try await group.next() {
                    note(done, outcome)
                }
                group.addTask {
                    let outcome = try await restore(step)
                    return (step, outcome)
                }
            }
            for try await (done, outcome) in group { note(done, outcome) }
        }
    }

    private func restore(_ step: Step) async throws -> Outcome {
        let bucket = bucket.renewed()
        var new = step.old
        do {
            if step.keepsChunks, let current = step.current {
                new.extents = current.extents
            } else {
                new.extents = try await ChunkWriter.copyChunks(of: step.old, from: nil, in: bucket)
            }
        } catch let error as BucketError where error.kind == .failed {
            return .lost("its data cannot be copied: \(error)")
        }
        // A rewind is a client's change, which caches, expiry and a mirror have to take for new.
        new.tag = bucket.environment.random()
        new.modified = bucket.environment.wallClock
        return try await ChunkWriter.install(new, replacing: step.current, in: bucket)
            ? .restored : .changed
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
