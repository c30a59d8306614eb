import Glibc
import Platform
public import RaftLog

/// Why a master cannot start.
public enum MasterError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The state directory cannot be created.
    case directory(path: String, reason: String)
    /// The Raft log cannot be opened, because it is in use, damaged or missing.
    case log(RaftLogError)
    /// The configuration or the stored state forbids starting; the process should exit with `code`.
    case stop(code: Int32, message: String)

    /// The error message for the operator.
    public var description: String {
        switch self {
        case .directory(let path, let reason):
            "cannot create mdir \(path): \(reason); set -mdir to a writable directory"
        case .log(let error): error.description
        case .stop(_, let message): message
        }
    }
}

/// The directory of a master's state.
enum MasterDirectory {
    /// Creates the directory and any missing parents.
    static func make(_ path: String) throws(MasterError) {
        do throws(DiskError) {
            try PosixDisk().makeDirectories(path)
        } catch {
            throw .directory(path: path, reason: unsafe String(cString: strerror(error.code)))
        }
    }
}
