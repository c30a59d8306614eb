public import FoundationEssentials
import Locks

/// An error of a ``BlobStore``, whose description says what has happened and what to do.
public enum BlobError: Error, Sendable, Equatable, CustomStringConvertible, LocalizedError {
    /// A key does not meet a condition, so the batch has changed nothing.
    case conditionFailed(key: [UInt8])
    /// Stored bytes are not what was written.
    case damaged(String)
    /// A key, a value, its metadata, a batch or a directory is not acceptable.
    case invalid(String)
    /// The disk has too little free space; removals may still succeed.
    case diskFull(String)
    /// The store takes no changes, because its files cannot be written.
    case readOnly(String)
    /// Another store, in this process or another, has the directory open.
    case inUse(String)
    /// A system call has failed, with this `errno` if it is known.
    case io(String, errorNumber: CInt?)
    /// The store has been closed.
    case closed
    /// The task of a scan, a stream or a copy was cancelled.
    case cancelled

    /// The message.
    public var description: String {
        switch self {
        case .conditionFailed(let key): "the key \(Self.quoted(key)) does not meet its condition"
        case .damaged(let text), .invalid(let text), .inUse(let text), .io(let text, _): text
        case .diskFull(let text): "no space left: \(text)"
        case .readOnly(let reason): "the store is read only: \(reason)"
        case .closed: "the store is closed"
        case .cancelled: "the task was cancelled"
        }
    }

    /// The ``description``, which `localizedDescription` returns too.
    public var errorDescription: String? { description }

    private static func quoted(_ key: [UInt8]) -> String {
        String(decoding: key, as: UTF8.self).debugDescription
    }

    private static let loss = BlobError.damaged(
        "damage has taken some keys, so this result may be wrong: restore the store from a copy, or "
            + "call acceptLoss() to go on without them")

    /// Words an error of the engine, which concerns `key` if that is given.
    init(_ error: NeedleError, key: [UInt8]? = nil) {
        switch error {
        case .damaged where error.isDueToGap: self = Self.loss
        case .damaged(_, let offset, _, _):
            let subject = key.map { "the value of \(Self.quoted($0))" } ?? "the data file"
            let advice = key == nil ? "restore the store from a copy" : "put it again, or remove it"
            self = .damaged("\(subject) is damaged at offset \(offset): \(advice)")
        case .invalid(let text): self = .invalid(text)
        case .diskFull(let text): self = .diskFull(text)
        case .volumeFull(_, let size):
            self = .diskFull("the data file cannot grow beyond \(size) bytes")
        case .readOnly(_, let reason): self = .readOnly(reason)
        case .inUse: self = .inUse(error.description)
        case .index(_, let text): self = .io(text, errorNumber: error.errorNumber)
        case .closed: self = .closed
        case .cancelled: self = .cancelled
        default: self = .io(error.description, errorNumber: error.errorNumber)
        }
    }

    /// Words the failure of a change, by the cause for which its volume is read-only.
    init(_ error: NeedleError, of volume: Volume) {
        guard case .readOnly(_, let reason) = error else {
            self.init(error)
            return
        }
        let (isDamaged, isRestricted) = volume.state.withLock {
            ($0.restrictions[.damage] != nil, $0.restrictions.effective != nil)
        }
        self = isDamaged ? Self.loss : isRestricted ? .readOnly(reason) : .diskFull(reason)
    }
}
