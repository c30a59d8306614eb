import Model
import Sockets
import Locks

/// Resolves server names in advance, so that a first connection can succeed during a DNS outage.
package final class NamePrefetch: Sendable {
    /// The process-wide instance.
    package static let shared = NamePrefetch()

    /// The maximum number of queued names; further ones are resolved when they are dialed.
    private static let queueLimit = 4096
    /// The maximum number of concurrent DNS lookups, kept low so that connecting is not delayed.
    private static let workerLimit = 8

    private let state = Mutex<(waiting: Set<String>, workers: Int)>(([], 0))

    /// Resolves the host of `host:port` in the background; skips a cached host unless `refresh` is
    /// set.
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

    /// Dequeues a name; if there is none, the calling worker must exit.
    private func next() -> String? {
        state.withLock { state in
            if state.waiting.isEmpty { state.workers -= 1 }
            return state.waiting.popFirst()
        }
    }
}
