package import BucketMessages
import Locks
import Model

/// Finds the objects that a bucket has lost or deleted, and has an ``ObjectReviver`` bring them back.
package struct BucketRepair: Sendable {
    private let bucket: BucketHandle
    private let isDryRun: Bool
    private let saved: SavedChunks?
    private let report: ObjectReviver.Report

    /// Creates a repair; `saved` supplies the chunks that the cluster no longer has.
    package init(
        _ bucket: BucketHandle, isDryRun: Bool, saved: SavedChunks? = nil,
        report: @escaping ObjectReviver.Report
    ) {
        self.bucket = bucket
        self.saved = saved
        self.isDryRun = isDryRun
        self.report = report
    }

    private var reviver: ObjectReviver { ObjectReviver(bucket: bucket, isDryRun: isDryRun) }

    /// Restores the objects with a prefix that were deleted since a Unix second, unless their name is in use again.
    ///
    /// With `isExact`, the prefix is the whole name. A name that changes after this has begun stays as
    /// it is, and is reported. Returns the number of deleted objects that were found.
    @discardableResult
    package func undelete(prefix: [UInt8], isExact: Bool = false, since: UInt64) async throws -> Int
    {
        let reviver = ObjectReviver(
            bucket: bucket, isDryRun: isDryRun, began: bucket.environment.now)
        var count = 0
        try await bucket.records.scanAllMembers(
            RecordKey.objects, by: { .scanDeleted($0, prefix: prefix, since: since) }
        ) { page in
            let chosen = page.filter { !isExact || $0.record.name == prefix }
            // A member that was away may have only an earlier version.
            let latest = Dictionary(chosen.map { ($0.key, $0.record) }) {
                $0.modified > $1.modified ? $0 : $1
            }
            let steps = latest.sorted { $0.key < $1.key }.map {
                ObjectReviver.Step($0.value, over: nil)
            }
            try await reviver.repair(steps, saved: saved, removesLost: false) {
                report($0.old.name, $1)
            }
            count += steps.count
            return true
        }
        return count
    }

    /// Restores the objects whose chunks are deleted, reports those that are lost, and returns the number of all.
    ///
    /// Returns `nil` while a record cannot be read, because the others then cannot be counted or checked.
    package func check(removesLost: Bool) async throws -> Int? {
        var isReadable = true
        try await bucket.records.scanLost { key in
            if removesLost, !isDryRun {
                try await bucket.call(.discard(key))
                if key == RecordKey.descriptor { try await BucketLife(bucket).create() }
            } else {
                isReadable = false
            }
            report(nil, removesLost ? .removed : .lost())
        }
        guard isReadable else { return nil }
        var count = 0
        var claims = KeyClaims()
        try await bucket.records.scan(RecordKey.objects) { page in
            count += page.count
            for entry in page { claims.add(entry.record) }
            try await check(page.map(\.record), removesLost: removesLost)
            return true
        }
        // If two objects refer to one chunk key, the index shows a file for both, but it belongs to
        // only one. A read tells them apart, because it compares the chunk's cookie.
        guard claims.hasContestedKeys else { return count }
        try await bucket.records.scan(RecordKey.objects) { page in
            try await read(page.map(\.record).filter(claims.isContested), removesLost: removesLost)
            return true
        }
        return count
    }

    /// Like ``check(removesLost:)``, but a complete check also tells `weed status` whether objects are lost.
    package func checkAndReport(removesLost: Bool) async throws -> Int? {
        let hasLosses = Mutex(false)
        let watched = BucketRepair(bucket, isDryRun: isDryRun, saved: saved) { name, outcome in
            if outcome.isLost { hasLosses.withLock { $0 = true } }
            report(name, outcome)
        }
        let count = try await watched.check(removesLost: removesLost)
        if count != nil, !isDryRun {
            await SweepRecord.noteCheck(of: bucket, hasLosses: hasLosses.withLock { $0 })
        }
        return count
    }

    /// Checks objects by reading them, except those whose missing files the index has already shown.
    private func read(_ records: [NameRecord], removesLost: Bool) async throws {
        guard !records.isEmpty else { return }
        let reported = Set(try await lackingData(records).map(\.name))
        for record in records where !reported.contains(record.name) {
            if try await reviver.canRead(record, from: nil) { continue }
            try await restore([ObjectReviver.Step(record, over: record)], removesLost: removesLost)
        }
    }

    /// Like ``check(removesLost:)``, for some of the bucket's present records.
    package func check(_ records: [NameRecord], removesLost: Bool = false) async throws {
        guard !records.isEmpty else { return }
        try await restore(
            lackingData(records).map { ObjectReviver.Step($0, over: $0) }, removesLost: removesLost)
    }

    /// Removes the records of the uploads that began before a Unix millisecond, and counts the open ones.
    ///
    /// An upload from a backup or another site may lack chunks, or share them with an object. So it
    /// must be neither completed nor aborted, and only a sweep can tell which of its chunks are unused.
    @discardableResult
    package func dropUploads(begunBefore time: UInt64) async throws -> Int {
        var open = Set<NeedleKey>()
        try await bucket.records.scanAllMembers(RecordKey.uploads) { page in
            for (key, record) in page where (record.upload?.time ?? .max) < time {
                if record.kind == .openUpload { open.insert(key) }
                if !isDryRun { try await bucket.records.swap(key, from: record, to: nil) }
            }
            return true
        }
        return open.count
    }

    /// Returns the records that have a chunk which is deleted, absent or known to be damaged.
    private func lackingData(_ records: [NameRecord]) async throws -> [NameRecord] {
        records.filter(try await AbsentChunks(.missing, of: records, in: bucket).affect)
    }

    /// Stores the bytes of each old record anew; a name that a client has changed meanwhile is not reported.
    package func restore(_ steps: [ObjectReviver.Step], removesLost: Bool = false) async throws {
        try await reviver.repair(steps, saved: saved, removesLost: removesLost) { step, outcome in
            if outcome != .changed { report(step.old.name, outcome) }
        }
    }
}

extension BucketHandle {
    /// Returns the bucket's data volumes.
    ///
    /// The caller reads its records first, so that a volume which is created meanwhile cannot seem lost.
    func dataVolumes() async throws -> Set<VolumeID> {
        Set(
            try await environment.askPatiently(LeaderRequest(.describe, name, volume: id))
                .dataVolumes)
    }
}
