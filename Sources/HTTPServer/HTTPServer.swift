public import Log
public import Sockets
internal import Synchronization

/// Answers requests.
///
/// One instance serves every connection of a server, on all event loops at once.
public protocol RequestHandler: Sendable {
    /// Called on the event loop when the head is complete; must not block.
    ///
    /// The answer may be sent at once or later. A body that the handler does not read is drained or
    /// the connection closed.
    func handle(_ request: HTTPRequest, _ exchange: Exchange)
}

/// An HTTP/1.1 server.
public final class HTTPServer: Sendable {
    private let listener: Listener
    private let isOver = Atomic(false)
    private let contexts: PerLoop<LoopContext>
    private let loops: [Loop]

    private init(listener: Listener, contexts: PerLoop<LoopContext>, loops: [Loop]) {
        self.listener = listener
        self.contexts = contexts
        self.loops = loops
    }

    /// Binds `host:port` (port 0 picks a free one) and serves until `shutdown`.
    ///
    /// `takeover` gets the connections that begin with its bytes. `namesAnswers` gives each answer an
    /// `X-Amz-Request-Id`: that of its request, or one made here. With `isMeasured` ``traffic()`` has something to
    /// say. `tls` secures the port.
    /// Throws what binding throws.
    public static func start(
        host: String, port: Int, loops: Loops, limits: Limits = Limits(),
        logger: Logger, takeover: Takeover? = nil, namesAnswers: Bool = false,
        isMeasured: Bool = false, tls: TLSEndpoint? = nil,
        handler: any RequestHandler
    ) async throws(SocketError) -> HTTPServer {
        let contexts = PerLoop(loops) { loop in
            LoopContext(
                loop: loop, limits: limits, handler: handler, logger: logger, takeover: takeover,
                namesAnswers: namesAnswers, isMeasured: isMeasured)
        }
        let entrance = Entrance(contexts: contexts, limit: limits.possibleConnections)
        let listener = try await Listener.start(
            host: host, port: port, on: loops,
            tls: tls.map { TLSAcceptor($0, secondary: takeover?.secondary) },
            refused: { error in
                logger.warning("connections refused", metadata: ["reason": "\(error)"])
            }, accept: { entrance.begin($0) })
        for loop in loops.all { loop.execute { contexts[loop].startSweeping() } }
        return HTTPServer(listener: listener, contexts: contexts, loops: loops.all)
    }

    /// The port bound; 0 after `shutdown`.
    public var port: Int { isOver.load(ordering: .relaxed) ? 0 : listener.port }

    /// Counts answers from here on, if none were counted before.
    public func measure() {
        for loop in loops { loop.execute { [contexts] in contexts[loop].measure() } }
    }

    /// What was answered so far.
    public func traffic() async -> Traffic {
        var sum = Traffic()
        for traffic in await ask({ $0.traffic }) { sum.add(traffic) }
        return sum
    }

    /// How many requests about a subject are under way; see ``Exchange/subject``.
    ///
    /// Those that handlers have taken before the call are counted, whichever loop they are on.
    public func underWay(_ subject: UInt64) async -> Int {
        await ask { $0.underWay(subject) }.reduce(0, +)
    }

    /// Asks one loop after the other.
    private func ask<Answer: Sendable>(
        _ question: @escaping @Sendable (LoopContext) -> Answer
    ) async -> [Answer] {
        var answers: [Answer] = []
        for loop in loops where !isOver.load(ordering: .relaxed) {
            answers.append(
                await withCheckedContinuation { continuation in
                    loop.execute { [contexts] in
                        continuation.resume(returning: question(contexts[loop]))
                    }
                })
        }
        return answers
    }

    /// Stops accepting, lets answers under way finish for at most `grace`, then closes everything.
    public func shutdown(grace: Duration) async {
        isOver.store(true, ordering: .relaxed)
        await listener.close()
        await withCheckedContinuation { continuation in
            let left = Countdown(loops.count) { continuation.resume() }
            // all at once: their clients are to have the same time
            for loop in loops {
                loop.execute { [contexts] in
                    contexts[loop].drain(grace: grace) {
                        contexts[loop].stop()
                        left.leave()
                    }
                }
            }
        }
    }
}

/// Calls back when so many have left.
private final class Countdown: Sendable {
    private let count: Atomic<Int>
    private let then: @Sendable () -> Void

    init(_ count: Int, _ then: @escaping @Sendable () -> Void) {
        self.count = Atomic(count)
        self.then = then
    }

    func leave() {
        if count.wrappingSubtract(1, ordering: .acquiringAndReleasing).newValue == 0 { then() }
    }
}
