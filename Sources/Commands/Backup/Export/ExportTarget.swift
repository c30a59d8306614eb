import ClusterClient
package import Model
package import Needles

/// The destination of exported files.
///
/// A thrown `ClientFailure` ends the export. Any other error fails only the file being added.
package protocol ExportTarget: AnyObject {
    /// Saves a file, or writes nothing if the path cannot be used.
    func add(_ content: ExportContent, at path: ExportPath, modified: UInt64?) throws
        -> ExportAttempt
    /// Completes the output, and returns a notice if it was not written to the requested path.
    func finish(_ coverage: ExportCoverage) throws -> String?
}

/// The result of trying to save a file under one path.
package enum ExportAttempt {
    case saved
    /// An earlier export has already saved the same bytes under this path.
    case present
    case taken
    /// The file system does not allow this file name.
    case refused
}

/// How much of the chosen volumes an export has read.
package enum ExportCoverage {
    case allVolumes, someVolumes
    /// The export failed without saving any file.
    case nothing
}

/// Receives the files of an export that lists them instead of saving them.
package protocol ExportList: AnyObject {
    /// Whether the reader of the output is still connected.
    var isOpen: Bool { get }
    func add(
        _ needle: StoredNeedle, id: FileID, at range: Range<UInt64>, isDeleted: Bool,
        isTombstone: Bool)
    func finish() throws
}

extension ClientFailure {
    /// Creates the failure for a write to `path` that failed with the `errno` value `code`.
    init(writing path: String, code: CInt) {
        self.init("cannot write \(ClusterError.local(path, code: code))")
    }
}
