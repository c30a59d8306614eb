import BucketMessages
import Buckets
import ClusterClient
import Locks
import Model

/// Returns the objects that have lost their data to the earlier versions in a backup.
struct SavedRecords: Sendable {
    let bucket: BucketName
    let run: RestoreRun
    let chunks: SavedChunks
    /// Whether the options allow that; otherwise the objects are only counted.
    let replaces: Bool

    /// Returns how many of the objects with these keys have an intact saved version.
    func restore(_ lost: Set<NeedleKey>) async throws -> Int {
        guard !lost.isEmpty, let backup = try? run.savedNames(of: bucket, { _, _ in }) else {
            return 0
        }
        let names = SavedNames(try run.reader.open(backup).image)
        let isDryRun = run.options.isDryRun
        let found = Mutex(0)
        let keys = try names.objects { lost.contains(RecordKey.object($0.name)) }.keys
        for batch in keys.batches(of: BucketHandle.lookupWindow) {
            let records = try batch.map(names.record)
            try await run.buckets.perform(in: bucket) { handle in
                let repair = BucketRepair(handle, isDryRun: isDryRun || !replaces, saved: chunks) {
                    name, outcome in
                    guard outcome == .restored else { return }
                    found.withLock { $0 += 1 }
                    guard replaces else { return }
                    run.reader.directory.console.notice(
                        "bucket \(bucket): \(ObjectSelection.quoted(name)) "
                            + "\(isDryRun ? "would return" : "has returned") to its saved version")
                }
                try await repair.restore(withLostVersions(records, in: handle))
            }
        }
        return found.withLock { $0 }
    }

    /// Pairs saved records with the present ones that still lack data, since clients may have replaced some.
    private func withLostVersions(_ records: [NameRecord], in handle: BucketHandle) async throws
        -> [ObjectReviver.Step]
    {
        let present = try await handle.presentRecords(like: records)
        let lost = Mutex(Set<[UInt8]?>())
        let check = BucketRepair(handle, isDryRun: true, saved: chunks) { name, outcome in
            if outcome.isLost { lost.withLock { _ = $0.insert(name) } }
        }
        try await check.check(Array(present.values))
        let names = lost.withLock { $0 }
        return records.filter { names.contains($0.name) }.map {
            ObjectReviver.Step($0, over: present[$0.name])
        }
    }
}

extension BucketHandle {
    /// The number of objects that are looked up at a time.
    static let lookupWindow = 64

    /// Returns the records that the names of saved ones have now, by those names.
    func presentRecords(like records: [NameRecord]) async throws -> [[UInt8]: NameRecord] {
        try await withThrowingTaskGroup(of: NameRecord?.self) { group in
            for record in records {
                group.addTask { try await BucketObject(record.name, in: self).find() }
            }
            var found: [[UInt8]: NameRecord] = [:]
            for try await case let record? in group { found[record.name] = record }
            return found
        }
    }
}
