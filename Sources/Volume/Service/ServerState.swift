package import Needles
import Platform
import Locks
package import WireMessages

/// The persistent maintenance flag of a volume server.
///
/// As in SeaweedFS, it is stored in `state.pb`, next to the indexes of the first directory.
package final class ServerState: Sendable {
    package typealias Value = VolumeServerPb_VolumeServerState

    /// The maximum size of the file, in bytes.
    private static let fileBytes = 4096

    private let directory: String
    /// Why the directory must not be written, if its disk is not mounted.
    private let absence: String?
    private let disk: any Disk
    private let current: Mutex<Value>
    /// Serializes updates; held while the file is written.
    private let changing = Mutex(())

    /// Loads the state, or uses the default if the file does not exist.
    init(_ configuration: StoreConfiguration) throws(NeedleError) {
        let first = configuration.directories.first
        let refuge = configuration.obstacle == nil ? nil : configuration.masterDirectory
        directory = refuge ?? first?.indexPath ?? first?.path ?? "."
        absence = first?.indexPath == nil ? first?.absence : nil
        disk = configuration.disk
        let path = ServerState.path(in: directory)
        var value = Value()
        if absence == nil, disk.exists(path) {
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

    package var value: Value { current.withLock { $0 } }

    /// Updates the state if `wanted` carries the current version, and blocks until it is durable.
    package func change(to wanted: Value) throws(NeedleError) {
        let result = changing.withLock { _ in
            Result { () throws(NeedleError) in
                var next = value
                guard wanted.version == next.version else {
                    throw .invalid(
                        "version mismatch for VolumeServerState (got \(next.version), want "
                            + "\(wanted.version))")
                }
                if let absence {
                    throw .io("cannot save the server state in \(directory): \(absence)")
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
