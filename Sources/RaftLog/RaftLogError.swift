public import LMDB
public import Platform
import Raft

/// An error in opening, reading or writing the Raft log.
public enum RaftLogError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The directory is locked; `process` is the id of the locking process, if known.
    case inUse(directory: String, process: Int?)
    /// The `IDENTITY` file shows that a master ran here, but its log is missing or truncated.
    case lostLog(node: String, cluster: String, detail: String)
    /// `IDENTITY` and the log name different nodes or clusters.
    case mixed(directory: String, field: String, identity: String, log: String)
    /// `IDENTITY` cannot be parsed.
    case unreadableIdentity(path: String, reason: String)
    /// An entry or other value stored in the Raft log is corrupt; `record` names the value.
    case damaged(path: String, record: String, expected: String, found: String)
    /// No master ever ran in the directory.
    case blankDirectory(String)
    /// The log has an older schema, which a read-only open cannot upgrade.
    case olderVersion(path: String, version: UInt32)
    /// An entry of a type this program does not know.
    case unknownEntry(path: String, index: UInt64, type: UInt8)
    /// The log was written by a newer program.
    case unknownVersion(path: String, record: String, version: UInt32)
    /// The operation is inconsistent with the stored state; nothing was written.
    case refused(path: String, reason: String)
    /// A payload, state or batch above its limit; nothing was written.
    case tooLarge(path: String, what: String, size: Int, limit: Int)
    /// No space left; nothing was written.
    case diskFull(path: String)
    /// LMDB failed.
    ///
    /// Unless only a read transaction failed, the node must stop: the state on disk is uncertain.
    case database(LMDBError)
    /// An operation on a file outside LMDB, such as `IDENTITY`, failed.
    case disk(DiskError)

    init(_ error: LMDBError) {
        switch error {
        case .diskFull(let origin): self = .diskFull(path: origin.path)
        case .invalid(let origin, let reason):
            self = .damaged(
                path: origin.path, record: origin.call, expected: "an intact page",
                found: reason)
        // LMDB's own messages advise a restore, after which a master would lack acknowledged entries.
        case .pageNotFound(let origin), .corrupted(let origin):
            self = .damaged(
                path: origin.path, record: origin.call, expected: "an intact page",
                found: "a missing or damaged one")
        case .truncated(let path, let expected, let found):
            self = .damaged(
                path: path, record: "length", expected: "\(expected) bytes", found: "\(found)")
        default: self = .database(error)
        }
    }

    init(_ error: DiskError) {
        self = error.isNoSpace ? .diskFull(path: error.path) : .disk(error)
    }

    /// The error message, including the remedy.
    public var description: String {
        switch self {
        case .inUse(let directory, let process):
            "mdir \(directory) is in use by pid \(process.map(String.init) ?? "unknown")"
        case .lostLog(let node, let cluster, let detail):
            LostStateAdvice.lostLog(node: node, cluster: cluster) + " (\(detail))"
        case .mixed(let directory, let field, let identity, let log):
            "\(directory): IDENTITY has \(field) \(identity), the log has \(log): the files are from "
                + "different masters. First check -mdir and its mount. \(LostStateAdvice.text)"
        case .unreadableIdentity(let path, let reason):
            "\(path): \(reason). Check the disk. \(LostStateAdvice.text)"
        case .damaged(let path, let record, let expected, let found):
            "\(path): \(record): expected \(expected), found \(found); nothing was changed. A "
                + "corrupt record is never truncated, because it may have been acknowledged. Keep "
                + "the directory and check the disk. \(LostStateAdvice.text)"
        case .blankDirectory(let directory):
            "\(directory): no master state in this directory; check -mdir"
        case .olderVersion(let path, let version):
            "\(path): the log has version \(version), this release writes \(Schema.version); the "
                + "master upgrades it at its next start"
        case .unknownEntry(let path, let index, let type):
            "\(path): log entry \(index) has unknown type \(type) and cannot be skipped: use a newer "
                + "release"
        case .unknownVersion(let path, let record, let version):
            "\(path): \(record) has version \(version), this release supports up to "
                + "\(Schema.version); use a newer release"
        case .refused(let path, let reason):
            "\(path): \(reason); nothing was written"
        case .tooLarge(let path, let what, let size, let limit):
            "\(path): \(what) of \(size) exceeds the limit of \(limit); nothing was written"
        case .diskFull(let path):
            "\(path): no space left on the device, nothing was written; free space and retry"
        case .database(let error): error.description
        case .disk(let error): error.description
        }
    }
}
