import HTTPServer
import Model
import Sockets

/// The pool of HTTP connections of one event loop, confined to that loop.
final class ClientPool {
    /// The connections and queued calls for one address.
    private struct Lane {
        var idle: [ClientConnection] = []
        /// Connections open or being opened.
        var count = 0
        var waiting: [ClientCall] = []
    }

    let loop: Loop
    let limits: HTTPClient.Limits
    private let tls: TLSEndpoint?
    private let silence: SilenceWatch?
    private var lanes: [String: Lane] = [:]
    private var active: [ObjectIdentifier: ClientConnection] = [:]
    /// The calls whose connections are being opened.
    private var dialing: [ObjectIdentifier: ClientCall] = [:]
    private var sweeper: LoopTimer?
    private var isWatching = false
    private var isShutDown = false

    /// How long an idle connection counts as fresh enough for a request that cannot be retried.
    private static let fresh = Duration.seconds(1)
    /// The interval between timeout checks.
    private static let sweepInterval = Duration.milliseconds(500)
    /// The interval between checks of the calls that have a ``ClientRequest/silenceTimeout``.
    private static let watchInterval = Duration.milliseconds(100)

    init(loop: Loop, limits: HTTPClient.Limits, tls: TLSEndpoint?, silence: SilenceWatch?) {
        self.silence = silence
        self.tls = tls
        self.loop = loop
        self.limits = limits
    }

    /// Starts a call on an idle or new connection, or queues it at the connection limit.
    func run(_ call: ClientCall) {
        guard !isShutDown else { return call.fail(.cancelled(call.address)) }
        startSweeping()
        let address = call.address
        if call.request.silenceTimeout != nil, let silence {
            guard !silence.isSilent(address, now: loop.now) else { return call.failUnsent() }
            startWatching(silence)
        }
        if let idle = takeIdle(for: call) {
            if call.mayReuse { return start(call, on: idle) }
            // Start the call later, because starting it may ask the caller for the request body,
            // and `HTTPClient.open` must have returned the call to the caller by then.
            loop.later { [self] in
                if call.isOver { release(idle) } else { start(call, on: idle) }
            }
        } else if lanes[address, default: Lane()].count < limits.connections {
            lanes[address, default: Lane()].count += 1
            connect(call)
        } else if lanes[address, default: Lane()].waiting.count < limits.waiting {
            lanes[address, default: Lane()].waiting.append(call)
            // Close an idle connection that is too old for this call, to make room for a new one.
            lanes[address]?.idle.popLast()?.close()
        } else {
            call.fail(.overloaded(address, limit: limits.waiting))
        }
    }

    /// Removes and returns an idle connection that is suitable for `call`.
    ///
    /// A request that cannot be retried needs a recently used connection, which the server is
    /// unlikely to close.
    private func takeIdle(for call: ClientCall) -> ClientConnection? {
        guard let lane = lanes.index(forKey: call.address) else { return nil }
        // Skip closed connections, which are not reported until the end of this loop iteration.
        while let last = lanes.values[lane].idle.last, !last.isOpen {
            _ = lanes.values[lane].idle.popLast()
        }
        guard let last = lanes.values[lane].idle.last,
            call.mayReuse || last.idleSince + ClientPool.fresh > loop.now
        else { return nil }
        return lanes.values[lane].idle.popLast()
    }

    private func start(_ call: ClientCall, on connection: ClientConnection) {
        active[ObjectIdentifier(connection)] = connection
        connection.start(call)
    }

    private func connect(_ call: ClientCall) {
        let address = call.address
        guard let place = HostPort(address) else {
            closed(address)
            return call.fail(.address(address))
        }
        if let reason = WrongPeers.shared.refusal(of: address, expecting: call.request.identity) {
            // The call fails later, as after a dial, so that a queue of calls causes no recursion.
            return loop.later { [self] in
                call.fail(.connect(address, reason: reason))
                closed(address)
            }
        }
        let host = (limits.tunnel?.proxy ?? place).host
        dialing[ObjectIdentifier(call)] = call
        dial(place) { [self] result in
            dialing[ObjectIdentifier(call)] = nil
            switch result {
            case .success(let connection) where call.isOver || isShutDown:
                call.fail(.cancelled(call.address))
                connection.close()
                closed(address)
            case .success(let connection) where !connection.fitsRequestBudget:
                call.fail(.connect(address, reason: reason(of: .noDescriptor)))
                connection.close()
                closed(address)
            case .success(let connection):
                start(
                    call,
                    on: ClientConnection(connection, pool: self, address: address, host: host)
                )
            case .failure(let error):
                call.fail(.connect(address, reason: error.reason))
                closed(address)
            }
        }
    }

    private func dial(_ place: HostPort, _ then: @escaping Tunnel.Completion) {
        if let tunnel = limits.tunnel {
            return tunnel.connect(to: place, on: loop, within: limits.connect, tls: tls, then)
        }
        loop.connect(host: place.host, port: place.port, within: limits.connect, tls: tls) {
            [self] in
            then($0.mapError { Tunnel.Failure(reason: reason(of: $0)) })
        }
    }

    /// Gives a free connection to the next queued call, or marks it idle.
    func release(_ connection: ClientConnection) {
        active[ObjectIdentifier(connection)] = nil
        guard !connection.isOutdated else { return connection.close() }
        // The lane is missing only if the pool or the connection has been closed.
        guard let lane = lanes.index(forKey: connection.address) else { return connection.close() }
        while let call = lanes.values[lane].waiting.popFirst() {
            if call.isOver { continue }
            return start(call, on: connection)
        }
        connection.idleSince = loop.now
        lanes.values[lane].idle.append(connection)
    }

    /// Closes the idle connections to an address, after another one there led to the wrong place.
    func closeIdle(to address: String) {
        for connection in lanes[address]?.idle ?? [] { connection.close() }
    }

    /// Removes a closed connection.
    func closed(_ connection: ClientConnection) {
        active[ObjectIdentifier(connection)] = nil
        lanes[connection.address]?.idle.removeAll { $0 === connection }
        closed(connection.address)
    }

    /// Frees a connection slot, and uses it for the next queued call.
    private func closed(_ address: String) {
        lanes[address]?.count -= 1
        while let call = lanes[address]?.waiting.popFirst() {
            if call.isOver { continue }
            lanes[address]?.count += 1
            return connect(call)
        }
        if let lane = lanes[address], lane.count <= 0 { lanes[address] = nil }
    }

    private func startSweeping() {
        guard sweeper == nil, !isShutDown else { return }
        sweeper = loop.after(ClientPool.sweepInterval) { [self] in
            sweeper = nil
            sweep(loop.now)
        }
    }

    private func sweep(_ now: ContinuousClock.Instant) {
        for connection in Array(active.values) { connection.sweep(now) }
        for (address, lane) in lanes {
            for connection in lane.idle where connection.idleSince + limits.idle < now {
                connection.close()
            }
            guard lane.waiting.contains(where: { $0.isLate(now) }) else { continue }
            lanes[address]?.waiting.removeAll { $0.isLate(now) }
            for call in lane.waiting where call.isLate(now) {
                call.timeOut(after: call.request.timeout)
            }
        }
        if !lanes.isEmpty { startSweeping() }
    }

    private func startWatching(_ silence: SilenceWatch) {
        guard !isWatching else { return }
        isWatching = true
        loop.after(ClientPool.watchInterval) { [self] in
            isWatching = false
            if !isShutDown, watch(silence) { startWatching(silence) }
        }
    }

    /// Has the servers pinged that keep calls waiting, and fails the calls to silent ones.
    ///
    /// - Returns: Whether any call has a ``ClientRequest/silenceTimeout``.
    private func watch(_ silence: SilenceWatch) -> Bool {
        let now = loop.now
        let connections = Array(active.values) + lanes.values.flatMap(\.idle)
        var signs: [String: ContinuousClock.Instant] = [:]
        for connection in connections {
            guard let time = connection.lastSignOfLife(now) else { continue }
            signs[connection.address] = max(time, signs[connection.address] ?? time)
        }
        for (address, time) in signs { silence.noteSignOfLife(from: address, at: time) }
        let unsent = (dialing.values + lanes.values.flatMap(\.waiting)).filter(\.isWatched)
        let sent = connections.compactMap(\.call).filter(\.isWatched)
        let waiting = (unsent + sent).filter { $0.quietTime(now) >= SilenceWatch.requestWait }
        for address in Set(waiting.map(\.address)) { silence.suspect(address, on: loop) }
        for call in unsent where silence.isSilent(call.address, now: now) { call.failUnsent() }
        for connection in connections {
            guard let call = connection.call, let limit = call.request.silenceTimeout,
                call.isWatched, call.quietTime(now) >= limit,
                silence.isSilent(call.address, now: now)
            else { continue }
            connection.abort { $0.timeOut(after: $0.quietTime(now)) }
        }
        return !unsent.isEmpty || !sent.isEmpty
    }

    func shutdown() {
        isShutDown = true
        sweeper?.cancel()
        sweeper = nil
        let lanes = lanes
        let active = active
        self.lanes = [:]
        for lane in lanes.values {
            for call in lane.waiting { call.fail(.cancelled(call.address)) }
            for connection in lane.idle { connection.close() }
        }
        for connection in active.values { connection.close() }
    }

    private func reason(of error: SocketError) -> String {
        guard error.isTimeout else { return "\(error)" }
        let (seconds, attoseconds) = limits.connect.components
        return "timed out after \(seconds * 1000 + attoseconds / 1_000_000_000_000_000) ms"
    }
}

extension Array {
    fileprivate mutating func popFirst() -> Element? { isEmpty ? nil : removeFirst() }
}
