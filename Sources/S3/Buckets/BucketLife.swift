import BucketMessages
package import Model

/// Creates and deletes a bucket.
///
/// The leader creates and deletes the volumes. The *descriptor* record says that a creation has
/// finished, and the *seal* record that a deletion has begun.
package struct BucketLife {
    /// How often a creation begins anew, because a deletion has taken the bucket that it had found.
    private static let creationAttempts = 8

    private let bucket: BucketHandle

    package init(_ bucket: BucketHandle) { self.bucket = bucket }

    private var environment: any BucketEnvironment { bucket.environment }
    private var records: Records { bucket.records }

    /// Returns the names of the cluster's buckets.
    package static func all(_ environment: any BucketEnvironment) async throws -> [BucketName] {
        try await environment.askPatiently(LeaderRequest(.list)).buckets.compactMap {
            BucketName($0)
        }
    }

    /// Returns the names volume, or `nil` if the cluster has none, or several.
    package func namesVolume() async throws -> VolumeID? {
        do {
            return try await environment.askPatiently(LeaderRequest(.find, bucket.name)).volume
        } catch {
            guard error.kind == .noBucket || error.kind == .failed else { throw error }
            return nil
        }
    }

    /// Returns when the bucket was created, in Unix milliseconds.
    package func creationTime() async throws -> UInt64 {
        if let descriptor = try await records.read(RecordKey.descriptor) {
            return descriptor.modified
        }
        // A server refuses any other read with the reason, unless the descriptor has just arrived.
        _ = try await records.read(RecordKey.configuration)
        guard let descriptor = try await records.read(RecordKey.descriptor) else {
            throw BucketError(.failed, "bucket \(bucket.name) is unfinished: create it again")
        }
        return descriptor.modified
    }

    /// Throws unless a server answers for the names within `patience`.
    ///
    /// A listing waits far longer than that, because its index may be under construction.
    package func requireReachable(within patience: Duration) async throws {
        _ = try await bucket.impatient(after: patience).records.read(RecordKey.descriptor)
    }

    /// Counts the objects and their bytes, by a listing of all.
    package func usage() async throws -> (objects: Int, bytes: UInt64) {
        var usage = (objects: 0, bytes: UInt64(0))
        try await bucket.listAll(ListQuery()) { names in
            usage.objects += names.count
            usage.bytes += names.reduce(0) { $0 + ($1.summary?.size ?? 0) }
            return true
        }
        return usage
    }

    /// Counts the incomplete multipart uploads.
    package func uploadCount() async throws -> Int {
        var count = 0
        var query = ListQuery()
        query.listsUploads = true
        try await bucket.listAll(query) { uploads in
            count += uploads.count
            return true
        }
        return count
    }

    /// Returns whether a creation would make a new bucket, or throws why it would fail.
    package func needsCreation() async throws -> Bool {
        try await environment.askPatiently(LeaderRequest(.preview, bucket.name)).volume == 0
    }

    /// Creates the bucket, or finishes its creation, or does nothing.
    package func create() async throws {
        var life = self
        for _ in 0..<Self.creationAttempts {
            if try await life.createUnlessDeleted() { return }
            life = BucketLife(BucketHandle(bucket.name, environment, bucket.cache))
        }
        throw BucketError(.unavailable, "bucket \(bucket.name) keeps being deleted")
    }

    /// Returns `false` if the name has belonged to a bucket that is gone now, so that a new one is needed.
    private func createUnlessDeleted() async throws -> Bool {
        do {
            let reply = try await environment.askPatiently(LeaderRequest(.create, bucket.name))
            bucket.cache.note(reply, for: .names(bucket.name), now: environment.now)
            try await ensure(.descriptor, at: RecordKey.descriptor)
            return try await !finishDeletion()
        } catch let error as BucketError where error.kind == .noBucket {
            return false
        }
    }

    /// Stores a record unless the key has one, which all members then confirm instead.
    private func ensure(_ kind: NameRecord.Kind, at key: NeedleKey) async throws {
        try await records.update(key, seen: records.read(key)) { $0 ?? bucket.newRecord(kind) }
    }

    /// Deletes the bucket with its unfinished uploads, unless it has an object.
    package func delete() async throws {
        // The servers refuse everything else in a bucket whose creation was interrupted.
        if try await records.read(RecordKey.descriptor) == nil {
            try await ensure(.descriptor, at: RecordKey.descriptor)
        }
        // A seal holds up all puts, so a bucket that visibly has objects gets none.
        if try await firstObject() == nil {
            try await ensure(.seal, at: RecordKey.seal)
            if try await finishDeletion() { return }
        }
        throw notEmpty
    }

    /// Throws if the bucket has an object, and changes nothing.
    package func requireEmpty() async throws {
        if try await firstObject() != nil { throw notEmpty }
    }

    private var notEmpty: BucketError {
        BucketError(.bucketNotEmpty, "bucket \(bucket.name) has objects: delete them first")
    }

    /// Deletes a sealed bucket if it is empty, and otherwise unseals it; returns whether it is gone.
    ///
    /// No object changes under the seal, so every gateway that meets it comes to the same result.
    func finishDeletion() async throws -> Bool {
        while let seal = try await records.read(RecordKey.seal) {
            // The seal must be on all members before the scan, or a put could come after it.
            guard try await records.swap(RecordKey.seal, from: seal, to: seal) else { continue }
            if let (key, object) = try await firstObject() {
                // The object is confirmed, so that no other gateway finds the bucket empty under this seal.
                // The seal allows that swap, which fails only if the members differ about the object.
                guard try await records.swap(key, from: object, to: object) else {
                    throw BucketError(
                        .unavailable, "bucket \(bucket.name) is being changed and deleted")
                }
                try await records.swap(RecordKey.seal, from: seal, to: nil)
            } else if try await records.swap(RecordKey.seal, from: seal, to: seal) {
                // The same seal has stood throughout the scan, so the bucket is empty for good.
                do {
                    _ = try await environment.askPatiently(
                        LeaderRequest(.delete, bucket.name, volume: bucket.id))
                } catch {
                    guard error.kind == .noBucket else { throw error }
                }
                bucket.cache.forget(.names(bucket.name))
                return true
            }
        }
        return false
    }

    private func firstObject() async throws -> Records.Page.Element? {
        var found: Records.Page.Element?
        try await records.scanAllMembers(RecordKey.objects) { page in
            found = page.first
            return found == nil
        }
        return found
    }
}
