internal import ClusterClient
package import Model
package import Needles

/// Where exported files go.
///
/// A `ClientFailure` ends the export; any other error costs only the file that is being added.
package protocol ExportTarget: AnyObject {
    /// Saves a file, or writes nothing if the path cannot be used.
    func add(_ content: ExportContent, at path: ExportPath, modified: UInt64?) throws
        -> ExportAttempt
    /// Completes the output; returns a remark for the user if it is not where it was asked for.
    func finish(_ coverage: ExportCoverage) throws -> String?
}

/// What became of a file under one path.
package enum ExportAttempt {
    case saved
    /// An earlier export has saved the same bytes there.
    case present
    case taken
    /// The file system does not allow such a name.
    case refused
}

/// How much of the chosen volumes an export has read.
package enum ExportCoverage {
    case allVolumes, someVolumes
    /// It has failed without saving a file.
    case nothing
}

/// Where the files are listed in place of being saved.
package protocol ExportList: AnyObject {
    /// False once its reader has gone.
    var isOpen: Bool { get }
    func add(
        _ needle: StoredNeedle, id: FileID, at range: Range<UInt64>, isDeleted: Bool,
        isTombstone: Bool)
    func finish() throws
}

extension ClientFailure {
    /// Output could not be written, with this `errno`.
    init(writing path: String, code: CInt) {
        self.init("cannot write \(ClusterError.local(path, code: code))")
    }
}
