import Bytes
import Locks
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
        try await put(bytes, at: key, cookie: cookie, metadata: metadata, if: .always)
    }

    /// Stores any collection of bytes, such as `Data` or a slice, if the key meets a condition.
    ///
    /// Throws ``NeedleError/conditionFailed(_:_:)`` if it does not.
    @discardableResult @_disfavoredOverload
    public func put(
        _ bytes: some Collection<UInt8>, at key: NeedleKey, cookie: UInt32 = 0,
        metadata: Metadata = Metadata(), if condition: Condition = .always
    ) async throws(NeedleError) -> WriteReceipt {
        let length = bytes.count
        return try await store(length, inMemory: length, key, cookie, metadata, condition) {
            .bytes(ByteBuffer(bytes: bytes))
        }
    }

    /// Stores the bytes of a span, if the key meets a condition.
    @discardableResult
    public func put(
        _ bytes: RawSpan, at key: NeedleKey, cookie: UInt32 = 0, metadata: Metadata = Metadata(),
        if condition: Condition = .always
    ) async throws(NeedleError) -> WriteReceipt {
        let length = bytes.byteCount
        return try await store(length, inMemory: length, key, cookie, metadata, condition) {
            .bytes(ByteBuffer(copying: bytes))
        }
    }

    /// Checks a put, waits for room in the queue, and only then asks for the body.
    func store(
        _ length: Int, inMemory: Int, _ key: NeedleKey, _ cookie: UInt32, _ metadata: Metadata,
        _ condition: Condition, body: () -> NeedleContent.Body
    ) async throws(NeedleError) -> WriteReceipt {
        try metadata.checkValue(length: length, key: key, cookie: cookie)
        if !metadata.isEmpty { try requireMetadataSupport() }
        let size = inMemory + OperationQueue.overheadBytes
        await admission.enter(size)
        defer { admission.leave(size) }
        let content = try metadata.content(body())
        return try await submit {
            write(key, cookie: cookie, content, condition: condition.test, completion: $0)
        }
    }

    func requireMetadataSupport() throws(NeedleError) {
        guard info.version > 1 else {
            throw .invalid("volume \(id) has format version 1, which stores no metadata")
        }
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
        try await ValueLoader(volume: self, decompressing: decompressing).bytes(key, cookie: cookie)
    }

    /// Returns a value like ``value(at:cookie:decompressing:)``, but waits for the disk on the
    /// caller's thread.
    ///
    /// This saves two changes of thread if the value is not cached. It is meant for a program's own
    /// threads, and not for tasks, whose few threads it would hold up.
    public func blockingValue(
        at key: NeedleKey, cookie: UInt32 = 0, decompressing: Bool = false
    ) throws(NeedleError) -> [UInt8]? {
        do {
            return try ValueLoader(volume: self, decompressing: decompressing)
                .blockingBytes(key, cookie: cookie)
        } catch {
            throw error.forEmbedder
        }
    }

    /// Returns the value of a key with its metadata, or `nil` if there is no value.
    ///
    /// With `decompressing`, a value that is stored as gzip is unpacked.
    public func entry(
        at key: NeedleKey, cookie: UInt32 = 0, decompressing: Bool = false
    ) async throws(NeedleError) -> Entry? {
        try await ValueLoader(volume: self, decompressing: decompressing)
            .load(key, cookie: cookie).map { Entry($0, decompressed: decompressing) }
    }

    /// The metadata of the value under a key; `nil` when there is no value.
    ///
    /// The value is verified, but a large one is not held in memory.
    public func metadata(
        at key: NeedleKey, cookie: UInt32 = 0
    ) async throws(NeedleError) -> Metadata? {
        try await findNeedle(key, cookie: cookie, extent: .whole).map { Metadata($0) }
    }

    /// Returns whether a key has a value, without reading the data of a large one.
    public func contains(_ key: NeedleKey, cookie: UInt32 = 0) async throws(NeedleError) -> Bool {
        try await size(at: key, cookie: cookie) != nil
    }

    /// Returns the number of stored bytes, or `nil` if there is no value.
    ///
    /// The data of a value above 64 KiB is neither read nor verified.
    public func size(at key: NeedleKey, cookie: UInt32 = 0) async throws(NeedleError) -> Int? {
        try await findNeedle(key, cookie: cookie, extent: .metadata).map { Int($0.length) }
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
            let _: UInt32 = try await submit { delete(key, cookie: cookie, completion: $0) }
            return true
        } catch {
            guard case .notFound = error else { throw error }
            return false
        }
    }

    /// Frees the space of deleted, replaced and expired values: ``compact()`` and ``commitCompaction()``
    /// in one call.
    ///
    /// Reads and writes go on meanwhile. Needs free space for a copy of the live values. Throws if
    /// another vacuum of the volume is running, or if the store is closed meanwhile.
    public func vacuum() async throws(NeedleError) {
        try await WorkerPool.performAlone("vacuum") { () throws(NeedleError) in
            try self.compact()
            try self.commitCompaction()
        }
    }

    /// Makes every change that has returned durable, whatever the store's ``SyncMode``.
    ///
    /// Throws if this or an earlier sync has failed, because changes may then be lost.
    public func sync() async throws(NeedleError) {
        try await offloaded { () throws(NeedleError) in
            if self.committer.isClosed { throw .closed(self.id) }
            try self.makeDurable()
            if let fault = self.state.withLock({ $0.restrictions[.fault] }) {
                throw .readOnly(self.id, reason: fault.reason)
            }
        }
    }

    /// Submits a change, and retries while the volume is overloaded.
    func submit<Value: Sendable>(
        _ start: (@escaping @Sendable (Result<Value, NeedleError>) -> Void) -> Void
    ) async throws(NeedleError) -> Value {
        while true {
            let result: Result<Value, NeedleError> = await withCheckedContinuation { waiter in
                start { waiter.resume(returning: $0) }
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

    /// Reads a needle, on the caller's thread if it is small and cached.
    func findNeedle(
        _ key: NeedleKey, cookie: UInt32, extent: ReadExtent
    ) async throws(NeedleError) -> StoredNeedle? {
        switch try? readCached(key, cookie: cookie, includeDeleted: false, extent: extent) {
        case .notFound?: return nil
        case .found(let needle)?: if case .bytes = needle.body { return needle }
        case .wouldBlock?, nil: break
        }
        return try await offloaded { () throws(NeedleError) in
            try self.read(key, cookie: cookie, streamsBase: false, extent: extent)
        }
    }

    /// Runs blocking work on the directory's ``ReaderThreads``.
    func offloaded<Value: Sendable>(
        _ work: @escaping @Sendable () throws(NeedleError) -> Value
    ) async throws(NeedleError) -> Value {
        try await (environment.readers?.pool ?? environment.maintainers).perform(work)
    }
}
