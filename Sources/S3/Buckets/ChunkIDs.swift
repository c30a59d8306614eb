import BucketMessages
import Model

/// Gives out the file ids for the chunks of one object or part, consecutive ones as long as it can.
struct ChunkIDs {
    /// The most ids of one assign, by whose chunks an upload can exceed the size limit of a volume.
    static let runLength: UInt64 = 64
    /// The size up to which files take their ids from one assign for `sharedCount` of them.
    private static let smallFile: UInt64 = 128 << 10
    private static let sharedCount: UInt64 = 1024

    private let bucket: BucketHandle
    private var next = FileID(volume: 0, key: 0, cookie: 0)
    private var spare: UInt64 = 0
    /// The number of the present run of ids, which tells a new failure from a late one of an earlier run.
    private(set) var run = 0
    /// What keeps the notes of the runs; a request for a single chunk has none.
    private(set) var loose: LooseChunks?

    init(_ bucket: BucketHandle, loose: LooseChunks?) {
        self.bucket = bucket
        self.loose = loose
    }

    /// Returns whether content of this size is one chunk, whose id needs no assign of its own.
    static func areShared(for size: UInt64, in bucket: BucketHandle) -> Bool {
        size <= min(smallFile, bucket.cache.settings.chunkSize)
    }

    /// Returns the id for the first chunk of `left` bytes.
    mutating func take(for left: UInt64) async throws -> FileID {
        if spare == 0 { try await beginRun(for: left) }
        defer { next.key += 1 }
        spare -= 1
        return next
    }

    /// Gives up the rest of the run after a failed write, because its volume may be the cause.
    mutating func endRun() {
        bucket.cache.dropIDs(for: bucket.id)
        spare = 0
        run += 1
    }

    private mutating func beginRun(for size: UInt64) async throws {
        let cache = bucket.cache
        let environment = bucket.environment
        let chunkSize = cache.settings.chunkSize
        let isSmall = Self.areShared(for: size, in: bucket)
        let count = min(Self.runLength, (size + chunkSize - 1) / chunkSize)
        if isSmall, let id = try await cache.takeID(for: bucket.id, environment) {
            next = id
            spare = count
            return
        }
        var request = LeaderRequest(.assign, bucket.name, volume: bucket.id)
        request.count = isSmall ? Self.sharedCount : count
        // Most shared ids may stay unused, and must not make the leader take the volume for full.
        request.bytes = isSmall ? 1 : min(size, chunkSize)
        let reply = try await environment.askPatiently(request)
        cache.note(reply, for: .data(reply.volume), now: environment.now)
        next = FileID(volume: reply.volume, key: reply.key, cookie: reply.cookie)
        spare = count
        if count > 1 {
            var ids = Extent(first: next, chunkBits: cache.settings.chunkBits)
            ids.size = UInt32(count * chunkSize)
            let owner = loose ?? LooseChunks()
            loose = owner
            cache.notes.expect([ids], of: owner, in: bucket)
        }
        guard isSmall else { return }
        var second = next
        second.key += 1
        cache.keepIDs(from: second, count: request.count - 1, for: bucket.id, now: environment.now)
    }
}
