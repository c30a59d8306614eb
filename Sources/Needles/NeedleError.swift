public import FoundationEssentials
import Glibc
public import Model
import Platform

/// An error of the storage engine.
///
/// The description states where it occurred, what was expected and found, and what to do.
public enum NeedleError: Error, Sendable, Equatable, CustomStringConvertible, LocalizedError {
    /// The volume does not accept writes.
    case readOnly(VolumeID, reason: String)
    /// The key exists with another cookie.
    case cookieMismatch(VolumeID, NeedleKey, UInt32)
    /// The key does not meet the condition of the change.
    case conditionFailed(VolumeID, NeedleKey)
    /// No such needle.
    case notFound(VolumeID, NeedleKey)
    /// No space left on the device; the text says where.
    case diskFull(String)
    /// The volume has reached the size its format can address.
    case volumeFull(VolumeID, size: UInt64)
    /// The write queue is full; the caller may retry.
    case overloaded(VolumeID)
    /// Bytes on disk are not what was written.
    ///
    /// The offset is `UInt64.max` if the result may be outdated, because a range of the data file was
    /// lost together with the index.
    case damaged(VolumeID, offset: UInt64, expected: String, found: String)
    /// A system call failed; the text names call, file and reason.
    case io(String)
    /// The index of a volume failed; the text says how.
    case index(VolumeID, String)
    /// The volume has been closed or deleted.
    case closed(VolumeID)
    /// The volume is being moved to another server.
    case moving(VolumeID)
    /// The volume already exists.
    case exists(VolumeID)
    /// The volume is not in this store.
    case noVolume(VolumeID)
    /// The volume contains files, and the caller asked to delete it only if empty.
    case notEmpty(VolumeID, files: UInt64)
    /// Another process uses the directory.
    case inUse(directory: String, pid: Int?)
    /// The operation is not possible; the text gives the reason.
    case invalid(String)
    /// The task of a scan or a stream was cancelled.
    case cancelled
    /// The shards or the remote store of a server's volume cannot be read at the moment.
    case baseUnreachable(String)

    /// The message, as clients and logs show it.
    public var description: String {
        switch self {
        case .readOnly(let volume, let reason):
            "volume \(volume) is read only" + (reason.isEmpty ? "" : ": \(reason)")
        case .cookieMismatch(_, _, let cookie): "mismatching cookie \(hex(cookie))"
        case .conditionFailed(let volume, let key):
            "volume \(volume): needle \(hex(key)): precondition failed"
        case .notFound(let volume, let key): "volume \(volume): no needle \(hex(key))"
        case .diskFull(let text): "no space left: \(text)"
        case .volumeFull(let volume, let size):
            "volume \(volume) is full: its index can address at most \(size) bytes"
        case .overloaded(let volume): "volume \(volume): too many pending writes, try again"
        case .damaged(let volume, NeedleError.gapMarker, _, NeedleError.embeddedGap):
            "volume \(volume) lost part of its data, which may have held a change of this key: "
                + "restore its files from a backup, or accept the loss with setReadOnly(nil)"
        case .damaged(let volume, NeedleError.gapMarker, _, _):
            "volume \(volume) lost part of its data, which may have held a change of this file: "
                + "weed status says how to restore the volume or accept the loss"
        case .damaged(let volume, let offset, let expected, let found):
            "volume \(volume): at offset \(offset) expected \(expected), found \(found)"
        case .io(let text): text
        case .index(let volume, let text): "volume \(volume): index: \(text)"
        case .closed(let volume): "volume \(volume) is closed"
        case .moving(let volume): "volume \(volume) is moving to another server, try again"
        case .exists(let volume): "volume \(volume) already exists: use it, or delete it first"
        case .noVolume(let volume): "volume \(volume) not found"
        case .notEmpty(let volume, let files):
            "delete volume \(volume): volume not empty: it holds \(files) files"
        case .inUse(let directory, Int(getpid())?):
            "\(directory) is in use by this process; share the open store, or close it first"
        case .inUse(let directory, let pid):
            "\(directory) is in use by "
                + (pid.map { "pid \($0)" } ?? "another process")
                + "; stop it first, or choose another directory"
        case .invalid(let text), .baseUnreachable(let text): text
        case .cancelled: "the task was cancelled"
        }
    }

    /// The ``description``, which `localizedDescription` returns too.
    public var errorDescription: String? { description }

    /// The `errno` of the system call that caused this error, or `nil` if there is none.
    public var errorNumber: CInt? {
        switch self {
        case .io(let text), .diskFull(let text), .index(_, let text), .readOnly(_, let text),
            .invalid(let text):
            ErrorNumberField.value(in: text)
        default: nil
        }
    }

    init(_ error: DiskError) {
        if error.code == NeedleError.baseMarker {
            self = .baseUnreachable(error.call)
        } else {
            self = error.isNoSpace ? .diskFull(error.description) : .io(error.description)
        }
    }

    /// Marks an unreachable base in place of an `errno`, which is never negative.
    static let baseMarker = Int(CInt.min)

    /// Stands for the offset of a record that may have been lost, since no record can begin there.
    private static let gapMarker = UInt64.max

    /// Returns the error for a key whose newest record may have been lost in a damaged range.
    static func mayBeOutdated(in volume: VolumeID) -> NeedleError {
        .damaged(volume, offset: gapMarker, expected: "every change", found: "a lost range")
    }

    /// Marks the error about a gap whose advice is a call instead of a command.
    private static let embeddedGap = "a lost range in an embedded store"

    /// This error with advice for a program that has no server.
    var forEmbedder: NeedleError {
        guard case .damaged(let volume, Self.gapMarker, let expected, _) = self else { return self }
        return .damaged(volume, offset: Self.gapMarker, expected: expected, found: Self.embeddedGap)
    }

    /// Whether a read was refused because its result may be outdated; the record itself is intact.
    package var isDueToGap: Bool {
        if case .damaged(_, NeedleError.gapMarker, _, _) = self { true } else { false }
    }

    package var isBaseUnreachable: Bool {
        if case .baseUnreachable = self { true } else { false }
    }
}

func hex(_ value: some BinaryInteger) -> String { String(value, radix: 16) }

/// Runs a disk operation, and converts its ``DiskError`` to a ``NeedleError``.
@inline(__always)
func disk<R>(_ body: () throws(DiskError) -> R) throws(NeedleError) -> R {
    do {
        return try body()
    } catch {
        throw NeedleError(error)
    }
}

extension NeedleError: ClassifiedError {
    package var isPermanent: Bool {
        switch self {
        case .inUse, .damaged, .invalid, .cancelled, .baseUnreachable: true
        default: false
        }
    }
}
