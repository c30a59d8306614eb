package import BucketMessages
import Digests
import Model

/// The operations on one multipart upload.
///
/// The upload has a record, and each part has one under the keys that follow it. A completion and an
/// abort both have to swap the upload's *open* record, so only one of them gets the parts' chunks.
package struct MultipartUpload: Sendable {
    package typealias Part = (number: Int, record: NameRecord)

    /// Makes an object's checksum of the upload's kind of checksum and the parts, and may refuse the parts.
    package typealias ChecksumChoice = (UploadChecksum?, [NameRecord]) throws -> StoredChecksum?

    package static let partNumbers = 1...10_000
    private static let objectLimit: UInt64 = 5 << 40
    /// The number of parts whose records are removed together.
    private static let removalWindow = 32

    package static let absence = BucketError(
        .noUpload, "there is no such upload: it may have been completed or aborted")

    package let id: UploadID
    private let object: BucketObject
    private let key: NeedleKey

    package init(_ id: UploadID, of object: BucketObject) {
        self.id = id
        self.object = object
        key = RecordKey.upload(id)
    }

    private var bucket: BucketHandle { object.bucket }

    /// Opens an upload; it draws another id if the key of the first is taken.
    package static func begin(_ object: BucketObject, metadata: ObjectMetadata) async throws
        -> MultipartUpload
    {
        let environment = object.bucket.environment
        try await object.bucket.locate()
        while true {
            let upload = MultipartUpload(
                UploadID(time: object.bucket.date, random: environment.random()), of: object)
            var record = upload.newRecord(.openUpload)
            record.metadata = metadata
            record.metadata.isCreateOnly = object.keepsExisting
            if try await object.bucket.records.swap(upload.key, from: nil, to: record) {
                return upload
            }
        }
    }

    private func newRecord(_ kind: NameRecord.Kind) -> NameRecord {
        var record = bucket.newRecord(kind)
        record.name = object.name
        record.upload = id
        return record
    }

    private func require(_ kind: NameRecord.Kind, _ record: NameRecord?) throws -> NameRecord {
        guard let record, record.kind == kind, record.upload == id,
            record.name == object.name,
            // A caller who may replace no object finds no upload that may replace one.
            !object.keepsExisting || record.metadata.isCreateOnly
        else { throw Self.absence }
        return record
    }

    /// Returns the kind of checksum with which an open upload began.
    package func checksum() async throws -> UploadChecksum? {
        try require(.openUpload, await bucket.records.read(key)).metadata.uploadChecksum
    }

    /// Stores a part; it keeps the chunks of one that it replaces, which a completion may be using.
    package func put(part number: Int, _ source: any ObjectSource) async throws -> NameRecord {
        precondition(Self.partNumbers.contains(number), "the part's key lies in its upload's range")
        _ = try require(.openUpload, await bucket.records.read(key))
        var writer = ChunkWriter(bucket)
        do {
            var record = try await writer.write(source, as: .part)
            record.upload = id
            // A client aborts while its parts are under way, which would leave them to the sweep.
            _ = try require(.openUpload, await bucket.records.read(key))
            try await bucket.records.update(key + NeedleKey(number), seen: nil) { old in
                // The earlier versions' chunks stay listed until the upload ends.
                record.replaced = old?.ownedChunks ?? []
                return record
            }
            return record
        } catch {
            writer.abandon(after: error)
            throw error
        }
    }

    /// Returns the parts of an open upload, by their numbers.
    package func parts() async throws -> [Part] {
        _ = try require(.openUpload, await bucket.records.read(key))
        return try await storedParts()
    }

    private func storedParts() async throws -> [Part] {
        var parts: [Part] = []
        try await bucket.records.scan(key + 1...key + NeedleKey(Self.partNumbers.upperBound)) {
            page in
            parts += page.filter { $0.record.upload == id }.map { (Int($0.key - key), $0.record) }
            return true
        }
        return parts
    }

    /// Makes an object of the parts with these ascending numbers, each of which `isWanted` must accept.
    ///
    /// The request can be repeated, wherever an earlier one has stopped.
    package func complete(
        _ numbers: [Int], isWanted: (Part) -> Bool, checksum: ChecksumChoice = { _, _ in nil },
        if condition: ObjectCondition
    )
        async throws -> NameRecord
    {
        // The object's record takes over the chunks of the parts, so no byte is copied. A part that
        // is uploaded again from now on keeps these chunks.
        func makeObject(of upload: NameRecord) async throws -> NameRecord {
            let wanted = Set(numbers)
            let parts = try await storedParts().filter {
                wanted.contains($0.number) && isWanted($0)
            }
            var record = try assemble(numbers, from: parts)
            record.metadata = ObjectMetadata(
                clientHeaders: upload.metadata.clientHeaders, tags: upload.metadata.tags)
            record.metadata.checksum = try checksum(
                upload.metadata.uploadChecksum, parts.map(\.record))
            return record
        }
        do {
            let upload = try await bucket.records.read(key)
            if let open = try? require(.openUpload, upload),
                let record = try await close(open, as: makeObject(of: open), if: condition)
            {
                return record
            }
            if let earlier = try await earlierResult() { return earlier }
            let closed = try require(.closedUpload, await bucket.records.read(key))
            return try await resume(closed, as: makeObject(of: closed), if: condition)
        } catch  where (error as? BucketError)?.isTemporary != true {
            // Another request for this completion may have taken the parts, or failed the condition.
            guard let earlier = try? await earlierResult() else { throw error }
            return earlier
        }
    }

    /// Closes an open upload and installs its object, or returns `nil` if another request has ended it.
    private func close(_ open: NameRecord, as record: NameRecord, if condition: ObjectCondition)
        async throws -> NameRecord?
    {
        // 1. Up to here, a refusal leaves the upload open, so that the client can try again.
        let seen = try await object.confirmCondition(condition)
        // 2. An abort would delete the chunks, so the upload must be closed before the object has them.
        // The record keeps what a repeated request needs, and the ETag tells it from one for other parts.
        var closed = newRecord(.closedUpload)
        closed.metadata = open.metadata
        closed.etag = record.etag
        guard try await bucket.records.swap(key, from: open, to: closed) else { return nil }
        // 3. The swap of the object's record is the commit point. If the cluster fails it, the parts
        // stay for a repeated request, or else for a sweep.
        let stored: NameRecord
        do {
            stored = try await object.install(record, over: seen, if: condition)
        } catch  where !(error is BucketError) {
            cleanUp(closed, keeping: [])
            throw error
        }
        // 4. The records of the upload go, with the chunks that the object does not use.
        cleanUp(closed, keeping: stored.ownedChunks)
        return stored
    }

    /// Finishes a completion that has closed the upload, but has not been seen to install the object.
    ///
    /// That request may still install the parts' chunks, or a delete of its object may be under way. So
    /// the object gets a copy of the bytes, and the parts are left to a sweep.
    private func resume(_ closed: NameRecord, as record: NameRecord, if condition: ObjectCondition)
        async throws -> NameRecord
    {
        let seen = try await object.confirmCondition(condition)
        // If the name has the parts' chunks, or they are deleted, their object has existed already.
        guard record.etag == closed.etag,
            Set(record.extents).isDisjoint(with: seen?.extents ?? []),
            try await !AbsentChunks(.missing, of: [record], in: bucket).affect(record)
        else { throw Self.absence }
        let copier = ChunkCopier(bucket)
        var copy = record
        copy.extents = try await copier.copy(record, from: nil) {
            // The request that succeeds removes this record.
            _ = try require(.closedUpload, await bucket.records.read(key))
        }
        do {
            let stored = try await object.install(copy, over: seen) { present in
                guard present?.upload != id else { throw Self.absence }
                try condition(present)
            }
            if stored.tag != copy.tag { copier.free(copy.extents) }
            bucket.cache.notes.leave(record.extents, in: bucket)
            _ = try? await bucket.records.swap(key, from: closed, to: nil)
            return stored
        } catch {
            copier.abandon(copy.extents, after: error)
            throw error
        }
    }

    /// Returns the object that an earlier completion has made, so that a repeated one succeeds.
    private func earlierResult() async throws -> NameRecord? {
        let seen = try await bucket.records.read(object.key)
        // One member may show a record that is then undone, so a swap with itself confirms it.
        guard let seen, seen.upload == id,
            try await bucket.records.swap(object.key, from: seen, to: seen)
        else { return nil }
        return seen
    }

    /// Returns the record of an object that consists of these parts, or throws why S3 allows none.
    private func assemble(_ numbers: [Int], from parts: [Part]) throws -> NameRecord {
        let byNumber = Dictionary(uniqueKeysWithValues: parts.map { ($0.number, $0.record) })
        let leastSize = bucket.cache.settings.leastPart
        var record = newRecord(.object)
        var digests: [UInt8] = []
        for (position, number) in numbers.enumerated() {
            guard let part = byNumber[number] else {
                throw BucketError(
                    .invalidPart, "part \(number) was not uploaded, or has another ETag or checksum"
                )
            }
            guard part.contentSize >= leastSize || number == numbers.last else {
                throw BucketError(
                    .smallPart,
                    "part \(number) is not the last, and has fewer than \(leastSize) bytes")
            }
            digests += part.etag.md5
            for var extent in part.extents {
                extent.part = UInt16(position + 1)
                record.extents.append(extent)
            }
        }
        guard record.contentSize <= Self.objectLimit else {
            throw BucketError(.tooLarge, "an object can have 5 TiB")
        }
        record.etag = ETag(md5: HashFunction.md5.digest(digests), parts: UInt16(numbers.count))
        return record
    }

    /// Ends an open upload, and deletes its parts in the background.
    package func abort() async throws {
        try await bucket.records.update(key, seen: bucket.records.read(key)) {
            _ = try require(.openUpload, $0)
            return nil
        }
        cleanUp(nil, keeping: [])
    }

    /// Deletes what is left of an upload that this request has ended.
    ///
    /// Whatever an interruption leaves belongs to an ended upload, which the next sweep removes.
    private func cleanUp(_ closed: NameRecord?, keeping used: [Extent]) {
        bucket.cache.cleanUp(in: bucket.environment) {
            let parts = try await storedParts()
            // A mirror's takeover or a restore can revive an upload whose chunks an object has already,
            // so even an abort spares the chunks of the present object.
            let kept = used.isEmpty ? try await bucket.records.read(object.key)?.ownedChunks : used
            let unused = parts.flatMap(\.record.ownedChunks).subtracting(kept ?? [])
            bucket.free(unused, of: await bucket.cache.notes.announce(unused, in: bucket))
            for batch in parts.batches(of: Self.removalWindow) {
                try await withThrowingTaskGroup { group in
                    for part in batch {
                        group.addTask {
                            try await bucket.records.swap(
                                key + NeedleKey(part.number), from: part.record, to: nil)
                        }
                    }
                    try await group.waitForAll()
                }
            }
            if let closed { try await bucket.records.swap(key, from: closed, to: nil) }
        }
    }
}
