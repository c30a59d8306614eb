import ClusterClient
import Flags
import Needles
import Platform

/// The temporary directory, which a server uses only if its data is there already.
///
/// Many systems empty that directory at each boot, so no new store begins there unasked.
enum TemporaryStore {
    static var hasMaster: Bool { StoreFiles.holdsMaster(PosixDisk.temporaryDirectory) }

    /// Throws unless a volume server has its directory there.
    static func requireVolumes() throws(UsageError) {
        let path = PosixDisk.temporaryDirectory
        guard StoreFiles.holdsVolumes(path) || VolumeStore.directoryID(at: path) != nil else {
            throw UsageError("the server needs a directory for its data: pass -dir=<directory>")
        }
    }

    /// Throws unless a master has its state there.
    static func requireMaster() throws(UsageError) {
        guard hasMaster else {
            throw UsageError("the master needs a directory for its state: pass -mdir=<directory>")
        }
    }
}
