import Bytes
public import Model
import Platform

/// The async key-value API, for values that fit in memory.
extension Volume {
    /// Stores bytes under a key, replacing any existing value.
    ///
    /// With ``SyncMode/always``, the bytes are durable on return. Concurrent writes share a sync,
    /// and wait while the volume's queue is full.
    @discardableResult
    public func put(
        _ bytes: [UInt8], at key: NeedleKey, cookie: UInt32 = 0
    ) async throws(NeedleError) -> WriteReceipt {
        try await put(bytes, at: key, cookie: cookie, metadata: Metadata())
    }

    /// Stores bytes and their metadata under a key; see ``put(_:at:cookie:)``.
    ///
    /// Throws ``NeedleError/invalid(_:)`` for metadata that cannot be stored in full.
    @discardableResult
    public func put(
        _ bytes: [UInt8], at key: NeedleKey, cookie: UInt32 = 0, metadata: Metadata
    ) async throws(NeedleError) -> WriteReceipt {
        guard key != 0 || cookie != 0 else {
            throw .invalid("key 0 cannot be stored without a cookie: use a nonzero key")
        }
        if metadata != Metadata() {
            guard !bytes.isEmpty else { throw .invalid("an empty value cannot have metadata") }
            guard info.version > 1 else {
                throw .invalid("volume \(id) has format version 1, which stores no metadata")
            }
        }
        let size = bytes.count + OperationQueue.overheadBytes
        await admission.enter(size)
        defer { admission.leave(size) }
        let content = try metadata.content(ByteBuffer(bytes: bytes))
        return try await commit { write(key, cookie: cookie, content, completion: $0) }
    }

    /// Returns the value of a key after verifying its checksum, or `nil` if there is none.
    public func value(
        at key: NeedleKey, cookie: UInt32 = 0
    ) async throws(NeedleError) -> [UInt8]? {
        try await value(at: key, cookie: cookie, decompressing: false)
    }

    /// The bytes under a key; with `decompressing`, a value that is stored as gzip is unpacked.
    public func value(
        at key: NeedleKey, cookie: UInt32 = 0, decompressing: Bool
    ) async throws(NeedleError) -> [UInt8]? {
        try await reading(key, cookie: cookie, isSlow: { decompressing && $0.isCompressed }) {
            needle throws(NeedleError) in try needle.value(decompressing: decompressing)
        }
    }

    /// Returns the value of a key with its metadata, or `nil` if there is no value.
    ///
    /// With `decompressing`, a value that is stored as gzip is unpacked.
    public func entry(
        at key: NeedleKey, cookie: UInt32 = 0, decompressing: Bool = false
    ) async throws(NeedleError) -> Entry? {
        try await reading(key, cookie: cookie, isSlow: { decompressing && $0.isCompressed }) {
            needle throws(NeedleError) in try Entry(needle, decompressing: decompressing)
        }
    }

    /// The metadata of the value under a key; `nil` when there is no value.
    ///
    /// The value is verified, but a large one is not held in memory.
    public func metadata(
        at key: NeedleKey, cookie: UInt32 = 0
    ) async throws(NeedleError) -> Metadata? {
        try await reading(key, cookie: cookie, isSlow: { _ in false }) { Metadata($0) }
    }

    /// Deletes the value of a key, and returns whether there was one.
    ///
    /// A delete is as durable as a write. ``vacuum()`` reclaims the space.
    @discardableResult
    public func removeValue(
        at key: NeedleKey, cookie: UInt32 = 0
    ) async throws(NeedleError) -> Bool {
        await admission.enter(OperationQueue.overheadBytes)
        defer { admission.leave(OperationQueue.overheadBytes) }
        do throws(NeedleError) {
            let _: UInt32 = try await commit { delete(key, cookie: cookie, completion: $0) }
            return true
        } catch {
            guard case .notFound = error else { throw error }
            return false
        }
    }

    /// Frees the space of deleted, replaced and expired values: ``compact()`` and ``commitCompaction()``
    /// in one call.
    ///
    /// Reads and writes go on meanwhile. Needs free space for a copy of the live values.
    public func vacuum() async throws(NeedleError) {
        // Use a dedicated thread: this can take minutes, and reads need the shared pool.
        let thread = WorkerPool(name: "vacuum", count: 1)
        defer { withExtendedLifetime(thread) {} }
        try await offloaded(to: thread) { () throws(NeedleError) in
            try self.compact()
            try self.commitCompaction()
        }
    }

    /// Submits a change, and retries while the volume is overloaded.
    private func commit<Value: Sendable>(
        _ submit: (@escaping @Sendable (Result<Value, NeedleError>) -> Void) -> Void
    ) async throws(NeedleError) -> Value {
        while true {
            let result: Result<Value, NeedleError> = await withCheckedContinuation { waiter in
                submit { waiter.resume(returning: $0) }
            }
            guard case .failure(.overloaded) = result else { return try result.get() }
            // Either writers that bypass `admission` have filled the queue, or too many needles are
            // unindexed. Wait for the queue to drain, then checkpoint if still overloaded.
            await withCheckedContinuation { (waiter: CheckedContinuation<Void, Never>) in
                enqueue(.exclusive { waiter.resume() })
            }
            if case .overloaded? = refusal() {
                try await offloaded { () throws(NeedleError) in try self.checkpoint() }
            }
        }
    }

    /// Reads a needle and returns the result of `convert`, or `nil` if there is no needle.
    ///
    /// This runs on the caller's thread if the needle is small and cached, and `isSlow` returns
    /// false for it. Otherwise it runs on a worker thread.
    private func reading<Value: Sendable>(
        _ key: NeedleKey, cookie: UInt32, isSlow: (StoredNeedle) -> Bool,
        _ convert: @escaping @Sendable (StoredNeedle) throws(NeedleError) -> Value
    ) async throws(NeedleError) -> Value? {
        if case .found(let needle) = try readCached(key, cookie: cookie),
            case .bytes = needle.body, !isSlow(needle)
        {
            return try convert(needle)
        }
        return try await offloaded { () throws(NeedleError) -> Value? in
            guard let needle = try self.read(key, cookie: cookie) else { return nil }
            return try convert(needle)
        }
    }

    /// Runs blocking work on `pool`, by default the volume's maintenance threads.
    func offloaded<Value: Sendable>(
        to pool: WorkerPool? = nil, _ work: @escaping @Sendable () throws(NeedleError) -> Value
    ) async throws(NeedleError) -> Value {
        let result: Result<Value, NeedleError> = await withCheckedContinuation { waiter in
            (pool ?? environment.maintainers).submit {
                waiter.resume(returning: Result(catching: work))
            }
        }
        return try result.get()
    }
}
