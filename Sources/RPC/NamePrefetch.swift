internal import Model
internal import Sockets
internal import Synchronization

/// Resolves the names of servers before the first connection to them, which may fall in a DNS outage.
package final class NamePrefetch: Sendable {
    /// The one that fills the resolver of this process.
    package static let shared = NamePrefetch()

    /// Names that wait; further ones are resolved when they are dialed.
    private static let queueLimit = 4096
    /// Lookups at once: few, so that the resolver has room for those that a connection waits for.
    private static let workerLimit = 8

    private let state = Mutex<(waiting: Set<String>, workers: Int)>(([], 0))

    /// Resolves the host of `host:port` in the background; one with known addresses only on `refresh`.
    package func add(_ address: String, refresh: Bool) {
        guard let host = HostPort(address)?.host, IPAddress(host) == nil,
            refresh || Resolver.shared.known(host).isEmpty
        else { return }
        let startsWorker = state.withLock { state in
            if state.waiting.count < NamePrefetch.queueLimit { state.waiting.insert(host) }
            guard state.workers < NamePrefetch.workerLimit else { return false }
            state.workers += 1
            return true
        }
        guard startsWorker else { return }
        Task { while let host = next() { _ = await Resolver.shared.addresses(of: host) } }
    }

    /// A waiting name; without one the calling worker ends.
    private func next() -> String? {
        state.withLock { state in
            if state.waiting.isEmpty { state.workers -= 1 }
            return state.waiting.popFirst()
        }
    }
}
