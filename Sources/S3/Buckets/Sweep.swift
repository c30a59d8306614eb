import BucketMessages
import Locks
import Model

/// Deletes the files and records that failed requests have left in a bucket.
///
/// A file may only seem unused, because its request is still running. So a sweep notes such files,
/// waits until those requests must have ended, and looks again. Two sweeps at once are harmless.
/// The initializer takes steps 1 and 2, and ``finish(isForced:)`` the others.
package struct Sweep: Sendable {
    /// The number of unused files up to which no loss of names is suspected.
    static let harmlessCount = 100
    private static let deleteBatch = 1024

    package let bucket: BucketHandle
    /// The files that seemed unused before the wait.
    private let census: Census
    /// The keys of the notes, and of the uploads that were closed or absent on all members, but had records.
    private let ended: Set<NeedleKey>
    private let notedAt: Duration
    /// The ``SweepRecord/undeleted`` chunks from before the census, which has therefore seen them all.
    private let undeleted: Range<Int>

    package var fileCount: Int { census.fileCount }
    package var unusedCount: Int { census.unusedCount }
    /// Whether anything seems unused, so that the sweep has to wait and look again.
    package var hasGarbage: Bool { unusedCount > 0 || !ended.isEmpty }

    /// Notes what seems unused, and changes nothing.
    package init(_ bucket: BucketHandle) async throws {
        self.bucket = bucket
        undeleted = (try? await SweepRecord(of: bucket))?.undeleted ?? 0..<0
        // 1. The ended uploads are noted. A scan is no snapshot: it can pass an upload's key just
        // before the upload begins, and then meet its parts. A second scan sees that upload's record.
        let first = try await Self.endedUploads(in: bucket)
        let second = try await Self.endedUploads(in: bucket)
        let ended = first.intersection(second)
        self.ended = ended
        // 2. The files are noted to which no object and no part of an open upload refers.
        census = try await Census(of: bucket) { ended.contains(RecordKey.upload(ofPart: $0)) }
        notedAt = bucket.environment.now
    }

    /// Returns the keys of the uploads that have records, but are open on no member.
    private static func endedUploads(in bucket: BucketHandle) async throws -> Set<NeedleKey> {
        var all = Set<NeedleKey>()
        var open = Set<NeedleKey>()
        try await bucket.records.scanAllMembers(RecordKey.uploads) { page in
            all.formUnion(page.map { RecordKey.upload(ofPart: $0.key) })
            open.formUnion(page.filter { $0.record.kind == .openUpload }.map(\.key))
            return true
        }
        return all.subtracting(open)
    }

    /// Waits, deletes what is still unused, and returns the number of those files.
    ///
    /// Unless `isForced`, this throws if over 100 files and a hundredth of all are unused without a known
    /// cause, as after a loss of names.
    package func finish(isForced: Bool) async throws -> Int {
        try await run(isForced: isForced).count
    }

    /// Also returns whether the bucket's record is known to name no loss of data.
    private func run(isForced: Bool) async throws -> (count: Int, isClear: Bool) {
        let count = hasGarbage ? try await deleteGarbage(isForced: isForced) : 0
        let isClear = try await noteEnd(deleted: count)
        return (count, isClear)
    }

    private func deleteGarbage(isForced: Bool) async throws -> Int {
        // 3. The wait outlasts every request that could still install a record for a noted file.
        let environment = bucket.environment
        let due = notedAt + bucket.cache.settings.sweepWait
        try await environment.sleep(max(.zero, due - environment.now))
        // 4. The ended uploads lose their own records, so that nobody completes them any more.
        try await bucket.requireHealthy()
        try await removeEndedUploads { $0.ownedChunks.isEmpty }
        // 5. A second census drops the noted files that have got a name meanwhile.
        let doomed = try await stillUnused(isForced: isForced)
        // 6. The census can take long, and a replica that was lost during it may have had names.
        try await bucket.requireHealthy()
        for (volume, keys) in doomed {
            assert(!keys.contains(BucketName.markerKey), "a sweep deletes only chunks")
            for batch in keys.batches(of: Self.deleteBatch) {
                try await bucket.call(.deleteFiles(Array(batch), cookie: nil), data: volume)
            }
        }
        // 7. The parts and notes go last, because they explain their files to a sweep that takes over.
        if census.unlistedCount == 0 { try await removeEndedUploads { _ in true } }
        return doomed.reduce(0) { $0 + $1.keys.count }
    }

    /// Stores the time of this sweep, which also clears the *finding* that has stopped an earlier one.
    ///
    /// A finding of lost data goes only after a check of the whole bucket, for which this can throw.
    /// Returns whether the record is known to name no such loss.
    private func noteEnd(deleted: Int) async throws -> Bool {
        // Without the new record, the next sweep only comes sooner, and a finding stays. So neither a
        // failed read nor a full disk fails this one.
        guard let last = try? await SweepRecord(of: bucket) else { return false }
        let hasLoss = last.storedFinding == .dataMissing
        if hasLoss { try await requireCheck() }
        // The files beyond a sweep's limit are left to the next one, which must still expect them.
        let swept = census.unlistedCount == 0 ? undeleted.count : min(deleted, undeleted.count)
        let isStored = (try? await last.finish(sweptUpTo: undeleted.lowerBound + swept)) ?? false
        return isStored || !hasLoss
    }

    /// Throws unless a check passes, which also sees the losses that a census does not.
    private func requireCheck() async throws {
        let isWhole = Mutex(true)
        let repair = BucketRepair(bucket, isDryRun: true) { _, _ in isWhole.withLock { $0 = false }
        }
        _ = try await repair.check(removesLost: false)
        guard isWhole.withLock({ $0 }) else {
            throw BucketError(
                .failed, "objects still lack their data: see `weed bucket check \(bucket.name)`",
                finding: .dataMissing)
        }
    }

    /// Like ``finish(isForced:)``, but also tells `weed status` the outcome.
    package func finishAndReport(isForced: Bool) async throws -> Int {
        let (count, isClear) = try await SweepRecord.watching(bucket) {
            try await run(isForced: isForced)
        }
        // Status shows the leader's copy of the finding, in which a loss stays until its record is cleared.
        if isClear { try? await SweepRecord.tell(nil, of: bucket) }
        return count
    }

    private func removeEndedUploads(where isDue: (NameRecord) -> Bool) async throws {
        try await bucket.records.scanAllMembers(RecordKey.uploads) { page in
            for (key, record) in page
            where ended.contains(RecordKey.upload(ofPart: key)) && isDue(record) {
                try await bucket.records.swap(key, from: record, to: nil)
            }
            return true
        }
    }

    /// Returns the files that both censuses found unused, or throws if too many have no explanation.
    private func stillUnused(isForced: Bool) async throws -> [(volume: VolumeID, keys: [NeedleKey])]
    {
        let second = try await Census(of: bucket) { ended.contains(RecordKey.upload(ofPart: $0)) }
        var unexplained = second.unlistedUnexplainedCount
        let doomed = second.unused.sorted { $0.key < $1.key }.map { volume, files in
            let noted = Set((census.unused[volume] ?? []).lazy.map(\.key))
            let lasting = files.filter { noted.contains($0.key) }
            unexplained += lasting.count { !$0.isExplained }
            return (volume: volume, keys: lasting.map(\.key))
        }
        // A failed delete is recorded some seconds after it has left its chunk to the first census.
        let recorded = (try? await SweepRecord(of: bucket))?.undeleted.upperBound ?? 0
        let expected = max(recorded, undeleted.upperBound) - undeleted.lowerBound
        let limit = expected + max(Self.harmlessCount, second.fileCount / 100)
        guard isForced || unexplained <= limit else {
            throw BucketError(
                .failed,
                "\(unexplained) of its \(second.fileCount) files have no name for no known reason, as after a "
                    + "loss of names; if no object is missing, delete them with "
                    + "`weed bucket sweep -force \(bucket.name)`",
                finding: .sweepWaiting
            )
        }
        return doomed
    }
}
