import Model
import Needles
import Replication
import Synchronization

/// Gives thin replicas their bases, although the store opens before the ``ShardHost`` exists.
final class BaseSources: Sendable {
    /// `nil` during startup, and after shutdown, which ends the reference cycle through the store.
    private let host = Mutex<ShardHost?>(nil)

    func use(_ host: ShardHost?) { self.host.withLock { $0 = host } }

    func source(_ name: VolumeName, _ encoding: Encoding) -> any BaseSource {
        let deferred = Deferred(sources: self, volume: name.id, encoding: encoding)
        return (try? deferred.resolved()) ?? deferred
    }

    private struct Deferred: BaseSource {
        let sources: BaseSources
        let volume: VolumeID
        let encoding: Encoding

        func resolved() throws(BaseError) -> any BaseSource {
            guard let host = sources.host.withLock({ $0 }) else {
                throw .unreachable("this server is starting or stopping")
            }
            return host.base(encoding, of: volume)
        }

        func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError) {
            try unsafe resolved().read(into: buffer, at: offset)
        }

        func verify(isCancelled: () -> Bool) throws(BaseError) {
            try resolved().verify(isCancelled: isCancelled)
        }
    }
}
