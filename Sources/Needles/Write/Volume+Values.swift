internal import Bytes
public import Log
public import Model
internal import Platform

extension VolumeStore {
    /// Opens the volumes in a directory, which is made when there is none.
    ///
    /// One process at a time can do that. Blocks while indexes are read.
    public convenience init(
        directory: String, sync: SyncMode = .always, logger: Logger = .silent
    ) throws(NeedleError) {
        let place = StoreConfiguration.Directory(
            path: directory, maxVolumes: StoreConfiguration.Directory.asNeeded)
        var configuration = StoreConfiguration(directories: [place])
        configuration.sync = sync
        try self.init(configuration, logger: logger)
    }

    /// A volume, made when there is none of this number.
    ///
    /// Blocks.
    public func openOrCreate(
        _ id: VolumeID, collection: String = ""
    ) throws(NeedleError) -> Volume {
        switch lookup(id) {
        case .open(let volume): volume
        case .absent:
            try create(
                id, collection: collection, replication: .single, ttl: .none, diskType: "")
        case .opening: throw .overloaded(id)
        case .failed(let reason), .outOfReach(let reason):
            throw .invalid("volume \(id) is unavailable: \(reason)")
        }
    }
}

/// For programs that have whole values in memory, and wait with `await`.
extension Volume {
    /// Stores bytes under a key, in place of those that are there.
    ///
    /// With ``SyncMode/always`` they are on disk when it returns. Many at a time share a sync.
    @discardableResult
    public func put(
        _ bytes: [UInt8], at key: NeedleKey, cookie: UInt32 = 0
    ) async throws(NeedleError) -> WriteReceipt {
        let content = NeedleContent(body: .bytes(ByteBuffer(bytes: bytes)))
        let result = await withCheckedContinuation { continuation in
            write(key, cookie: cookie, content) { continuation.resume(returning: $0) }
        }
        return try result.get()
    }

    /// The bytes under a key; `nil` when there are none.
    ///
    /// Their checksum was compared.
    public func value(
        at key: NeedleKey, cookie: UInt32 = 0
    ) async throws(NeedleError) -> [UInt8]? {
        if case .found(let needle) = try readCached(key, cookie: cookie),
            case .bytes(let bytes) = needle.body
        {
            return Array(bytes.readableBytesView)
        }
        let result = await withCheckedContinuation { continuation in
            environment.maintainers.submit {
                continuation.resume(returning: self.bytes(key, cookie: cookie))
            }
        }
        return try result.get()
    }

    private func bytes(
        _ key: NeedleKey, cookie: UInt32
    ) -> Result<[UInt8]?, NeedleError> {
        do throws(NeedleError) {
            guard let needle = try read(key, cookie: cookie) else { return .success(nil) }
            switch needle.body {
            case .bytes(let bytes): return .success(Array(bytes.readableBytesView))
            case .file(let file):
                let bytes = try file.read(at: 0, count: Int(file.length))
                return .success(Array(bytes.readableBytesView))
            }
        } catch {
            return .failure(error)
        }
    }

    /// Deletes what is under a key; `false` when there is nothing.
    ///
    /// As durable as a write. Its space is free after a compaction.
    @discardableResult
    public func removeValue(
        at key: NeedleKey, cookie: UInt32 = 0
    ) async throws(NeedleError) -> Bool {
        let result = await withCheckedContinuation { continuation in
            delete(key, cookie: cookie) { continuation.resume(returning: $0) }
        }
        if case .failure(.notFound) = result { return false }
        _ = try result.get()
        return true
    }
}
