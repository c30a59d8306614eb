import Bytes
import Locks
public import Log
import Model
import Platform

/// A directory of values under ordered keys, with atomic batches and a checksum on everything.
///
/// A store can be shared between tasks. By default, a change is durable when its call returns, and
/// the space of removed values is reclaimed in the background.
public final class BlobStore: Sendable {
    /// The optional fields that are stored with a value.
    public typealias Metadata = Volume.Metadata

    /// The settings of a store.
    public struct Options: Sendable {
        /// When changes become durable; batches are atomic, and survive in their order, in every mode.
        public var sync = SyncMode.always
        /// Whether the store compacts itself; otherwise only ``BlobStore/compact()`` frees space.
        public var reclaimsSpace = true
        /// The free space below which puts are refused.
        public var freeSpaceFloor = FreeSpaceFloor.percent(1)
        /// The rate limit of a compaction; 0 means no limit.
        public var compactionBytesPerSecond = 0
        /// See ``StoreConfiguration/mapsDataFiles``.
        public var mapsDataFile = false
        /// Receives messages about damage, and about background work that has failed.
        public var logger = Logger.silent

        /// Creates the default settings.
        public init() {}
    }

    let blobs: BlobVolume
    private let store: VolumeStore
    private let reclaimer: Reclaimer
    private let isClosed = Mutex(false)

    private var volume: Volume { blobs.volume }

    // MARK: Opening and closing

    /// Opens the store in a directory, which is created if necessary.
    ///
    /// One store at a time can use a directory.
    public static func open(directory: String, options: Options = Options()) async throws(BlobError)
        -> BlobStore
    {
        try await Self.alone("open") { () throws(NeedleError) in try BlobStore(directory, options) }
    }

    init(_ directory: String, _ options: Options) throws(NeedleError) {
        var place = StoreConfiguration.Directory(path: directory, maxVolumes: 1)
        place.holdsBlobs = true
        var configuration = StoreConfiguration(directories: [place])
        configuration.sync = options.sync
        configuration.freeSpaceFloor = options.freeSpaceFloor
        configuration.compactionBytesPerSecond = options.compactionBytesPerSecond
        configuration.mapsDataFiles = options.mapsDataFile
        let store = try VolumeStore(configuration, logger: options.logger)
        do throws(NeedleError) {
            let volume = try BlobVolume.openVolume(
                store.configuration.paths(0, VolumePaths.blobName), store.environment(0))
            store.table.state.withLock { $0.slots[volume.id] = .open(volume) }
            blobs = try BlobVolume(volume)
        } catch {
            store.close()
            throw error
        }
        self.store = store
        reclaimer = Reclaimer(
            blobs, compacts: options.reclaimsSpace && store.space.readOnly.isEmpty)
    }

    /// Returns whether a directory has a store.
    package static func exists(in directory: String) -> Bool {
        PosixDisk().exists("\(directory)/\(VolumePaths.blobStem).dat")
    }

    /// Completes the waiting changes, and frees the directory; later calls throw ``BlobError/closed``.
    ///
    /// Dropping the last reference does the same, but blocks its thread meanwhile.
    public func close() async {
        try? await Self.alone("close") { () throws(NeedleError) in self.closeNow() }
    }

    func closeNow() {
        isClosed.withLock { isClosed in
            guard !exchange(&isClosed, with: true) else { return }
            blobs.close()
            reclaimer.stop()
            store.close()
        }
    }

    deinit { closeNow() }

    // MARK: Changing

    /// Stores a value under a key, replacing any other; concurrent changes share a sync.
    public func put(
        _ value: some Collection<UInt8>, forKey key: some BlobKey, metadata: Metadata = Metadata(),
        if condition: Condition? = nil
    ) async throws(BlobError) {
        try BlobRecord.check(length: value.count)
        try await put(inMemory: value.count, key.keyBytes, metadata, condition) {
            .bytes(ByteBuffer(bytes: value))
        }
    }

    /// Stores the concatenation of `pieces` under a key, holding about 1 MiB in memory.
    ///
    /// A larger value goes through a temporary file, and so needs twice its size on the disk. The
    /// key keeps its old value if `pieces` throws, or if the task is cancelled before they end.
    public func put<Pieces: AsyncSequence>(
        contentsOf pieces: Pieces, forKey key: some BlobKey, metadata: Metadata = Metadata(),
        if condition: Condition? = nil
    ) async throws where Pieces.Element: Collection<UInt8> {
        let key = key.keyBytes
        try BlobRecord.check(key)
        do {
            let (body, inMemory) = try await volume.collect(pieces) {
                try BlobRecord.check(length: $0)
            }
            try await put(inMemory: inMemory, key, metadata, condition) { body }
        } catch let error as NeedleError {
            throw BlobError(error, key: key)
        }
    }

    private func put(
        inMemory bytes: Int, _ key: [UInt8], _ metadata: Metadata, _ condition: Condition?,
        body: () -> NeedleContent.Body
    ) async throws(BlobError) {
        try await commit(bytes + OperationQueue.overheadBytes) {
            var batch = Batch()
            if let condition { batch.require(key, condition) }
            batch.put(body(), forKey: key, metadata)
            return batch
        }
    }

    /// Removes the value of a key, and returns whether there was one.
    @discardableResult
    public func remove(_ key: some BlobKey, if condition: Condition? = nil) async throws(BlobError)
        -> Bool
    {
        var batch = Batch()
        if let condition { batch.require(key, condition) }
        batch.remove(key)
        return try await commit(batch.queuedBytes) { batch } > 0
    }

    /// Applies the batch that `fill` makes; see ``write(_:)``.
    public func write(building fill: (inout Batch) throws -> Void) async throws {
        var batch = Batch()
        try fill(&batch)
        try await write(batch)
    }

    /// Applies all changes of a batch, if all its conditions hold, or else none.
    ///
    /// No read sees a part of the batch, and no crash leaves one.
    public func write(_ batch: Batch) async throws(BlobError) {
        try await commit(batch.queuedBytes) { batch }
    }

    /// Waits for room in the queue, and only then asks for the batch; returns how many values it has removed.
    @discardableResult
    private func commit(_ bytes: Int, _ make: () -> Batch) async throws(BlobError) -> Int {
        await volume.admission.enter(bytes)
        defer { volume.admission.leave(bytes) }
        let batch = make()
        if let refusal = batch.refusal { throw refusal }
        let result: Result<Int, BlobError> = await withCheckedContinuation { waiter in
            blobs.writer.submit(batch) { waiter.resume(returning: $0) }
        }
        return try result.get()
    }

    /// Makes every change that has returned durable, whatever the ``Options/sync`` mode.
    public func sync() async throws(BlobError) {
        do { try await volume.sync() } catch { throw BlobError(error) }
    }

    // MARK: Reading

    /// Returns the verified value of a key, or `nil` if there is none.
    public func value(forKey key: some BlobKey) async throws(BlobError) -> [UInt8]? {
        let key = key.keyBytes
        let volume = volume
        return try await read(key) { row in
            let found = BareReader(volume: volume, decompressing: false)
                .read(row.id, cookie: BlobRecord.cookie(of: key), mayBlock: false)
            guard case .found(let bytes) = found else { return nil }
            return row.size == 0 ? [] : bytes
        } blocking: { row throws(NeedleError) in
            try row.value(of: key, in: volume)
        }
    }

    /// Returns a value like ``value(forKey:)``, but waits for the disk on the caller's thread.
    ///
    /// This is faster for a value that is not cached. It is meant for a program's own threads, and not for tasks.
    public func blockingValue(forKey key: some BlobKey) throws(BlobError) -> [UInt8]? {
        let key = key.keyBytes
        try BlobRecord.check(key)
        do {
            return try blobs.read(key) { row throws(NeedleError) in
                try row.value(of: key, in: volume)
            }
        } catch {
            throw BlobError(error, key: key)
        }
    }

    /// Returns the bytes in a range of a value; see ``Reader/bytes(in:)``.
    public func value(forKey key: some BlobKey, range: Range<Int>) async throws(BlobError)
        -> [UInt8]?
    {
        try await reader(forKey: key)?.bytes(in: range)
    }

    /// Returns the value of a key with its metadata.
    public func entry(forKey key: some BlobKey) async throws(BlobError) -> Entry? {
        guard let reader = try await reader(forKey: key) else { return nil }
        return Entry(
            item: Item(keyBytes: reader.key, size: reader.size),
            value: try await reader.bytes(in: 0..<reader.size), metadata: reader.metadata)
    }

    /// Opens a value for reading its metadata, pieces or ranges, or returns `nil` if there is none.
    public func reader(forKey key: some BlobKey) async throws(BlobError) -> Reader? {
        let key = key.keyBytes
        let volume = volume
        let cookie = BlobRecord.cookie(of: key)
        let needle = try await read(key) { row -> StoredNeedle? in
            guard
                case .found(let needle)? = try? volume.readCached(
                    row.id, cookie: cookie, extent: .parts),
                case .bytes = needle.body
            else { return nil }
            return needle
        } blocking: { row throws(NeedleError) in
            try volume.read(row.id, cookie: cookie, extent: .parts)
        }
        return needle.map {
            Reader(
                store: self, key: key,
                value: .init(volume: volume, needle: BlobRecord.value(in: $0)))
        }
    }

    /// Returns the size of a key's value without reading it, or `nil` if there is none.
    public func item(forKey key: some BlobKey) async throws(BlobError) -> Item? {
        let key = key.keyBytes
        return try await read(key, cached: \.size) { $0.size }.map { Item(keyBytes: key, size: $0) }
    }

    /// Reads on the caller's thread if `cached` succeeds, and otherwise on one that may wait.
    private func read<Value: Sendable>(
        _ key: [UInt8], cached: (BlobRow) -> Value?,
        blocking: @escaping @Sendable (BlobRow) throws(NeedleError) -> Value?
    ) async throws(BlobError) -> Value? {
        try BlobRecord.check(key)
        do throws(NeedleError) {
            guard let row = try blobs.liveRow(key, in: blobs.keys.view()) else { return nil }
            if let value = cached(row) { return value }
        } catch {
            // The blocking read repairs the index, or meets the error again.
        }
        do {
            return try await volume.offloaded { [blobs] () throws(NeedleError) in
                try blobs.read(key, blocking)
            }
        } catch {
            throw BlobError(error, key: key)
        }
    }

    // MARK: Scanning

    /// Returns the keys in byte order, without reading any value.
    ///
    /// - Parameters:
    ///   - prefix: What the keys begin with.
    ///   - first: The smallest key, which is included.
    ///   - end: The key before which the range ends.
    ///   - reversed: Whether the largest key comes first.
    public func items(
        prefix: (any BlobKey)? = nil, from first: (any BlobKey)? = nil,
        before end: (any BlobKey)? = nil, reversed: Bool = false
    ) -> Items {
        // The keys with a prefix end where its last byte that can still rise has risen.
        var after = prefix?.keyBytes ?? []
        while after.last == .max { after.removeLast() }
        if let last = after.popLast() { after.append(last + 1) }
        let firsts = [prefix?.keyBytes, first?.keyBytes].compactMap(\.self)
        let ends = [after.isEmpty ? nil : after, end?.keyBytes].compactMap(\.self)
        return Items(
            store: self,
            selection: .init(
                first: firsts.max { $0.precedes($1) }, end: ends.min { $0.precedes($1) },
                isReversed: reversed))
    }

    func items(_ selection: BlobVolume.Selection, limit: Int) async throws(BlobError)
        -> (items: [Item], rest: BlobVolume.Selection?)
    {
        let page: @Sendable (KeyIndex.View) throws(NeedleError) -> ([Item], BlobVolume.Selection?) =
            {
                [blobs] view throws(NeedleError) in
                if view.hasLostKeys { throw .mayBeOutdated(in: blobs.volume.id) }
                var rest: BlobVolume.Selection? = selection
                let items = try blobs.items(&rest, limit: limit, in: view)
                return (items, rest)
            }
        if let found = try? page(blobs.keys.view()) { return found }
        do {
            return try await volume.offloaded { [blobs] () throws(NeedleError) in
                try blobs.keys.repairing(page)
            }
        } catch {
            throw BlobError(error)
        }
    }

    /// Returns the number of live values, which takes a scan of the keys only if some can expire.
    public func count() async throws(BlobError) -> Int {
        let mayExpire = volume.state.withLock { !$0.counts.ages.expiring.isEmpty }
        let view = try? blobs.keys.view()
        if !mayExpire, volume.firstUncountedKey == nil, view?.hasLostKeys == false {
            return volume.info.valueCount
        }
        var count = 0
        for try await _ in items() { count += 1 }
        return count
    }

    // MARK: Upkeep

    /// The bytes of the data file.
    public var fileSize: Int { Int(volume.info.size) }

    /// About the bytes that a compaction would free.
    public var reclaimableSize: Int { Int(volume.info.deletedByteCount) }

    /// Frees the space of removed, replaced and expired values now, while reads and changes go on.
    ///
    /// A compaction needs free space for a copy of the live values.
    public func compact() async throws(BlobError) {
        try await Self.alone("compact") { [blobs] () throws(NeedleError) in try blobs.compact() }
    }

    /// Writes a durable copy of the store as it is now into a new or empty directory.
    ///
    /// The copy has whole batches, and all that have returned. Its first opening builds its indexes.
    public func copy(to directory: String) async throws(BlobError) {
        let isCancelled = Atomic(false)
        let result: Result<Void, BlobError> = await withTaskCancellationHandler {
            do throws(BlobError) {
                return .success(
                    try await Self.alone("copy") { [blobs] () throws(NeedleError) in
                        try VolumeStore.makeDirectories(directory)
                        guard
                            (try? PosixDisk().list(directory))?.allSatisfy({ $0 == "lost+found" })
                                == true
                        else {
                            throw .invalid("\(directory) is not empty: copy into a new directory")
                        }
                        try blobs.copy(to: directory) { isCancelled.load(ordering: .relaxed) }
                    })
            } catch {
                return .failure(error)
            }
        } onCancel: {
            isCancelled.store(true, ordering: .relaxed)
        }
        try result.get()
    }

    /// Gives up the keys that damage has taken, after which absent keys and scans give no error.
    ///
    /// A value that was removed or replaced in a lost part of the data file may then reappear.
    public func acceptLoss() async throws(BlobError) {
        try await Self.alone("accept") { [blobs] () throws(NeedleError) in try blobs.acceptLoss() }
    }

    private static func alone<Value: Sendable>(
        _ name: String, _ work: @escaping @Sendable () throws(NeedleError) -> Value
    ) async throws(BlobError) -> Value {
        do { return try await WorkerPool.performAlone(name, work) } catch { throw BlobError(error) }
    }
}
