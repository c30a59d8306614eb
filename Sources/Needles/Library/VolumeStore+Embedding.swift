import Glibc
public import Log
public import Model
import Locks
import Platform

extension VolumeStore {
    /// Opens the volumes in a directory, which is created if necessary.
    ///
    /// One store at a time can use a directory. Blocks until every index is read or rebuilt.
    public convenience init(
        directory: String, sync: SyncMode = .always, logger: Logger = .silent
    ) throws(NeedleError) {
        let place = StoreConfiguration.Directory(
            path: directory, maxVolumes: StoreConfiguration.Directory.asNeeded)
        var configuration = StoreConfiguration(directories: [place])
        configuration.sync = sync
        configuration.openWaitSeconds = 1e9
        try self.init(configuration, logger: logger)
    }

    /// Opens a store like ``init(directory:sync:logger:)``, without blocking the caller's thread.
    public static func open(
        directory: String, sync: SyncMode = .always, logger: Logger = .silent
    ) async throws(NeedleError) -> VolumeStore {
        try await WorkerPool.performAlone("open") { () throws(NeedleError) in
            try VolumeStore(directory: directory, sync: sync, logger: logger)
        }
    }

    /// Opens a store like ``init(_:logger:)``, without blocking the caller's thread.
    public static func open(
        _ configuration: StoreConfiguration, logger: Logger = .silent
    ) async throws(NeedleError) -> VolumeStore {
        try await WorkerPool.performAlone("open") { () throws(NeedleError) in
            try VolumeStore(configuration, logger: logger)
        }
    }

    /// Opens a store, runs `body`, and shuts the store down, also if `body` throws.
    public static func withStore<Value>(
        directory: String, sync: SyncMode = .always, logger: Logger = .silent,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (VolumeStore) async throws -> Value
    ) async throws -> Value {
        let store = try await open(directory: directory, sync: sync, logger: logger)
        do {
            let value = try await body(store)
            await store.shutdown()
            return value
        } catch {
            await store.shutdown()
            throw error
        }
    }

    /// Returns a volume like ``openOrCreate(_:collection:)``, without blocking the caller's thread.
    public func openVolume(
        _ id: VolumeID, collection: String = ""
    ) async throws(NeedleError) -> Volume {
        try await WorkerPool.performAlone("open") { () throws(NeedleError) in
            try self.openOrCreate(id, collection: collection)
        }
    }

    /// Closes the store like ``close()``, without blocking the caller's thread.
    ///
    /// If another task is closing the store, this call waits until the directory is free.
    public func shutdown() async {
        // An async overload of `close` would break the released calls in async functions.
        try? await WorkerPool.performAlone("close") { () throws(NeedleError) in
            self.close()
            while !self.table.hasEnded.load(ordering: .relaxed) { usleep(1000) }
        }
    }

    /// Returns the volume with this id, creating it in `collection` if necessary.
    ///
    /// Blocks on the disk. If another thread is opening or creating the volume, this call waits for
    /// that thread. It throws for a volume whose data file is missing, and for one of another collection,
    /// since the collections of a store share their volume ids.
    public func openOrCreate(
        _ id: VolumeID, collection: String = ""
    ) throws(NeedleError) -> Volume {
        while true {
            guard !table.state.withLock({ $0.isClosed }) else { throw .closed(id) }
            switch lookup(id) {
            case .open(let volume):
                guard volume.collection.isExactly(collection) else {
                    throw .invalid(
                        "volume \(id) belongs to the collection \(volume.collection.debugDescription), not "
                            + "\(collection.debugDescription): name that collection, or choose another id"
                    )
                }
                return volume
            case .opening: usleep(1000)
            case .failed(let reason), .outOfReach(let reason):
                throw .invalid("volume \(id) is unavailable: \(reason)")
            case .absent:
                do throws(NeedleError) {
                    try requireNoRemains(of: VolumeName(collection: collection, id: id))
                    return try create(
                        id, collection: collection, replication: .single, ttl: .none, diskType: "")
                } catch {
                    // Retry if another thread created the volume first.
                    if case .absent = lookup(id) { throw error }
                }
            }
        }
    }

    /// Throws if the volume has lost only its data file, since an empty one would hide the loss.
    private func requireNoRemains(of name: VolumeName) throws(NeedleError) {
        for number in configuration.directories.indices {
            let paths = configuration.paths(number, name)
            guard paths.hasLostDataFile(configuration.disk) else { continue }
            throw .invalid(
                "\(paths.data) is missing, although the volume's other files exist: restore it and "
                    + "open the store again, or remove \(paths.info) to start the volume empty")
        }
    }
}
