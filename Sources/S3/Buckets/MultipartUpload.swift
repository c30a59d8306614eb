package import BucketMessages
import Digests
import Model

/// The operations on one multipart upload.
package struct MultipartUpload: Sendable {
    package typealias Part = (number: Int, record: NameRecord)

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

    package static func begin(_ object: BucketObject, headers: [ObjectHeader]) async throws
        -> MultipartUpload
    {
        let environment = object.bucket.environment
        while true {
            let upload = MultipartUpload(
                UploadID(time: environment.wallClock, random: environment.random()), of: object)
            var record = upload.newRecord(.openUpload)
            record.headers = headers
            if try await object.bucket.records.swap(upload.key, from: nil, to: record) {
                return upload
            }
        }
    }

    private func newRecord(_ kind: NameRecord.Kind) -> NameRecord {
        var record = bucket.environment.newRecord(kind)
        record.name = object.name
        record.upload = id
        return record
    }

    private func requireOpen(_ record: NameRecord?) throws -> NameRecord {
        guard let record, record.kind == .openUpload, record.upload == id,
            record.name == object.name
        else { throw Self.absence }
        return record
    }

    /// Returns the headers with which an open upload began.
    package func headers() async throws -> [ObjectHeader] {
        try requireOpen(await bucket.records.read(key)).headers
    }

    /// Stores a part; it keeps the chunks of one that it replaces, which a completion may be using.
    package func put(part number: Int, _ source: any ObjectSource) async throws -> NameRecord {
        precondition(Self.partNumbers.contains(number), "the part's key lies in its upload's range")
        _ = try requireOpen(await bucket.records.read(key))
        return try await ChunkWriter.store(source, as: .part, in: bucket) { record in
            // A client aborts while its parts are under way, which would leave them to the sweep.
            _ = try requireOpen(await bucket.records.read(key))
            var record = record
            record.upload = id
            try await bucket.records.update(key + NeedleKey(number), seen: nil) { old in
                record.replaced = old?.allExtents ?? []
                return record
            }
            return record
        }
    }

    /// Returns the parts of an open upload, by their numbers.
    package func parts() async throws -> [Part] {
        _ = try requireOpen(await bucket.records.read(key))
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
    /// `headers` makes the object's headers of the upload's, and may refuse the parts.
    package func complete(
        _ numbers: [Int], isWanted: (Part) -> Bool,
        headers: ([ObjectHeader], [NameRecord]) throws -> [ObjectHeader] = { headers, _ in headers
        }, if condition: ObjectCondition
    )
        async throws -> NameRecord
    {
        let upload = try await bucket.records.read(key)
        guard let open = try? requireOpen(upload) else { return try await earlierResult() }
        let wanted = Set(numbers)
        let parts = try await storedParts().filter { wanted.contains($0.number) && isWanted($0) }
        var record = try assemble(numbers, from: parts)
        record.headers = try headers(open.headers, parts.map(\.record))
        let seen = try await object.check(condition)
        // An abort would delete the chunks, so the upload must be closed before the object has them.
        let closed = newRecord(.closedUpload)
        guard try await bucket.records.swap(key, from: open, to: closed) else {
            return try await earlierResult()
        }
        do {
            try await object.replace(seen, if: condition) { _ in record }
        } catch {
            if (error as? BucketError)?.kind != .unknown { cleanUp(closed, keeping: []) }
            throw error
        }
        cleanUp(closed, keeping: record.extents)
        return record
    }

    /// Returns the object that an earlier completion has made, so that a repeated one succeeds.
    private func earlierResult() async throws -> NameRecord {
        let seen = try await bucket.records.read(object.key)
        guard let seen, seen.upload == id,
            try await bucket.records.swap(object.key, from: seen, to: seen)
        else { throw Self.absence }
        return seen
    }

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
            guard part.size >= leastSize || number == numbers.last else {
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
        guard record.size <= Self.objectLimit else {
            throw BucketError(.tooLarge, "an object can have 5 TiB")
        }
        record.etag = ETag(md5: HashFunction.md5.digest(digests), parts: UInt16(numbers.count))
        return record
    }

    package func abort() async throws {
        try await bucket.records.update(key, seen: bucket.records.read(key)) {
            _ = try requireOpen($0)
            return nil
        }
        cleanUp(nil, keeping: [])
    }

    /// Deletes what is left of an upload that this request has ended.
    private func cleanUp(_ closed: NameRecord?, keeping used: [Extent]) {
        bucket.cache.cleanUp(in: bucket.environment) {
            let parts = try await storedParts()
            // A takeover or a restore can revive an upload whose chunks an object has already.
            let kept = used.isEmpty ? try await bucket.records.read(object.key)?.extents : used
            bucket.free(parts.flatMap(\.record.allExtents), except: kept ?? [])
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
