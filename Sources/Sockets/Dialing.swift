internal import CPosix
internal import Glibc
public import Platform

extension Loop {
    /// Connects to a host, by name or number.
    ///
    /// Every address of a name is tried, the next one when the one before it has failed or was silent for
    /// 250 ms. `limit` begins when the addresses are known: a name that was never resolved waits up to 30 s
    /// for its lookup, any other at most 50 ms. `then` is called once, on this loop; the connection that it
    /// gets receives nothing before `then` has returned. On the loop only.
    public func connect(
        host: String, port: Int, within limit: Duration,
        _ then: @escaping (Result<Connection, SocketError>) -> Void
    ) {
        connect(
            host: host, port: port, within: limit, resolver: .shared, from: SourceAddress.current,
            then)
    }

    /// The same with a given resolver and source addresses.
    func connect(
        host: String, port: Int, within limit: Duration, resolver: Resolver,
        from sources: [SocketAddress], _ then: @escaping (Result<Connection, SocketError>) -> Void
    ) {
        preconditionCurrent()
        let dialing = Dialing(loop: self, port: port, sources: sources, limit: limit, then: then)
        guard !Names.isNumeric(host) else { return dialing.add([host]) }
        dialing.awaitLookup(fallback: resolver.known(host), isSlow: resolver.isSlow(host))
        resolver.lookUp(host, then: returning { dialing.resolved($0) })
    }

    /// Does `work` on a thread that may block and gives what it made to `then`, on this loop.
    ///
    /// `then` gets an error when the pool refuses the work. On the loop only.
    public func run<R: Sendable>(
        _ work: @escaping @Sendable () throws -> R, on pool: WorkerPool,
        then: @escaping (Result<R, any Error>) -> Void
    ) {
        let finish = returning(then)
        pool.schedule { refusal in finish(refusal.map { .failure($0) } ?? Result { try work() }) }
    }

    /// A way back to this loop for what other threads find out.
    ///
    /// Made on the loop; what it is called with, on any thread, `work` gets in a later turn.
    public func returning<Value: Sendable>(
        _ work: @escaping (Value) -> Void
    ) -> @Sendable (Value) -> Void {
        preconditionCurrent()
        let box = LoopBox(work)
        return { value in self.execute { box.value(value) } }
    }
}

/// Carries a value past other threads, back to the loop that it came from.
private struct LoopBox<Value>: @unchecked Sendable {
    // `@unchecked`: made on a loop, and used on that loop only.
    let value: Value
    init(_ value: Value) { self.value = value }
}

/// One connection in the making, on its loop.
private final class Dialing {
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

    /// How long an address may be silent before the next one is tried beside it.
    private static let attemptDelay = Duration.milliseconds(250)
    /// How long a connection waits for the first lookup of its name; a later answer serves the next one.
    private static let lookupTimeout = Duration.seconds(30)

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

    /// Waits for ``resolved(_:)``, but only briefly if there are addresses from an earlier lookup.
    func awaitLookup(fallback: [String], isSlow: Bool) {
        if fallback.isEmpty {
            limit = loop.after(Dialing.lookupTimeout) { self.finish(.failure(.lookupFailed)) }
        } else if isSlow {
            add(fallback)
        } else {
            limit = loop.after(Resolver.grace) { self.add(fallback) }
        }
    }

    func resolved(_ answer: Resolver.Answer) {
        switch answer {
        case .success(let found): add(found)
        case .failure(let error): if hosts.isEmpty { finish(.failure(error)) }
        }
    }

    /// Tries these numeric hosts too; the first call starts the timeout.
    func add(_ found: [String]) {
        guard !isOver else { return }
        if hosts.isEmpty {
            limit?.cancel()
            limit = loop.after(timeout) { self.finish(.failure(.timedOut)) }
        }
        let addresses = found.filter { hosts.insert($0).inserted }
            .compactMap { SocketAddress($0, port: port) }
        // First those that can be reached from the address that peers know this server by.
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
        loop.watch(descriptor, EPOLLOUT.rawValue) { _ in self.answered(descriptor, address) }
        next = loop.after(Dialing.attemptDelay) { self.tryNext() }
    }

    private func failed(_ code: CInt) {
        // A refusal says more than another address of the host that has no route.
        if failure.code != ECONNREFUSED { failure = SocketError(code: code) }
        tryNext()
    }

    private func answered(_ descriptor: CInt, _ address: SocketAddress) {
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
        (limit, next) = (nil, nil)
        for descriptor in underWay {
            loop.unwatch(descriptor)
            close(descriptor)
        }
        underWay = []
        then(result)
        if case .success(let connection) = result { connection.begin() }
    }
}
