package import BucketMessages
package import Bytes
import Model

/// Throws unless a request may change the object that a name has, or its lack of one.
package typealias ObjectCondition = (NameRecord?) throws -> Void

/// The operations on one object key, which this module calls a *name*.
///
/// The object's record says which chunks hold its bytes. Chunks never change, so every change of an
/// object takes effect in one step, when its record is swapped; see `docs/internals/buckets.md`.
package struct BucketObject: Sendable {
    /// The refusal of a change that ``keepsExisting`` forbids.
    package struct Occupied: Error {}

    /// The refusal of a repair or rewind, because a client has changed the name meanwhile.
    struct Superseded: Error {}

    /// Why an object's record changes.
    enum Cause {
        case client, expiry
        /// An undelete, a check or a restore.
        case repair
        case rewind
    }

    /// The most times that a get starts again, because its version was replaced and vacuumed.
    private static let readAttempts = 3

    package let bucket: BucketHandle
    package let name: [UInt8]
    let key: NeedleKey
    /// Whether an existing object must stay as it is; storing its own content again then succeeds.
    package var keepsExisting = false

    package init(_ name: [UInt8], in bucket: BucketHandle) {
        self.bucket = bucket
        self.name = name
        key = RecordKey.object(name)
    }

    package static let absence = BucketError(.noObject, "there is no object of this name")

    /// Returns the object's record, or `nil` if there is no such object.
    package func find() async throws -> NameRecord? { own(try await bucket.records.read(key)) }

    /// Returns a record that was found under the key, unless it is that of another name with this hash.
    private func own(_ record: NameRecord?) -> NameRecord? { record?.name == name ? record : nil }

    /// Like ``find()``, but throws ``absence`` if there is no such object.
    package func head() async throws -> NameRecord {
        guard let record = try await find() else { throw Self.absence }
        return record
    }

    /// Returns the current version if that needs no wait, and with it the bytes of a small object.
    ///
    /// With `nil`, only ``get(pieceLimit:expectsContent:_:)`` can tell whether there is an object.
    package func getAtOnce(expectsContent: Bool) -> (record: NameRecord, content: ByteBuffer?)? {
        bucket.readAtOnce(key, anticipates: expectsContent).flatMap(version)
    }

    private func version(in reply: HostReply) -> (record: NameRecord, content: ByteBuffer?)? {
        own(reply.records.first).map {
            ($0, ObjectReader.content(of: $0, inOnlyChunk: reply.bytes))
        }
    }

    /// Begins to read the range that `select` chooses of the current version.
    ///
    /// If the caller `expectsContent`, a small object may come together with its record.
    package func get(
        pieceLimit: UInt64 = .max, expectsContent: Bool = true,
        _ select: (NameRecord) throws -> Range<UInt64>
    )
        async throws -> ObjectReader
    {
        // 1. The record fixes the version. A put that replaces it meanwhile deletes its chunks,
        // but the servers serve deleted chunks until a vacuum.
        let reply = try await bucket.call(.read(key), anticipates: expectsContent)
        guard let found = version(in: reply) else { throw Self.absence }
        var record = found.record
        if let content = found.content {
            return ObjectReader(try select(record), of: record, in: bucket, content: content)
        }
        var attemptsLeft = Self.readAttempts
        while true {
            // 2. The caller checks its conditions against that version.
            let range = try select(record)
            do {
                // 3. The reader fetches the first chunk, while a failure can still be a status.
                return try await ObjectReader(range, of: record, in: bucket, pieceLimit: pieceLimit)
            } catch let error as BucketError where error.kind == .failed {
                // 4. A put and a vacuum may have come between steps 1 and 3. Only if the name
                // still has the same record is its data really missing.
                attemptsLeft -= 1
                guard attemptsLeft > 0 else { throw error }
                let current = try await head()
                guard current.tag != record.tag else { throw error }
                record = current
            }
        }
    }

    /// Stores a new version of the object, and returns its record.
    ///
    /// `isUnconditional` says that every record meets the condition, which can save a read.
    package func put(
        _ source: any ObjectSource, metadata: ObjectMetadata, isUnconditional: Bool = false,
        if condition: ObjectCondition
    )
        async throws -> NameRecord
    {
        guard isUnconditional, !keepsExisting, ChunkIDs.areShared(for: source.length, in: bucket),
            let guess = bucket.guessed()
        else {
            return try await store(metadata, if: condition) {
                try await $0.write(source, as: .object)
            }
        }
        let content = try await LastChunk(whole: source, in: bucket.environment)
        do {
            return try await BucketObject(name, in: guess).store(metadata, if: condition) {
                try await $0.write(content, as: .object)
            }
        } catch let error as BucketError where error.kind == .noBucket {
            // The bucket may have been created again.
            return try await store(metadata, if: condition) {
                try await $0.write(content, as: .object)
            }
        }
    }

    private func store(
        _ metadata: ObjectMetadata, if condition: ObjectCondition,
        _ write: (inout ChunkWriter) async throws -> NameRecord
    ) async throws -> NameRecord {
        // 1. A condition that fails already spares the client the upload.
        let seen = bucket.isGuess ? nil : try await confirmCondition(condition)
        var writer = ChunkWriter(bucket)
        do {
            // 2. The chunks go under new ids, to which nothing refers yet.
            var record = try await write(&writer)
            record.name = name
            // The checksum is that of the bytes that were written.
            record.metadata.clientHeaders = metadata.clientHeaders
            record.metadata.tags = metadata.tags
            // 3. The swap of the record is the commit point. It checks the condition again, because
            // another put may have come since step 1. The old chunks are then deleted.
            let stored = try await install(record, over: seen, if: condition)
            if stored.tag != record.tag { writer.free() }
            return stored
        } catch {
            // 4. The new chunks go, unless step 3 may have taken effect after all.
            writer.abandon(after: error)
            throw error
        }
    }

    /// Makes a new record the object's, and returns it, or the equal one that ``keepsExisting`` keeps.
    func install(_ record: NameRecord, over seen: NameRecord?, if condition: ObjectCondition)
        async throws -> NameRecord
    {
        let stored = try await commit(over: seen, cause: .client, if: condition) {
            keepsExisting ? $0 ?? record : record
        }
        guard let stored, stored.tag != record.tag else { return record }
        guard try await haveSameContent(stored, record) else { throw Occupied() }
        return stored
    }

    private func haveSameContent(_ first: NameRecord, _ second: NameRecord) async throws -> Bool {
        guard first.contentSize == second.contentSize else { return false }
        if first.etag == second.etag { return true }
        // The ETag of a multipart upload depends on the sizes of its parts, so only the bytes can tell.
        guard first.etag.parts > 0 || second.etag.parts > 0 else { return false }
        let one = try await ObjectReader(0..<first.contentSize, of: first, in: bucket)
        let other = try await ObjectReader(0..<second.contentSize, of: second, in: bucket)
        while let piece = try await one.next() {
            let counterpart = try await other.read(piece.readableBytes)
            guard piece.readableBytesView.elementsEqual(counterpart.readableBytesView) else {
                return false
            }
        }
        return true
    }

    /// Changes the tags, which are no part of the object's version, so that its date stays.
    package func setTags(_ tags: String?) async throws {
        try await commit(over: bucket.records.read(key), cause: .client) { old in
            guard var new = old else { throw Self.absence }
            new.metadata.tags = tags
            if new != old { new.tag = bucket.environment.random() }
            return new
        }
    }

    /// Gives the object other metadata, and keeps its chunks and their checksum.
    package func setMetadata(
        _ metadata: (NameRecord) -> ObjectMetadata, if condition: ObjectCondition
    )
        async throws -> NameRecord
    {
        let seen = try await bucket.records.read(key)
        var new = bucket.newRecord(.object)
        try await commit(over: seen, cause: .client, if: condition) { old in
            guard let old else { throw Self.absence }
            new.name = name
            new.etag = old.etag
            new.extents = old.extents
            new.metadata = metadata(old)
            new.metadata.checksum = old.metadata.checksum
            return new
        }
        return new
    }

    /// Deletes the object, if there is one.
    package func delete(if condition: ObjectCondition) async throws {
        let seen = try await bucket.records.read(key)
        do {
            try await commit(over: seen, cause: .client, if: condition) { _ in nil }
        } catch  where BucketError.mayHaveChangedName(error) {
            guard (try? await isConfirmedAbsent(for: condition)) == true else { throw error }
        }
    }

    /// Returns whether a delete with an unknown outcome has succeeded all the same.
    ///
    /// It has if all members lack the name, and the condition also allows deleting nothing, because
    /// both outcomes then have the same response. A second delete instead could remove a later put.
    func isConfirmedAbsent(for condition: ObjectCondition) async throws -> Bool {
        guard (try? condition(nil)) != nil else { return false }
        return try await bucket.records.swap(key, from: nil, to: nil)
    }

    /// Returns the record if the condition holds, and otherwise throws before any data is stored.
    ///
    /// A failure has to be confirmed by all members, which is a write; see ``Records/update(_:seen:_:)``.
    func confirmCondition(_ condition: ObjectCondition) async throws -> NameRecord? {
        let seen = try await bucket.records.read(key)
        if (try? condition(seen)) != nil { return seen }
        return try await commit(over: seen, cause: .client, if: condition) { $0 }
    }

    /// Gives the object the record that `make` returns, or none, and deletes the chunks that this leaves unused.
    ///
    /// Every change of an object's record goes through here, except that ``BatchDelete`` sends its
    /// own request. If the commit fails, the caller has to abandon the chunks that it has written.
    @discardableResult
    func commit(
        over seen: NameRecord?, cause: Cause, if condition: ObjectCondition = { _ in },
        by make: (NameRecord?) throws -> NameRecord?
    )
        async throws -> NameRecord?
    {
        var unused: [Extent] = []
        var loose: LooseChunks?
        func decide(_ old: NameRecord?) async throws -> NameRecord? {
            unused = []
            let new = try successor(of: old, if: condition, by: make)
            unused = Self.unusedChunks(of: old, beside: new)
            loose = await bucket.cache.notes.announce(unused, in: bucket)
            return new
        }
        let new: NameRecord?
        do {
            switch cause {
            case .client, .expiry:
                // `seen` is only a guess that saves a read. If another request has changed the name
                // since, `condition` and `make` are asked again about its present record.
                new = try await bucket.records.update(key, seen: seen, decide)
            case .repair, .rewind:
                // These have judged exactly `seen`, and must not undo what a client has done since.
                new = try await decide(seen)
                guard try await bucket.records.swap(key, from: seen, to: new) else {
                    throw Superseded()
                }
            }
        } catch  where BucketError.mayHaveChangedName(error) {
            bucket.cache.notes.leave(unused, in: bucket)
            throw error
        }
        assert(new == nil || new?.name == name, "a request changes only its own name")
        // Exactly one request has replaced the old record, so no other one deletes or keeps its chunks.
        bucket.free(unused, of: loose)
        return new
    }

    /// Returns the chunks that go with a record, if the name has another one instead, or none.
    static func unusedChunks(of loser: NameRecord?, beside winner: NameRecord?) -> [Extent] {
        loser?.ownedChunks.subtracting(winner?.ownedChunks ?? []) ?? []
    }

    /// Returns the record that is to replace `old`, or throws if the request must not change that.
    func successor(
        of old: NameRecord?, if condition: ObjectCondition,
        by make: (NameRecord?) throws -> NameRecord?
    ) throws -> NameRecord? {
        guard old == nil || old?.name == name else {
            throw BucketError(
                .failed, "another object's name has the same hash: choose another name")
        }
        try condition(old)
        let new = try make(old)
        guard !keepsExisting || old == nil || new?.tag == old?.tag else { throw Occupied() }
        return new
    }
}
