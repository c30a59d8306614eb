import BucketMessages
import Bytes
import Digests
import Model

/// Stores an object's bytes as chunks, several at a time, and goes on in another volume if one fails.
///
/// A writer serves one object or part, and remembers its chunks so that it can delete them again.
struct ChunkWriter {
    /// One chunk on its way to one id.
    private struct Attempt: Sendable {
        /// The position of the chunk in its object.
        let index: Int
        let bytes: ByteBuffer
        /// The most bytes from this chunk to the end.
        let left: UInt64
        /// The memory of the bytes, unless that is still the source's.
        let loan: MemoryLoan?
        var id = FileID(volume: 0, key: 0, cookie: 0)
        var run = 0

        func send(in bucket: BucketHandle) async -> Outcome {
            do {
                try await bucket.call(.writeFile(id.key, cookie: id.cookie, bytes), data: id.volume)
                return .stored(index: index, id, size: UInt32(bytes.readableBytes))
            } catch {
                return .failed(self, error)
            }
        }
    }

    /// Only a failure keeps the bytes, so a loan returns even while the writer waits for its client.
    private enum Outcome: Sendable {
        case stored(index: Int, FileID, size: UInt32)
        case failed(Attempt, BucketError)
    }

    private typealias Flights = ThrowingTaskGroup<Outcome, any Error>

    /// How long the writer tries other volumes while it stores no chunk.
    private static let patience = Duration.seconds(35)

    private let bucket: BucketHandle
    private var ids: ChunkIDs
    /// The chunks in the object's order; one has no size until it is acknowledged.
    private var chunks: [(id: FileID, size: UInt32)] = []
    /// The failed attempts, which are repeated one at a time because their number may have been the cause.
    private var failures: [(attempt: Attempt, error: BucketError)] = []
    private var retries: Retries?

    /// Creates a writer; the notes of its chunks last as long as `loose`, or else as the writer.
    init(_ bucket: BucketHandle, loose: LooseChunks? = nil) {
        self.bucket = bucket
        ids = ChunkIDs(bucket, loose: loose)
    }

    private var chunkSize: UInt64 { bucket.cache.settings.chunkSize }

    /// The acknowledged chunks, of which those with consecutive ids share an extent.
    private var extents: [Extent] {
        var extents: [Extent] = []
        for (id, size) in chunks where size > 0 {
            if let last = extents.last, UInt64(last.size) % chunkSize == 0,
                last.keys.count < ChunkIDs.runLength, id.volume == last.first.volume,
                id.cookie == last.first.cookie, id.key == last.keys.upperBound
            {
                extents[extents.count - 1].size += size
            } else {
                extents.append(Extent(first: id, chunkBits: bucket.cache.settings.chunkBits))
                extents[extents.count - 1].size = size
            }
        }
        return extents
    }

    /// Deletes the chunks of a request that has failed, unless their record may have been installed.
    func abandon(after error: any Error) { bucket.abandon(extents, of: ids.loose, after: error) }

    /// Deletes the chunks, which no record has got.
    func free() { bucket.free(extents, of: ids.loose) }

    /// Stores the bytes, and returns a record of them, which the caller has to install or abandon.
    mutating func write(_ source: any ObjectSource, as kind: NameRecord.Kind) async throws
        -> NameRecord
    {
        guard source.length > chunkSize else {
            return try await write(LastChunk(whole: source, in: bucket.environment), as: kind)
        }
        return try await withThrowingTaskGroup(of: Outcome.self) { flights in
            do {
                let (last, size) = try await stream(source, through: &flights)
                return record(ofSize: size, endingWith: last, as: kind)
            } catch {
                // The caller deletes the chunks, so it has to know all that may exist.
                while let outcome = try await flights.next() { note(outcome) }
                throw error
            }
        }
    }

    /// Stores content that is one chunk at most.
    mutating func write(_ whole: LastChunk, as kind: NameRecord.Kind) async throws -> NameRecord {
        let size = UInt64(whole.bytes.readableBytes)
        var attempt = try await begin(whole.bytes, of: size)
        while let sent = attempt {
            note(await sent.send(in: bucket))
            attempt = try await nextRepetition()
        }
        return record(ofSize: size, endingWith: whole, as: kind)
    }

    private func record(ofSize size: UInt64, endingWith last: LastChunk, as kind: NameRecord.Kind)
        -> NameRecord
    {
        var record = bucket.newRecord(kind)
        record.etag = ETag(md5: last.md5)
        record.metadata.checksum = last.checksum
        record.extents = extents
        precondition(record.storedSize == size, "the acknowledged chunks hold the whole object")
        return record
    }

    // MARK: Chunks in flight

    /// Reads on while earlier chunks wait for their syncs, as far as the gateway lends memory for those.
    private mutating func stream(_ source: any ObjectSource, through flights: inout Flights)
        async throws -> (last: LastChunk, size: UInt64)
    {
        let digest = RunningDigest(.md5)
        var left = source.length
        while true {
            let chunk = try await source.read(Int(min(left, chunkSize)))
            guard left > chunkSize, chunk.readableBytes == chunkSize else {
                let last = try await LastChunk(
                    chunk, of: source, after: digest, in: bucket.environment)
                launch(try await begin(chunk, of: UInt64(chunk.readableBytes)), in: &flights)
                while try await settleOne(of: &flights) {}
                return (last, source.length - left + UInt64(chunk.readableBytes))
            }
            let isLent = try await send(chunk, of: left, through: &flights)
            await bucket.environment.compute(over: chunk.readableBytes) {
                digest.update(chunk.readableBytesSpan)
            }
            // Without a loan, the chunk occupies the memory that the next one needs.
            while !isLent, try await settleOne(of: &flights) {}
            left -= chunkSize
        }
    }

    /// Starts the write of a full chunk, and returns whether a loan covers it.
    private mutating func send(_ chunk: ByteBuffer, of left: UInt64, through flights: inout Flights)
        async throws -> Bool
    {
        var loan: MemoryLoan?
        repeat {
            loan = failures.isEmpty ? bucket.spare?.lend(chunkSize, to: .upload) : nil
        } while try await loan == nil ? settleOne(of: &flights) : false
        launch(try await begin(chunk, of: left, loan: loan), in: &flights)
        return loan != nil
    }

    private func launch(_ attempt: Attempt?, in flights: inout Flights) {
        guard let attempt else { return }
        flights.addTask { [bucket] in await attempt.send(in: bucket) }
    }

    /// Waits for the end of one attempt, or returns `false` if all chunks are stored.
    private mutating func settleOne(of flights: inout Flights) async throws -> Bool {
        if flights.isEmpty { launch(try await nextRepetition(), in: &flights) }
        guard let outcome = try await flights.next() else { return false }
        note(outcome)
        return true
    }

    // MARK: Attempts

    /// Returns the first attempt for the next chunk, or `nil` if that is empty.
    private mutating func begin(_ bytes: ByteBuffer, of left: UInt64, loan: MemoryLoan? = nil)
        async throws -> Attempt?
    {
        guard bytes.readableBytes > 0 else { return nil }
        let attempt = try await withNewID(
            Attempt(index: chunks.count, bytes: bytes, left: left, loan: loan))
        chunks.append((attempt.id, 0))
        return attempt
    }

    private mutating func withNewID(_ attempt: Attempt) async throws -> Attempt {
        try bucket.requireTime()
        var attempt = attempt
        attempt.id = try await ids.take(for: attempt.left)
        attempt.run = ids.run
        return attempt
    }

    /// Returns a new attempt for the first chunk that has failed, if any has.
    private mutating func nextRepetition() async throws -> Attempt? {
        guard !failures.isEmpty else { return nil }
        failures.sort { $0.attempt.index < $1.attempt.index }
        let (attempt, error) = failures.removeFirst()
        guard error.kind != .standby else { throw error }
        // The chunks that were in flight together share one pause and one new run of ids.
        if attempt.run == ids.run {
            ids.endRun()
            var paced = retries ?? Retries(bucket.environment, within: Self.patience)
            try await paced.pause(after: error)
            retries = paced
        }
        return try await withNewID(attempt)
    }

    private mutating func note(_ outcome: Outcome) {
        switch outcome {
        case .stored(let index, let id, let size):
            assert(chunks[index].size == 0, "a chunk has one attempt at a time")
            chunks[index] = (id, size)
            retries = nil
        case .failed(let attempt, let error):
            failures.append((attempt, error))
            guard error.kind != .standby else { return }
            // The failed write may have reached a disk, or may still do so. Its id is therefore
            // deleted and never used again. An extent of one byte stands for the one chunk.
            var failed = Extent(first: attempt.id, chunkBits: 0)
            failed.size = 1
            bucket.free([failed], of: nil, mayNotExist: true)
        }
    }
}

extension BucketHandle {
    /// Deletes the chunks of a request that has failed, unless their record may have been installed.
    ///
    /// In that case only a sweep can tell later whether a name refers to them (invariant 5).
    func abandon(_ extents: [Extent], of loose: LooseChunks?, after error: any Error) {
        guard BucketError.mayHaveChangedName(error) else { return free(extents, of: loose) }
        cache.notes.leave(extents, in: self)
    }

    /// Deletes, in the background, chunks to which no record refers or can come to refer.
    ///
    /// A failure only wastes space until the next sweep, so a volume that does not answer is skipped.
    /// That sweep is told how many chunks to expect, except for those that `mayNotExist`.
    /// The notes of `loose` last until the deletes have ended.
    func free(_ unused: [Extent], of loose: LooseChunks?, mayNotExist: Bool = false) {
        guard !unused.isEmpty else { return }
        let undeleted = mayNotExist ? nil : cache.undeleted
        let total = unused.chunkCount
        undeleted?.begin(total, in: self)
        let hasBegun = cache.cleanUp(in: environment) {
            defer { withExtendedLifetime(loose) {} }
            var unreachable = Set<VolumeID>()
            for extent in unused {
                let id = extent.first
                if !unreachable.contains(id.volume) {
                    let reply = try? await self.call(
                        .deleteFiles(Array(extent.keys), cookie: id.cookie), data: id.volume)
                    if reply == nil { unreachable.insert(id.volume) }
                }
                undeleted?.end(
                    extent.keys.count, in: self, hasFailed: unreachable.contains(id.volume))
            }
        }
        if !hasBegun { undeleted?.end(total, in: self, hasFailed: true) }
    }
}
