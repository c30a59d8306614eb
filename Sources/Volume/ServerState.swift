import Needles
import Platform
import Synchronization
import WireMessages

/// What an operator told a volume server to be, in the file in which the original keeps it.
///
/// `state.pb` lies where the indexes of the first directory lie.
final class ServerState: Sendable {
    typealias Value = VolumeServerPb_VolumeServerState

    /// Bytes that are read at most.
    private static let fileBytes = 4096

    private let directory: String
    private let disk: any Disk
    private let current: Mutex<Value>
    /// Held while the file is written: changes come one after the other.
    private let changing = Mutex(())

    /// Reads the file; one that is not there says nothing.
    init(_ configuration: StoreConfiguration) throws(NeedleError) {
        let first = configuration.directories.first
        directory = first?.indexPath ?? first?.path ?? "."
        disk = configuration.disk
        let path = ServerState.path(in: directory)
        var value = Value()
        if disk.exists(path) {
            do {
                value = try Value(
                    serializedBytes: try disk.readFile(path, limit: ServerState.fileBytes))
            } catch {
                throw .invalid(
                    "cannot read the maintenance state from \(path): \(error); fix or remove the "
                        + "file, then restart")
            }
        }
        current = Mutex(value)
    }

    private static func path(in directory: String) -> String { "\(directory)/state.pb" }

    /// What the server is.
    var value: Value { current.withLock { $0 } }

    /// Changes it if `wanted` has the version that counts now; durable when it returns.
    ///
    /// Blocks.
    func change(to wanted: Value) throws(NeedleError) {
        let result = changing.withLock { _ in
            Result { () throws(NeedleError) in
                var next = value
                guard wanted.version == next.version else {
                    throw .invalid(
                        "version mismatch for VolumeServerState (got \(next.version), want "
                            + "\(wanted.version))")
                }
                next.version += 1
                next.maintenance = wanted.maintenance
                do throws(DiskError) {
                    try disk.replaceFile(
                        ServerState.path(in: directory), in: directory,
                        with: next.serializedBytes())
                } catch {
                    throw .io("cannot save the server state, it is unchanged: \(error)")
                }
                let changed = next
                current.withLock { $0 = changed }
            }
        }
        try result.get()
    }
}
