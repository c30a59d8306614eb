import Locks
import Model
import Needles
import Sockets

/// The first bytes of an upload, which a ``BodyRelay`` has sent to a member before the change.
struct BodyPrefix: Sendable, Hashable {
    let id: UInt64
    let length: UInt64
}

/// Keeps the spools of relayed uploads from one request to the next.
final class BodyPrefixes: Sendable {
    /// The maximum number of spools, each of which has an open file.
    private static let limit = 256
    /// How long a spool waits, in case its sender has stopped.
    private static let lifetime = Duration.seconds(10)

    private struct Key: Hashable {
        let file: FileID
        let prefix: BodyPrefix
    }

    private let spools = Mutex<[Key: Spool]>([:])

    /// Keeps a spool, or returns `false` if there are too many; called on `loop`.
    func keep(_ spool: Spool, as id: UInt64, of file: FileID, on loop: Loop) -> Bool {
        let key = Key(file: file, prefix: BodyPrefix(id: id, length: spool.length))
        let isKept = spools.withLock { spools in
            guard spools.count < Self.limit else { return false }
            spools[key] = spool
            return true
        }
        if isKept { _ = loop.after(Self.lifetime) { [self] in _ = take(key.prefix, of: file) } }
        return isKept
    }

    func take(_ prefix: BodyPrefix, of file: FileID) -> Spool? {
        spools.withLock { $0.removeValue(forKey: Key(file: file, prefix: prefix)) }
    }
}
