import Glibc
public import Log
public import Model
import Locks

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

    /// Returns the volume with this id, creating it in `collection` if necessary.
    ///
    /// Blocks on the disk. If another thread is opening or creating the volume, this call waits for
    /// that thread.
    public func openOrCreate(
        _ id: VolumeID, collection: String = ""
    ) throws(NeedleError) -> Volume {
        while true {
            guard !table.state.withLock({ $0.isClosed }) else { throw .closed(id) }
            switch lookup(id) {
            case .open(let volume): return volume
            case .opening: usleep(1000)
            case .failed(let reason), .outOfReach(let reason):
                throw .invalid("volume \(id) is unavailable: \(reason)")
            case .absent:
                do throws(NeedleError) {
                    return try create(
                        id, collection: collection, replication: .single, ttl: .none, diskType: "")
                } catch {
                    // Retry if another thread created the volume first.
                    if case .absent = lookup(id) { throw error }
                }
            }
        }
    }
}
