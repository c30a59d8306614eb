import Platform
import Locks

/// A thread-safe, caching DNS resolver.
///
/// - Each name that is being looked up has its own thread, so a slow name delays no other.
/// - Callers that ask for the same name share one lookup.
/// - A failed lookup never replaces the last good addresses; only a successful one does.
public final class Resolver: Sendable {
    /// The numeric addresses of a host in the system's order, or why there are none.
    public typealias LookupResult = Result<[String], SocketError>

    /// The resolver that all connections of this process use.
    public static let shared = Resolver()

    /// The maximum number of cached names; the least recently used one is evicted first.
    static let nameLimit = 4096
    /// The maximum number of concurrent lookups, beyond which uncached names fail temporarily.
    static let lookupLimit = 128
    /// The maximum number of waiters per lookup; further callers get the cached result at once.
    static let waiterLimit = 4096
    /// The maximum number of cached addresses per name.
    static let addressLimit = 32
    /// How long a connection waits for a lookup before it uses the last good addresses.
    static let grace = Duration.milliseconds(50)

    private struct Entry {
        var addresses: [String] = []
        var failure = SocketError.lookupFailed
        var usedAt: ContinuousClock.Instant
        /// When the running lookup began; `nil` while none runs.
        var startedAt: ContinuousClock.Instant?
        var finishedAt: ContinuousClock.Instant?
        var wasSlow = false
        var waiters: [@Sendable (LookupResult) -> Void] = []
        /// The addresses at which the wrong server has answered, the latest last.
        var demoted: [String] = []

        var response: LookupResult { addresses.isEmpty ? .failure(failure) : .success(addresses) }

        mutating func order() {
            demoted = demoted.filter(addresses.contains)
            addresses = addresses.filter { !demoted.contains($0) } + demoted
        }
    }

    private struct State {
        var entries: [String: Entry] = [:]
        var running = 0

        mutating func makeRoom() {
            guard entries.count >= Resolver.nameLimit else { return }
            let idle = entries.lazy.filter { $0.value.startedAt == nil }
            if let oldest = idle.min(by: { $0.value.usedAt < $1.value.usedAt })?.key {
                entries[oldest] = nil
            }
        }
    }

    private let reuse: Duration
    private let query: @Sendable (String) -> LookupResult
    private let state = Mutex(State())

    /// Creates a resolver that uses `getaddrinfo`.
    public convenience init() { self.init { Names.lookUp($0) } }

    /// Creates a resolver that calls `query`, which may block, and caches each result for `reuse`.
    public init(reuse: Duration = .seconds(1), query: @escaping @Sendable (String) -> LookupResult)
    {
        self.reuse = reuse
        self.query = query
    }

    /// The last good addresses of a host, without a lookup; a numeric host is its own address.
    public func known(_ host: String) -> [String] {
        if Names.isNumeric(host) { return [host] }
        return state.withLock { $0.entries[host]?.addresses ?? [] }
    }

    /// Moves an address behind the others of its name, because the wrong server answers there.
    ///
    /// A name can have its old and its new address for a while.
    func demote(_ address: IPAddress, of host: String) {
        state.withLock { state in
            guard var entry = state.entries[host],
                let text = entry.addresses.first(where: { IPAddress($0) == address })
            else { return }
            entry.demoted = entry.demoted.filter { $0 != text } + [text]
            entry.order()
            state.entries[host] = entry
        }
    }

    /// Whether a lookup of the name is running.
    func isLookingUp(_ host: String) -> Bool {
        state.withLock { $0.entries[host]?.startedAt != nil }
    }

    /// Whether the running lookup of a name, or the one before it, took longer than ``grace``.
    func isSlow(_ host: String) -> Bool {
        state.withLock { state in
            guard let entry = state.entries[host] else { return false }
            return entry.wasSlow || entry.startedAt.map { .now - $0 > Resolver.grace } == true
        }
    }

    /// The current addresses of a host, or the last good ones if the lookup fails.
    public func addresses(of host: String) async -> LookupResult {
        await withCheckedContinuation { waiting in lookUp(host) { waiting.resume(returning: $0) } }
    }

    /// Starts a lookup unless one is running or has just finished.
    ///
    /// `then` is called once with the same result as ``addresses(of:)``, on any thread and possibly
    /// before this method returns. It must not block.
    public func lookUp(_ host: String, then: (@Sendable (LookupResult) -> Void)? = nil) {
        guard !Names.isNumeric(host) else {
            then?(.success([host]))
            return
        }
        let now = ContinuousClock.now
        let (ready, starts) = state.withLock { state -> (LookupResult?, Bool) in
            if state.entries[host] == nil { state.makeRoom() }
            var entry = state.entries.removeValue(forKey: host) ?? Entry(usedAt: now)
            defer { state.entries[host] = entry }
            entry.usedAt = now
            let starts = entry.startedAt == nil
            if starts {
                let isRecent = entry.finishedAt.map { now - $0 < reuse } ?? false
                if isRecent || state.running >= Resolver.lookupLimit {
                    return (entry.response, false)
                }
                entry.startedAt = now
                state.running += 1
            }
            guard entry.waiters.count < Resolver.waiterLimit else { return (entry.response, false) }
            if let then { entry.waiters.append(then) }
            return (nil, starts)
        }
        if let ready { then?(ready) }
        guard starts else { return }
        let isStarted = SystemThread.detachIfPossible(name: "resolver") { [self] in
            finish(host, with: query(host))
        }
        if !isStarted { finish(host, with: .failure(.lookupFailed)) }
    }

    private func finish(_ host: String, with outcome: LookupResult) {
        let now = ContinuousClock.now
        let (response, waiters) = state.withLock { state in
            var entry = state.entries[host] ?? Entry(usedAt: now)
            defer { state.entries[host] = entry }
            switch outcome {
            case .success(let found) where found.isEmpty: entry.failure = .noSuchHost
            case .success(let found):
                entry.addresses = Array(found.prefix(Resolver.addressLimit))
                entry.order()
            case .failure(let error): entry.failure = error
            }
            let waiters = entry.waiters
            entry.wasSlow = now - (entry.startedAt ?? now) > Resolver.grace
            entry.startedAt = nil
            entry.finishedAt = now
            entry.waiters = []
            state.running -= 1
            return (entry.response, waiters)
        }
        for waiter in waiters { waiter(response) }
    }
}
