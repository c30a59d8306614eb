internal import Bytes
internal import Log
internal import Sockets

/// What the connections of one event loop share: clock, date, scratch buffers, timers.
///
/// Used on that loop only.
final class LoopContext {
    let loop: Loop
    let limits: Limits
    let logger: Logger
    let takeover: Takeover?
    /// Counts answers, if somebody asks for that.
    private(set) var counter: TrafficCounter?
    private let handler: any RequestHandler
    private let wallClock: () -> Int64
    /// Tells answers apart; `nil` when they have no names.
    var answerName: AnswerName?

    /// Advances with the sweeps, and never by much at once: a loop that was held up does not take
    /// its clients for slow.
    private(set) var clock = Duration.zero
    /// Whether each connection gets one more answer at most.
    private(set) var isDraining = false
    /// Whether connections without a request are closed.
    private(set) var closesIdle = false

    private var latestDateLine: [UInt8] = []
    private var latestOKLines: [UInt8] = []
    /// The second that both tell.
    private(set) var dateSecond = Int64.min

    private var connections: [ConnectionHandler] = []
    private var scratch = SpareBuffers()
    private var record = SpareBuffers()
    private var heads = SpareBuffers()
    private var bodies = SpareBuffers()
    /// The last exchange, used again when its handler has let go of it.
    private var exchange: Exchange?
    private var lastSweep = Loop.now
    private var sweeper: LoopTimer?
    private var whenEmpty: [() -> Void] = []

    init(
        loop: Loop, limits: Limits, handler: any RequestHandler, logger: Logger,
        takeover: Takeover? = nil, namesAnswers: Bool = false, isMeasured: Bool = false,
        wallClock: @escaping () -> Int64 = currentUnixSeconds
    ) {
        answerName = namesAnswers ? AnswerName() : nil
        self.loop = loop
        self.limits = limits
        self.handler = handler
        self.logger = logger
        self.takeover = takeover
        counter = isMeasured ? TrafficCounter() : nil
        self.wallClock = wallClock
    }

    // MARK: - Requests

    /// Gives a request to the handler.
    func handle(_ request: HTTPRequest, of connection: ConnectionHandler) {
        let id = connection.requestID
        // Taken out meanwhile: what the handler does can lead to another request.
        var exchange = self.exchange ?? Exchange(connection: connection, id: id)
        self.exchange = nil
        exchange.begin(connection, id)
        handler.handle(request, exchange)
        // Whoever still holds it answers later.
        guard isKnownUniquelyReferenced(&exchange) else { return }
        if exchange.end() { connection.abandon(id) }
        self.exchange = exchange
    }

    /// The first `count` bytes in memory of their own, that of an earlier head which nobody has kept.
    func copyHead(_ bytes: borrowing Span<UInt8>, _ count: Int) -> ByteBuffer {
        unsafe heads.copy(bytes.extracting(0..<count).bytes)
    }

    /// Like ``copyHead(_:_:)``, for a small body.
    func copyBody(_ body: ByteBuffer) -> ByteBuffer { bodies.copy(body.readableBytesSpan) }

    // MARK: - Dates

    /// `Date: …` and its line end, of this second: an answer must not be older than the file in it.
    var dateLine: [UInt8] {
        refreshDate()
        return latestDateLine
    }
    /// Status line and date of the most frequent answer.
    var okLines: [UInt8] {
        refreshDate()
        return latestOKLines
    }

    private func refreshDate() {
        let second = wallClock()
        guard second != dateSecond else { return }
        dateSecond = second
        latestDateLine =
            Array("Date: ".utf8) + HTTPDate.bytes(unixSeconds: second) + Array("\r\n".utf8)
        latestOKLines = Array("HTTP/1.1 200 OK\r\n".utf8) + latestDateLine
    }

    // MARK: - Buffers

    /// A cleared buffer for answers; the last one again when its bytes have left.
    func takeScratch(capacity: Int) -> ByteBuffer {
        scratch.take(capacity: capacity)
    }

    /// Keeps a buffer for the next answer.
    func keepScratch(_ buffer: consuming ByteBuffer) {
        scratch.keep(buffer)
    }

    /// A cleared buffer for a record, with room for a head in front of it.
    func takeRecord(capacity: Int) -> ByteBuffer {
        var buffer = record.take(capacity: Limits.headRoom + capacity)
        buffer.moveWriterIndex(to: Limits.headRoom)
        buffer.moveReaderIndex(to: Limits.headRoom)
        return buffer
    }

    /// Keeps a buffer for the next record.
    func keepRecord(_ buffer: consuming ByteBuffer) {
        record.keep(buffer)
    }

    // MARK: - Connections

    /// Registers a connection.
    func add(_ connection: ConnectionHandler) {
        connection.slot = connections.count
        connections.append(connection)
    }

    /// Forgets a connection.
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
        tellIfEmpty()
    }

    private func tellIfEmpty() {
        guard connections.isEmpty else { return }
        let waiting = whenEmpty
        whenEmpty = []
        for then in waiting { then() }
    }

    /// Requests on this loop that are about `subject` and have no whole answer.
    func underWay(_ subject: UInt64) -> Int {
        connections.count { $0.phase == .serving && $0.subject == subject }
    }

    /// Counts answers from here on.
    func measure() { if counter == nil { counter = TrafficCounter() } }

    /// What was answered on this loop so far.
    var traffic: Traffic { counter?.traffic(connections) ?? Traffic() }

    // MARK: - Time

    /// Starts the timer behind every time limit.
    func startSweeping() {
        lastSweep = loop.now
        sweeper = loop.every(limits.sweepInterval) { [self] in
            let now = loop.now
            sweep(elapsed: now - lastSweep)
            lastSweep = now
        }
    }

    /// Advances the clock and lets every connection look at its time limits.
    func sweep(elapsed: Duration) {
        clock += min(elapsed, limits.sweepInterval * 2)
        // From the end: a connection that closes removes itself and moves the last one into its
        // place.
        var index = connections.count - 1
        while index >= 0 {
            if index < connections.count { connections[index].sweep() }
            index -= 1
        }
    }

    /// Closes every connection after its next answer, idle ones after the time `limits` give them, and all that
    /// are left after `grace`; calls `then` when there is none.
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
        tellIfEmpty()
    }

    /// Ends the timer, and lets go of the last connection.
    func stop() {
        sweeper?.cancel()
        sweeper = nil
        exchange = nil
    }
}
