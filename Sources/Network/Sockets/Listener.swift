import CPosix
import Glibc
import Platform
import Synchronization

/// Accepts TCP connections on a port.
///
/// One event loop accepts, and distributes the connections round-robin. A socket per loop would
/// need `SO_REUSEPORT`, which lets a second server bind the same port and take half of the
/// requests. A socket polled by all loops would give nearly every connection to the same loop.
public final class Listener: Sendable {
    /// The bound port.
    public let port: Int
    private let state: OnLoop<[Acceptor]>
    private let loops: Loops

    private init(port: Int, loops: Loops, accepting: [Acceptor]) {
        self.port = port
        self.loops = loops
        state = OnLoop(accepting, on: loops.all[0])
    }

    /// Binds `host:port` (port 0 picks a free one) and accepts until ``close()``.
    ///
    /// For a host name, all of its local addresses are bound; `::` also accepts IPv4. `accept` runs
    /// on the connection's loop and must set its `events`. `refused` reports connections that were
    /// closed at once, usually for lack of descriptors, at most once a second. With `tls`, `accept` is called after the
    /// handshake, and only for connections that the policy admits. `isRPC` selects the port's share
    /// of the last descriptors.
    public static func start(
        host: String, port: Int, on loops: Loops, tls: TLSAcceptor? = nil, isRPC: Bool = false,
        refused: @escaping @Sendable (SocketError) -> Void = { _ in },
        accept: @escaping @Sendable (Connection) -> Void
    ) async throws(SocketError) -> Listener {
        // Prefer cached addresses, so that all listeners bind the same ones and only one waits for
        // DNS.
        var hosts = Resolver.shared.known(host)
        if hosts.isEmpty { hosts = try await Resolver.shared.addresses(of: host).get() }
        let sockets = try ListeningSockets.open(hosts, port: port).map(\.descriptor)
        let accept = tls?.securing(accept, on: loops) ?? accept
        let bound = Int(PeerName(localOf: sockets[0]).port)
        let accepting = sockets.map {
            Acceptor(
                descriptor: $0, pacing: Pacing.stop(on: $0), loops: loops,
                surplusUse: isRPC ? .rpc : .peer, refused: refused, accept: accept)
        }
        let listener = Listener(port: bound, loops: loops, accepting: accepting)
        let loop = loops.all[0]
        loop.execute { [state = listener.state] in
            for socket in state.here { socket.begin(on: loop) }
        }
        return listener
    }

    /// Stops listening.
    ///
    /// Connections in the backlog are accepted first, because closing the socket would reset
    /// clients that have already sent requests.
    public func close() async {
        await withCheckedContinuation { continuation in
            loops.all[0].execute { [state, loops] in
                for socket in state.here { socket.end() }
                // Each loop runs its queue in order, so the latch fires only after every accepted
                // connection has been set up.
                let last = CountdownLatch(count: loops.all.count) { continuation.resume() }
                for loop in loops.all { loop.execute { last.leave() } }
            }
        }
    }
}

/// A countdown latch that runs a callback after `count` calls of `leave()`.
private final class CountdownLatch: Sendable {
    private let count: Atomic<Int>
    private let then: @Sendable () -> Void

    init(count: Int, then: @escaping @Sendable () -> Void) {
        self.count = Atomic(count)
        self.then = then
    }

    func leave() {
        if count.wrappingSubtract(1, ordering: .acquiringAndReleasing).newValue == 0 { then() }
    }
}

/// Accepts connections from one listening socket, on the listener's loop.
private final class Acceptor {
    private let loops: Loops
    /// The listening socket, or the socket on which its ``relay`` passes on the connections.
    private let descriptor: CInt
    private let relay: ListenerRelay?
    private let pacing: Pacing?
    /// What a connection counts as once clients have used up their share of the descriptors.
    private let surplusUse: DescriptorBudget.Use
    private let refused: @Sendable (SocketError) -> Void
    private let accept: @Sendable (Connection) -> Void
    /// A spare descriptor, used to reject connections when the process has run out.
    private var reserve = Acceptor.openReserve()
    private var isOver = false
    private var lastRefusal: ContinuousClock.Instant?
    /// The accepting loop, or `nil` when not listening.
    private var loop: Loop?

    /// The maximum number of connections accepted per iteration of the event loop.
    private static let atOnce = 64

    init(
        descriptor: CInt, pacing: Pacing?, loops: Loops, surplusUse: DescriptorBudget.Use,
        refused: @escaping @Sendable (SocketError) -> Void,
        accept: @escaping @Sendable (Connection) -> Void
    ) {
        let adopted = ListenerRelay.adopt(descriptor)
        self.descriptor = adopted?.descriptor ?? descriptor
        relay = adopted?.relay
        self.pacing = pacing
        self.surplusUse = surplusUse
        self.loops = loops
        self.refused = refused
        self.accept = accept
    }

    private static func openReserve() -> CInt { unsafe open("/dev/null", O_RDONLY | O_CLOEXEC) }

    func begin(on loop: Loop) {
        self.loop = loop
        loop.watch(descriptor, EPOLLIN.rawValue) { _ in _ = self.take(Acceptor.atOnce) }
    }

    func end() {
        guard !isOver else { return }
        isOver = true
        if relay != nil { shutdown(descriptor, CInt(SHUT_WR)) }
        while take(Acceptor.atOnce) {}
        loop?.unwatch(descriptor)
        loop = nil
        close(descriptor)
        if reserve >= 0 { close(reserve) }
    }

    /// Accepts up to `count` connections; false when no more are waiting.
    private func take(_ count: Int) -> Bool {
        for _ in 0..<count {
            let (socket, error, peer) = next()
            if socket >= 0 {
                let held = ConnectionHolders.held(by: peer.address)
                let isClient = DescriptorBudget.allows(socket, for: .client, held: held)
                guard isClient || DescriptorBudget.allows(socket, for: surplusUse, held: held)
                else {
                    close(socket)
                    tell(.noDescriptor)
                    continue
                }
                if !peer.address.isLoopback { pacing?.resume(on: socket) }
                handOut(socket, peer, as: isClient ? .client : surplusUse, held: held)
                continue
            }
            switch error {
            case EINTR, ECONNABORTED, EPROTO, EPERM: continue
            case EAGAIN: return false
            default: return refuse(SocketError(code: error))
            }
        }
        return true
    }

    private func next() -> (socket: CInt, error: CInt, PeerName) {
        // A relay that was told to end only empties the backlog, so that wait is short.
        if let relay { return relay.accept(from: descriptor, waits: isOver) }
        var bytes = [UInt8](repeating: 0, count: 16)
        var port: UInt16 = 0
        let socket = unsafe weed_accept(descriptor, &bytes, &port)
        let error = errno
        return (socket, error, PeerName(bytes, port: port))
    }

    private func handOut(_ socket: CInt, _ peer: PeerName, as use: DescriptorBudget.Use, held: Int)
    {
        ConnectionHolders.count(1, for: peer.address)
        let loop = loops.next()
        loop.execute { [accept] in
            let connection = Connection(descriptor: socket, peer: peer, loop: loop)
            connection.admittedAs = use
            connection.heldByClient = held
            accept(connection)
            connection.begin()
        }
    }

    /// Rejects the next connection after an accept error, and returns whether one was rejected.
    ///
    /// The spare descriptor is released, so that the connection can be accepted and closed. If the
    /// connection stayed pending, epoll would keep reporting it, and the loop would spin.
    private func refuse(_ error: SocketError) -> Bool {
        tell(error)
        // A relay has taken the connection from the backlog, and it is closed by now.
        guard relay == nil else { return error.code == EMFILE }
        guard reserve >= 0 else {
            pause()
            return false
        }
        close(reserve)
        let socket = Glibc.accept(descriptor, nil, nil)
        if socket >= 0 { close(socket) }
        reserve = Acceptor.openReserve()
        return socket >= 0
    }

    private func tell(_ error: SocketError) {
        let now = Loop.now
        if let lastRefusal, now < lastRefusal + .seconds(1) { return }
        lastRefusal = now
        refused(error)
    }

    /// Suspends accepting briefly, because the spare descriptor could not be reopened.
    private func pause() {
        guard let loop, !isOver else { return }
        loop.unwatch(descriptor)
        loop.after(.milliseconds(100)) { [self] in
            guard !isOver else { return }
            reserve = Acceptor.openReserve()
            begin(on: loop)
        }
    }
}
