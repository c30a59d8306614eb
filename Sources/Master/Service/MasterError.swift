import Glibc
import Platform
public import RaftLog

/// Why a master cannot start.
public enum MasterError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The directory of the state cannot be made.
    case directory(path: String, reason: String)
    /// The log cannot be opened: in use, damaged, lost.
    case log(RaftLogError)
    /// It may not start as it is told to, or with what the directory holds; the process is to end with
    /// this code.
    case stop(code: Int32, message: String)

    /// What, where, expected, found, and what to do next.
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
    /// Makes it, and those above it, when missing.
    static func make(_ path: String) throws(MasterError) {
        do throws(DiskError) {
            try PosixDisk().makeDirectories(path)
        } catch {
            throw .directory(path: path, reason: unsafe String(cString: strerror(error.code)))
        }
    }
}
