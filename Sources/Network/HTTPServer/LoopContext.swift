import Bytes
import Log
import Metrics
import Sockets

/// The clock, date, buffer pools and timers that the connections of one event loop share.
///
/// An instance is used only on its loop.
final class LoopContext {
    let loop: Loop
    let limits: Limits
    let logger: Logger
    let takeover: Takeover?
    let identity: LocalIdentity?
    /// The request statistics, or `nil` if they are disabled.
    private(set) var counter: TrafficCounter?
    /// The access log, or `nil` if it is disabled.
    let recorder: AccessRecorder?
    let proxies: TrustedProxies
    /// The requests since the last sweep, which passes them to `meter`.
    var unmetered = RequestMeter.Counts()
    private let meter: RequestMeter?
    let handler: any RequestHandler
    private let wallClock: () -> Int64
    /// The generator of request ids, or `nil` if they are disabled.
    var requestIDGenerator: RequestIDGenerator?

    /// The coarse clock for timeouts, advanced by each sweep (the periodic timeout check).
    ///
    /// Each step is capped, so that a stalled loop does not time out its clients.
    private(set) var clock = Duration.zero
    /// Whether the server is shutting down, so that connections close after their next response.
    private(set) var isDraining = false
    /// Whether shutdown has reached the point at which idle connections are closed.
    private(set) var closesIdle = false

    private var latestDateLine: [UInt8] = []
    private var latestOKLines: [UInt8] = []
    /// The Unix time in `latestDateLine` and `latestOKLines`.
    private(set) var dateSecond = Int64.min

    private var connections: [ConnectionHandler] = []
    private var scratch = BufferPool()
    private var record = BufferPool()
    private var heads = BufferPool()
    private var bodies = BufferPool()
    /// A spare ``Exchange``, reused for the next request to avoid an allocation.
    private var exchange: Exchange?
    private var lastSweep = Loop.now
    private var sweeper: LoopTimer?
    private var whenEmpty: [() -> Void] = []

    init(
        loop: Loop, limits: Limits, handler: any RequestHandler, logger: Logger,
        takeover: Takeover? = nil, addsRequestIDs: Bool = false, isMeasured: Bool = false,
        identity: LocalIdentity? = nil, accessLog: AccessLog? = nil,
        proxies: TrustedProxies = TrustedProxies(), meter: RequestMeter? = nil,
        wallClock: @escaping () -> Int64 = currentUnixSeconds
    ) {
        requestIDGenerator = addsRequestIDs ? RequestIDGenerator() : nil
        self.loop = loop
        self.limits = limits
        self.handler = handler
        self.logger = logger
        self.takeover = takeover
        self.identity = identity
        self.proxies = proxies
        self.meter = meter
        counter = isMeasured ? TrafficCounter() : nil
        recorder = accessLog.map(AccessRecorder.init)
        self.wallClock = wallClock
    }

    // MARK: - Requests

    func handle(_ request: HTTPRequest, of connection: ConnectionHandler) {
        let id = connection.requestID
        // Remove the spare exchange while it is in use, because this method can be re-entered.
        var exchange = self.exchange ?? Exchange(connection: connection, id: id)
        self.exchange = nil
        exchange.begin(connection, id)
        handler.handle(request, exchange)
        // A request handler that has retained the exchange will respond later.
        guard isKnownUniquelyReferenced(&exchange) else { return }
        if exchange.end() { connection.abandon(id) }
        self.exchange = exchange
    }

    /// Copies a request's head (request line and headers), the first `count` bytes, into a pooled
    /// buffer.
    func copyHead(_ bytes: borrowing Span<UInt8>, _ count: Int) -> ByteBuffer {
        unsafe heads.copy(bytes.extracting(0..<count).bytes)
    }

    /// Like ``copyHead(_:_:)``, for a small body.
    func copyBody(_ body: ByteBuffer) -> ByteBuffer { bodies.copy(body.readableBytesSpan) }

    // MARK: - Dates

    /// The `Date` header line for the current second.
    ///
    /// The clock is read every time, because a stale date could precede a file's `Last-Modified`.
    var dateLine: [UInt8] {
        refreshDate()
        return latestDateLine
    }
    /// The preformatted `200 OK` status line and `Date` header.
    var okLines: [UInt8] {
        refreshDate()
        return latestOKLines
    }

    private func refreshDate() {
        let second = wallClock()
        guard second != dateSecond else { return }
        dateSecond = second
        latestDateLine = Array("Date: \(HTTPDate.format(unixSeconds: second))\r\n".utf8)
        latestOKLines = Array("HTTP/1.1 200 OK\r\n".utf8) + latestDateLine
    }

    // MARK: - Buffers

    /// Takes an empty scratch buffer, in which a response is assembled, from its pool.
    func takeScratch(capacity: Int) -> ByteBuffer {
        scratch.take(capacity: capacity)
    }

    func keepScratch(_ buffer: consuming ByteBuffer) {
        scratch.keep(buffer)
    }

    /// Takes an empty buffer for reading a needle (record), with room in front for the response
    /// head.
    func takeRecord(capacity: Int) -> ByteBuffer {
        var buffer = record.take(capacity: Limits.headRoom + capacity)
        buffer.moveWriterIndex(to: Limits.headRoom)
        buffer.moveReaderIndex(to: Limits.headRoom)
        return buffer
    }

    func keepRecord(_ buffer: consuming ByteBuffer) {
        record.keep(buffer)
    }

    // MARK: - Connections

    func add(_ connection: ConnectionHandler) {
        connection.slot = connections.count
        connections.append(connection)
    }

    func remove(_ connection: ConnectionHandler) {
        let slot = connection.slot
        guard slot >= 0, slot < connections.count, connections[slot] === connection else { return }
        connection.slot = -1
        if exchange?.connection === connection { exchange = nil }
        let last = connections.removeLast()
        if last !== connection {
            connections[slot] = last
            last.slot = slot
        }
        notifyIfEmpty()
    }

    private func notifyIfEmpty() {
        guard connections.isEmpty else { return }
        let waiting = whenEmpty
        whenEmpty = []
        for then in waiting { then() }
    }

    /// Records the latency of a request that was timed.
    func count(_ method: MethodCode, _ status: Int, nanoseconds: UInt64) {
        unmetered.latency.add(nanoseconds: nanoseconds)
        counter?.count(method, status, nanoseconds: nanoseconds)
    }

    /// Enables request statistics.
    func measure() { if counter == nil { counter = TrafficCounter() } }

    var traffic: Traffic { counter?.traffic(connections) ?? Traffic() }

    // MARK: - Time

    /// Starts the periodic timer that enforces all timeouts.
    func startSweeping() {
        lastSweep = loop.now
        sweeper = loop.every(limits.sweepInterval) { [self] in
            let now = loop.now
            sweep(elapsed: now - lastSweep)
            lastSweep = now
        }
    }

    /// Advances the clock and checks the timeouts of every connection.
    func sweep(elapsed: Duration) {
        clock += min(elapsed, limits.sweepInterval * 2)
        // Iterate backwards, because removing a connection moves the last one into its slot.
        var index = connections.count - 1
        while index >= 0 {
            if index < connections.count { connections[index].sweep() }
            index -= 1
        }
        recorder?.flush()
        meter?.add(unmetered)
        unmetered = RequestMeter.Counts()
    }

    /// Closes all connections gracefully and calls `then` when none is left.
    ///
    /// Active connections close after their next response, idle ones after
    /// `limits.lastRequestTime`, and the rest after `grace`.
    func drain(grace: Duration, _ then: @escaping () -> Void) {
        isDraining = true
        loop.after(limits.lastRequestTime) { [self] in
            closesIdle = true
            for connection in connections { connection.closeIfIdle() }
        }
        let cut = loop.after(grace) { [self] in
            for connection in connections { connection.close() }
        }
        whenEmpty.append {
            cut.cancel()
            then()
        }
        notifyIfEmpty()
    }

    /// Stops the timer and releases the spare exchange, which retains a connection.
    func stop() {
        sweeper?.cancel()
        sweeper = nil
        recorder?.flush()
        exchange = nil
    }
}
