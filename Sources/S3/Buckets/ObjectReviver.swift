package import BucketMessages
import Model

/// Gives names an earlier record again, for an undelete, a check, a restore or a rewind.
///
/// A deleted chunk can still be read until a vacuum, although its volume's index calls it missing. The
/// bytes are stored under new ids, which are out of reach of the deletes that may be under way for the old ones.
package struct ObjectReviver: Sendable {
    /// A record to bring back, unless its name no longer has the `current` one.
    package struct Step: Sendable {
        let old: NameRecord
        let current: NameRecord?
        /// Whether only the metadata differs, so that the present chunks can stay.
        var keepsChunks = false

        package init(_ old: NameRecord, over current: NameRecord?) {
            self.old = old
            self.current = current
        }
    }

    /// What has become of a name, or in a dry run would.
    package enum Outcome: Sendable, Hashable, CustomStringConvertible {
        case restored
        /// The object lacks data, or its record cannot be read; a rewind gives the reason.
        case lost(String? = nil)
        /// The name was lost, and has been deleted.
        case removed
        /// A client has changed the name meanwhile, and that change stays.
        case changed

        package var isLost: Bool { if case .lost = self { true } else { false } }

        /// The status that the commands print.
        package var description: String {
            switch self {
            case .restored: "restored"
            case .lost: "lost"
            case .removed: "removed"
            case .changed: "changed"
            }
        }
    }

    /// Receives an outcome; a record that cannot be read has no name.
    package typealias Report = @Sendable (_ name: [UInt8]?, Outcome) -> Void

    /// The number of objects that are stored at a time.
    private static let window = 16

    let bucket: BucketHandle
    let isDryRun: Bool
    /// The monotonic time after which a client's delete has to stay, if any has.
    var began: Duration?

    /// Brings back records with their dates; `saved` supplies the chunks that the cluster no longer has.
    func repair(
        _ steps: [Step], saved: SavedChunks?, removesLost: Bool, report: (Step, Outcome) -> Void
    ) async throws {
        guard !steps.isEmpty else { return }
        let volumes = try await bucket.dataVolumes()
        try await run(steps, report: report) { step in
            if try await isDeletedMeanwhile(step) { return .changed }
            // The bytes come from the cluster if it still has them all, and otherwise from a backup.
            let hasVolumes = step.old.extents.allSatisfy { volumes.contains($0.first.volume) }
            let isInCluster = hasVolumes ? try await canRead(step.old, from: nil) : false
            let backup = isInCluster ? nil : saved
            let hasData = backup == nil ? isInCluster : try await canRead(step.old, from: backup)
            // A client that has replaced the object has also deleted its chunks, which is no loss.
            let present = try await self.bucket.records.read(RecordKey.object(step.old.name))
            guard present?.tag == step.current?.tag else { return .changed }
            guard hasData || removesLost else { return .lost() }
            if isDryRun { return hasData ? .restored : .removed }
            guard hasData else { return try await remove(step, existing: volumes) }
            // The time limit of a request counts from here, and covers the copy and its commit.
            let bucket = self.bucket.renewed()
            let copier = ChunkCopier(bucket)
            var new = try await copy(step, from: backup, by: copier)
            // The tag tells a mirror that this change is a repair, and not a client's.
            if step.current != nil, let tag = new.repairTag { new.tag = tag }
            return try await install(new, for: step, cause: .repair, copiedBy: copier)
        }
    }

    /// Brings back records as new versions, which caches, expiry and a mirror take for a client's.
    func rewind(_ steps: [Step], report: (Step, Outcome) -> Void) async throws {
        guard !isDryRun else {
            for step in steps { report(step, .restored) }
            return
        }
        try await run(steps, report: report) { step in
            let bucket = self.bucket.renewed()
            let copier = ChunkCopier(bucket)
            var new: NameRecord
            do {
                new = try await copy(step, from: nil, by: copier)
            } catch let error as BucketError where error.kind == .failed {
                return .lost("its data cannot be copied: \(error)")
            }
            new.modified = bucket.date
            return try await install(new, for: step, cause: .rewind, copiedBy: copier)
        }
    }

    /// Begins no step after a failure, but still reports those that are under way.
    private func run(
        _ steps: [Step], report: (Step, Outcome) -> Void,
        _ revive: @escaping @Sendable (Step) async throws -> Outcome
    ) async throws {
        try await Window.run(steps, width: Self.window) { step in
            let outcome = try await revive(step)
            return (step, outcome)
        } deliver: { step, outcome in
            report(step, outcome)
        }
    }

    /// Reads an object through, from the cluster or `saved` chunks.
    ///
    /// A server that is down is an error, and no proof of a loss.
    func canRead(_ record: NameRecord, from saved: SavedChunks?) async throws -> Bool {
        do {
            let reader = try await ObjectReader(
                0..<record.contentSize, of: record, in: bucket, from: saved)
            while try await reader.next() != nil {}
            return true
        } catch let error as BucketError where error.kind == .failed {
            return false
        }
    }

    /// Returns the old record with a new tag, and with chunks that no delete is meant for.
    private func copy(_ step: Step, from saved: SavedChunks?, by copier: ChunkCopier) async throws
        -> NameRecord
    {
        var new = step.old
        new.tag = bucket.environment.random()
        if step.keepsChunks, let current = step.current {
            new.extents = current.extents
        } else {
            new.extents = try await copier.copy(step.old, from: saved)
        }
        return new
    }

    /// Returns whether an absent name has had an object since ``began``, which no swap would notice.
    private func isDeletedMeanwhile(_ step: Step) async throws -> Bool {
        guard step.current == nil, let began else { return false }
        return try await bucket.records.wasDeleted(RecordKey.object(step.old.name), after: began)
    }

    private func install(
        _ new: NameRecord, for step: Step, cause: BucketObject.Cause, copiedBy copier: ChunkCopier
    )
        async throws -> Outcome
    {
        do {
            if try await isDeletedMeanwhile(step) { throw BucketObject.Superseded() }
            try await BucketObject(new.name, in: copier.bucket).commit(
                over: step.current, cause: cause
            ) { _ in
                new
            }
            return .restored
        } catch {
            copier.abandon(BucketObject.unusedChunks(of: new, beside: step.current), after: error)
            guard error is BucketObject.Superseded else { throw error }
            return .changed
        }
    }

    private func remove(_ step: Step, existing volumes: Set<VolumeID>) async throws -> Outcome {
        // A swap compares only the tag. The chunks of a lost volume are left out, because their
        // deletes would fail, and the next sweep would then expect them.
        var lost = step.current
        lost?.extents.removeAll { !volumes.contains($0.first.volume) }
        do {
            try await BucketObject(step.old.name, in: bucket).commit(over: lost, cause: .repair) {
                _ in nil
            }
            return .removed
        } catch is BucketObject.Superseded {
            return .changed
        }
    }
}
