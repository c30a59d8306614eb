public import Log
public import Sockets
import Synchronization

/// Handles HTTP requests.
///
/// One instance serves every connection of a server, on all event loops at once.
public protocol RequestHandler: Sendable {
    /// Called on the event loop once the request's headers have arrived; must not block.
    ///
    /// The handler may respond immediately or later. If it does not read the body, the server
    /// drains the body or closes the connection.
    func handle(_ request: HTTPRequest, _ exchange: Exchange)

    /// Returns why to give up a request that has waited this long for the handler, or `nil` to wait on.
    ///
    /// The server asks about once a second, on the request's event loop. It sends the reason with
    /// status 503 for a read and 500 otherwise, or closes the connection if the response has begun.
    func reasonToGiveUp(after wait: Duration) -> String?
}

extension RequestHandler {
    /// Gives up no request, which suits a handler whose waits all have their own limits.
    public func reasonToGiveUp(after wait: Duration) -> String? { nil }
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
    /// `takeover` is a second protocol on the same port, such as Raft, which is recognized by the
    /// first bytes of a connection. `addsRequestIDs` adds an `X-Amz-Request-Id` to each response,
    /// echoed from the request or generated. `isMeasured` enables ``traffic()``, and `tls` secures
    /// the port. With an `identity`, requests that were meant for another server get 421 and never
    /// reach `handler`. `accessLog` gets a line for each request. Throws if the port cannot be bound.
    public static func start(
        host: String, port: Int, loops: Loops, limits: Limits = Limits(),
        logger: Logger, takeover: Takeover? = nil, addsRequestIDs: Bool = false,
        isMeasured: Bool = false, tls: TLSEndpoint? = nil, identity: LocalIdentity? = nil,
        accessLog: AccessLog? = nil, proxies: TrustedProxies = TrustedProxies(),
        meter: RequestMeter? = nil, handler: any RequestHandler
    ) async throws(SocketError) -> HTTPServer {
        let contexts = PerLoop(loops) { loop in
            LoopContext(
                loop: loop, limits: limits, handler: handler, logger: logger, takeover: takeover,
                addsRequestIDs: addsRequestIDs, isMeasured: isMeasured, identity: identity,
                accessLog: accessLog, proxies: proxies, meter: meter)
        }
        let entrance = ConnectionGate(contexts: contexts, limit: limits.connections, logger: logger)
        let listener = try await Listener.start(
            host: host, port: port, on: loops,
            tls: tls.map { TLSAcceptor($0, secondary: takeover?.secondary) },
            refused: { entrance.noteRefusal("\($0)") }, accept: { entrance.begin($0) })
        for loop in loops.all { loop.execute { contexts[loop].startSweeping() } }
        return HTTPServer(listener: listener, contexts: contexts, loops: loops.all)
    }

    /// The port bound; 0 after `shutdown`.
    public var port: Int { isOver.load(ordering: .relaxed) ? 0 : listener.port }

    /// Starts collecting request statistics, if they are not enabled yet.
    public func measure() {
        for loop in loops { loop.execute { [contexts] in contexts[loop].measure() } }
    }

    /// Returns the request statistics, summed over all event loops.
    public func traffic() async -> Traffic {
        var sum = Traffic()
        for traffic in await ask({ $0.traffic }) { sum.add(traffic) }
        return sum
    }

    /// Runs `question` on each event loop in sequence and returns the results.
    private func ask<Response: Sendable>(
        _ question: @escaping @Sendable (LoopContext) -> Response
    ) async -> [Response] {
        var responses: [Response] = []
        for loop in loops where !isOver.load(ordering: .relaxed) {
            responses.append(
                await withCheckedContinuation { continuation in
                    loop.execute { [contexts] in
                        continuation.resume(returning: question(contexts[loop]))
                    }
                })
        }
        return responses
    }

    /// Stops accepting, waits up to `grace` for in-flight requests, then closes all connections.
    public func shutdown(grace: Duration) async {
        isOver.store(true, ordering: .relaxed)
        await listener.close()
        await withCheckedContinuation { continuation in
            let left = Countdown(loops.count) { continuation.resume() }
            // Drain the loops concurrently, so that all clients get the same grace period.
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

/// A latch that runs a callback after `count` calls of `leave()`.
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
