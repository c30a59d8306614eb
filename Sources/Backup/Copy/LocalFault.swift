internal import Glibc
internal import Model
internal import Needles
internal import Platform

/// An error of the backup directory's disk, as opposed to one of the cluster.
enum LocalFault {
    case diskFull, other

    /// `nil` for an error of the cluster.
    init?(_ error: any Error) {
        switch error {
        case let error as DiskError: self = error.isNoSpace ? .diskFull : .other
        case NeedleError.diskFull: self = .diskFull
        case NeedleError.io: self = .other
        default: return nil
        }
    }

    /// What to do about an error that is not for lack of space.
    static func accessAdvice(_ directory: BackupDirectory) -> String {
        "check the disk, and that all of \(directory.path) belongs to user \(geteuid()) (`chown -R`)"
    }
}
