import Glibc
import Model
import Needles
import Platform

/// An error of the backup directory's disk, as opposed to one of the cluster.
enum LocalFault {
    case diskFull, other

    /// Classifies `error`, or returns `nil` if it did not come from the local disk.
    init?(_ error: any Error) {
        switch error {
        case let error as DiskError: self = error.isNoSpace ? .diskFull : .other
        case NeedleError.diskFull: self = .diskFull
        case NeedleError.io: self = .other
        default: return nil
        }
    }

    /// Returns advice for any disk error other than a full disk.
    static func accessAdvice(_ directory: BackupDirectory) -> String {
        "check the disk, and that all of \(directory.path) belongs to user \(geteuid()) (`chown -R`)"
    }
}
