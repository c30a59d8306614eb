package import BucketMessages
import Model

/// Throws unless a request may change the object that a name has, or its lack of one.
package typealias ObjectCondition = (NameRecord?) throws -> Void

/// The operations on one name in a bucket.
package struct BucketObject: Sendable {
    /// The most times that a get starts again, because its version was replaced and vacuumed.
    private static let readAttempts = 3

    package let bucket: BucketHandle
    package let name: [UInt8]
    let key: NeedleKey

    package init(_ name: [UInt8], in bucket: BucketHandle) {
        self.bucket = bucket
        self.name = name
        key = RecordKey.object(name)
    }

    package static let absence = BucketError(.noObject, "there is no object of this name")

    /// Like ``head()``, but returns `nil` if there is no such object.
    package func find() async throws -> NameRecord? {
        try await bucket.records.read(key).flatMap { $0.name == name ? $0 : nil }
    }

    package func head() async throws -> NameRecord {
        guard let record = try await bucket.records.read(key), record.name == name else {
            throw Self.absence
        }
        return record
    }

    /// Begins to read the range that `select` chooses of the current version.
    package func get(pieceLimit: UInt64 = .max, _ select: (NameRecord) throws -> Range<UInt64>)
        async throws -> ObjectReader
    {
        var record = try await head()
        for _ in 1..<Self.readAttempts {
            do {
                return try await ObjectReader(
                    select(record), of: record, in: bucket, pieceLimit: pieceLimit)
            } catch let error as BucketError where error.kind == .failed {
                guard exchange(&record, with: try await head()).tag != record.tag else {
                    throw error
                }
            }
        }
        return try await ObjectReader(
            select(record), of: record, in: bucket, pieceLimit: pieceLimit)
    }

    package func put(
        _ source: any ObjectSource, headers: [ObjectHeader], if condition: ObjectCondition
    )
        async throws -> NameRecord
    {
        let seen = try await check(condition)
        return try await ChunkWriter.store(source, as: .object, in: bucket) { record in
            var record = record
            record.name = name
            record.headers += headers
            try await replace(seen, if: condition) { _ in record }
            return record
        }
    }

    /// Gives the object other headers, and keeps its chunks.
    package func setHeaders(
        _ headers: (NameRecord) -> [ObjectHeader], if condition: ObjectCondition
    )
        async throws -> NameRecord
    {
        var new = bucket.environment.newRecord(.object)
        try await replace(bucket.records.read(key), if: condition) { old in
            guard let old else { throw Self.absence }
            new.name = name
            new.etag = old.etag
            new.extents = old.extents
            new.headers = headers(old)
            return new
        }
        return new
    }

    package func delete(if condition: ObjectCondition) async throws {
        try await replace(bucket.records.read(key), if: condition) { _ in nil }
    }

    /// Reads the record, and throws if the condition fails already, before any data is stored.
    func check(_ condition: ObjectCondition) async throws -> NameRecord? {
        let seen = try await bucket.records.read(key)
        if (try? condition(seen)) != nil { return seen }
        return try await replace(seen, if: condition) { $0 }
    }

    /// Changes the record, and deletes the chunks that only the old one had.
    @discardableResult
    func replace(
        _ seen: NameRecord?, if condition: ObjectCondition,
        by make: (NameRecord?) throws -> NameRecord?
    )
        async throws -> NameRecord?
    {
        let (old, new) = try await bucket.records.update(key, seen: seen) { old in
            guard old == nil || old?.name == name else {
                throw BucketError(
                    .failed, "another object's name has the same hash: choose another name")
            }
            try condition(old)
            return try make(old)
        }
        bucket.free(old?.extents ?? [], except: new?.extents ?? [])
        return new
    }
}
