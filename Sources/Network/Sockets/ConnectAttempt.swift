import CPosix
import Glibc
public import Platform

extension Loop {
    /// Connects to a host name or IP address.
    ///
    /// The addresses of a name are tried in order. The next attempt starts when the previous one
    /// fails or after 250 ms. The timeout `limit` starts after the DNS lookup, which may take up to
    /// 30 s. If the name has cached addresses, they are used once the lookup has taken 50 ms.
    /// While no address answers, the name is looked up again every second.
    ///
    /// Must be called on the loop. `then` runs once, also on the loop, and the connection delivers
    /// no input before `then` returns.
    public func connect(
        host: String, port: Int, within limit: Duration,
        _ then: @escaping (Result<Connection, SocketError>) -> Void
    ) {
        connect(
            host: host, port: port, within: limit, resolver: .shared, from: SourceAddress.current,
            then)
    }

    /// Connects using the given resolver and source addresses.
    func connect(
        host: String, port: Int, within limit: Duration, resolver: Resolver,
        from sources: [SocketAddress], _ then: @escaping (Result<Connection, SocketError>) -> Void
    ) {
        preconditionCurrent()
        let dialing = ConnectAttempt(
            loop: self, port: port, sources: sources, limit: limit, then: then)
        guard !Names.isNumeric(host) else { return dialing.add([host]) }
        dialing.awaitLookup(fallback: resolver.known(host), isSlow: resolver.isSlow(host))
        dialing.resolve(host, with: resolver)
    }

    /// Runs blocking `work` on `pool` and passes its result to `then` on this loop.
    ///
    /// `then` receives an error if the pool rejects the work. Must be called on the loop.
    public func run<R: Sendable>(
        _ work: @escaping @Sendable () throws -> R, on pool: WorkerPool,
        then: @escaping (Result<R, any Error>) -> Void
    ) {
        let finish = returning(then)
        pool.schedule { refusal in finish(refusal.map { .failure($0) } ?? Result { try work() }) }
    }

    /// Wraps `work` in a closure that any thread can call to schedule `work` on this loop.
    ///
    /// This method itself must be called on the loop.
    public func returning<Value: Sendable>(
        _ work: @escaping (Value) -> Void
    ) -> @Sendable (Value) -> Void {
        preconditionCurrent()
        let work = OnLoop(work, on: self)
        return { value in work.run { $0(value) } }
    }
}

/// An outgoing connection attempt that races the addresses of a host, confined to its loop.
private final class ConnectAttempt {
    private let loop: Loop
    private let then: (Result<Connection, SocketError>) -> Void
    private let port: Int
    private let sources: [SocketAddress]
    private let timeout: Duration
    private var hosts: Set<String> = []
    private var untried: ArraySlice<(address: SocketAddress, source: SocketAddress?)> = []
    private var underWay: Set<CInt> = []
    private var failure = SocketError.noSuchHost
    private var isOver = false
    private var limit: LoopTimer?
    private var next: LoopTimer?
    private var nextLookup: LoopTimer?

    /// The delay before the next address is tried in parallel.
    private static let attemptDelay = Duration.milliseconds(250)
    /// The timeout for the DNS lookup of an uncached name; a late result is still cached.
    private static let lookupTimeout = Duration.seconds(30)
    /// The pause between two lookups, in case the host has moved and its old address is silent.
    private static let lookupPause = Duration.seconds(1)

    init(
        loop: Loop, port: Int, sources: [SocketAddress], limit: Duration,
        then: @escaping (Result<Connection, SocketError>) -> Void
    ) {
        self.loop = loop
        self.port = port
        self.sources = sources
        self.then = then
        timeout = limit
    }

    /// Starts the timer that limits the wait for the DNS result.
    ///
    /// `fallback` holds the addresses from an earlier lookup, if any. They are tried after a brief
    /// wait, or at once if `isSlow` says that lookups of this name are slow.
    func awaitLookup(fallback: [String], isSlow: Bool) {
        if fallback.isEmpty {
            limit = loop.after(ConnectAttempt.lookupTimeout) {
                self.finish(.failure(.lookupFailed))
            }
        } else if isSlow {
            add(fallback)
        } else {
            limit = loop.after(Resolver.grace) { self.add(fallback) }
        }
    }

    /// Looks up the host until the attempt is over, and tries each address that is found.
    func resolve(_ host: String, with resolver: Resolver) {
        let done = loop.returning { [self] (response: Resolver.LookupResult) in
            resolved(response)
            guard !isOver else { return }
            nextLookup = loop.after(ConnectAttempt.lookupPause) {
                self.resolve(host, with: resolver)
            }
        }
        resolver.lookUp(host, then: done)
    }

    private func resolved(_ response: Resolver.LookupResult) {
        switch response {
        case .success(let found): add(found)
        case .failure(let error): if hosts.isEmpty { finish(.failure(error)) }
        }
    }

    /// Adds IP addresses to try; the first call starts the connect timeout.
    func add(_ found: [String]) {
        guard !isOver else { return }
        if hosts.isEmpty {
            limit?.cancel()
            limit = loop.after(timeout) { self.finish(.failure(.timedOut)) }
        }
        let addresses = found.filter { hosts.insert($0).inserted }
            .compactMap { SocketAddress($0, port: port) }
        // Prefer destinations that are reachable from this server's preferred source address.
        for hasSource in [true, false] {
            for address in addresses
            where SourceAddress.matching(sources, address).isEmpty != hasSource {
                untried += SourceAddress.attempts(from: sources, to: address).map { (address, $0) }
            }
        }
        if next == nil { tryNext() }
    }

    private func tryNext() {
        next?.cancel()
        next = nil
        guard !isOver else { return }
        guard let (address, source) = untried.popFirst() else {
            if underWay.isEmpty { finish(.failure(failure)) }
            return
        }
        let descriptor = socket(
            address.family,
            CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue), 0)
        guard descriptor >= 0 else { return failed(errno) }
        if let source { SourceAddress.bind(descriptor, to: source) }
        let result = unsafe address.withAddress { unsafe Glibc.connect(descriptor, $0, $1) }
        guard result == 0 || errno == EINPROGRESS else {
            let code = errno
            close(descriptor)
            return failed(code)
        }
        underWay.insert(descriptor)
        loop.watch(descriptor, EPOLLOUT.rawValue) { _ in self.connectFinished(descriptor, address) }
        next = loop.after(ConnectAttempt.attemptDelay) { self.tryNext() }
    }

    private func failed(_ code: CInt) {
        // Keep ECONNREFUSED, which is more informative than another address being unreachable.
        if failure.code != ECONNREFUSED { failure = SocketError(code: code) }
        tryNext()
    }

    private func connectFinished(_ descriptor: CInt, _ address: SocketAddress) {
        loop.unwatch(descriptor)
        underWay.remove(descriptor)
        let code = socketError(descriptor)
        guard code == 0 else {
            close(descriptor)
            return failed(code)
        }
        finish(
            .success(
                Connection(
                    descriptor: descriptor, peer: PeerName(address.storage), loop: loop)))
    }

    private func finish(_ result: Result<Connection, SocketError>) {
        guard !isOver else { return }
        isOver = true
        limit?.cancel()
        next?.cancel()
        nextLookup?.cancel()
        limit = nil
        next = nil
        nextLookup = nil
        for descriptor in underWay {
            loop.unwatch(descriptor)
            close(descriptor)
        }
        underWay = []
        then(result)
        if case .success(let connection) = result { connection.begin() }
    }
}
