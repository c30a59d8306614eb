import Model
import Needles
import Shards
import Locks

/// Gives thin replicas their bases, although the store opens before the ``ShardHost`` exists.
final class BaseSources: Sendable {
    private struct State {
        /// `nil` during startup, and after shutdown, which ends the cycle through the store.
        var host: ShardHost?
        /// The bases that were asked for while there was no host.
        var deferred: [Deferred] = []
        var isInUse = false
        var tiered: Set<VolumeID> = []
    }

    private let state = Mutex(State())

    /// Whether any base has been asked for.
    var isInUse: Bool { state.withLock { $0.isInUse } }

    /// The volumes whose base has been in the object store at some time since the server started.
    var tiered: Set<VolumeID> { state.withLock { $0.tiered } }

    /// Connects the bases of the replicas that are open already, and all later ones, to `host`.
    func use(_ host: ShardHost?) {
        let deferred = state.withLock { state in
            state.host = host
            return exchange(&state.deferred, with: [])
        }
        for base in deferred {
            let source = host?.base(base.encoding, of: base.volume)
            base.source.withLock { $0 = source }
        }
    }

    /// Returns the source of a replica's base, which is a stand-in while there is no host.
    func source(_ name: VolumeName, _ encoding: Encoding) -> any BaseSource {
        let deferred = Deferred(name.id, encoding)
        let host = state.withLock { state in
            state.isInUse = true
            if encoding.kind == .objects { state.tiered.insert(name.id) }
            if state.host == nil { state.deferred.append(deferred) }
            return state.host
        }
        return host?.base(encoding, of: name.id) ?? deferred
    }

    /// Stands in for a base until the host exists; reads fail until then.
    private final class Deferred: BaseSource {
        let volume: VolumeID
        let encoding: Encoding
        let source = Mutex<(any BaseSource)?>(nil)

        init(_ volume: VolumeID, _ encoding: Encoding) {
            self.volume = volume
            self.encoding = encoding
        }

        private func resolved() throws(BaseError) -> any BaseSource {
            guard let source = source.withLock({ $0 }) else {
                throw .unreachable("this server is starting or stopping")
            }
            return source
        }

        func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError) {
            try unsafe resolved().read(into: buffer, at: offset)
        }

        func verify(isCancelled: () -> Bool) throws(BaseError) {
            try resolved().verify(isCancelled: isCancelled)
        }

        func lacksAll(of range: Range<UInt64>) -> Bool {
            (try? resolved())?.lacksAll(of: range) == true
        }

        func waiting(_ patience: JobPatience) -> any BaseSource {
            (try? resolved())?.waiting(patience) ?? self
        }

        var warning: String? { (try? resolved())?.warning }
        var failedOffset: UInt64? { (try? resolved())?.failedOffset }
    }
}
