import BucketMessages
import Model

/// Deletes the objects, or aborts the uploads, that have outlived one lifecycle rule.
///
/// The gateway's clock only picks the candidates. A server compares the date of each with its trusted
/// clock, so a gateway with a wrong date can delay an expiry, but not hasten it.
package struct Expiry: Sendable {
    /// The number of deletes that share a sync.
    private static let window = 32

    /// The listing of the candidates.
    private(set) var query = ListQuery()
    /// The age at which an entry goes.
    let seconds: UInt32

    package init(prefix: [UInt8], seconds: UInt32, isForUploads: Bool) {
        query.prefix = prefix
        query.listsUploads = isForUploads
        self.seconds = seconds
    }

    /// Removes what was due at the Unix second `time`, while the bucket has this `version` of its rules.
    ///
    /// The postponed entries seemed due, but were not removed.
    package func apply(to bucket: BucketHandle, at time: UInt64, version: UInt64) async throws -> (
        removed: Int, postponed: Int
    ) {
        var counts = (removed: 0, postponed: 0)
        try await bucket.listAll(query) { names in
            let due = names.filter {
                ($0.summary?.modified ?? .max) / 1000 + UInt64(seconds) <= time
            }
            for batch in due.batches(of: Self.window) {
                // A pass can take hours, and an owner who removes a wrong rule expects it to stop.
                guard try await BucketConfiguration(of: bucket).version == version else {
                    return false
                }
                let removed = try await withThrowingTaskGroup { group in
                    for entry in batch { group.addTask { try await remove(entry, from: bucket) } }
                    return try await group.reduce(0) { $0 + ($1 ? 1 : 0) }
                }
                counts.removed += removed
                counts.postponed += batch.count - removed
            }
            return true
        }
        return counts
    }

    /// Returns `false` if a server does not confirm the entry's age, or a client has changed it.
    private func remove(_ entry: ListedName, from bucket: BucketHandle) async throws -> Bool {
        let object = BucketObject(entry.name, in: bucket)
        let upload = entry.summary?.upload
        let key = upload.map(RecordKey.upload) ?? object.key
        guard let old = try await bucket.call(.readOlder(key, seconds: seconds)).records.first,
            old.name == entry.name
        else { return false }
        guard let upload else {
            // A version that was stored meanwhile has a lifetime of its own.
            return try await object.commit(
                over: old, cause: .expiry, by: { $0?.tag == old.tag ? nil : $0 }) == nil
        }
        do {
            try await MultipartUpload(upload, of: object).abort()
            return true
        } catch let error as BucketError where error.kind == .noUpload {
            return false
        }
    }
}
