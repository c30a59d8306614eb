import HTTPClient
import HTTPServer
import Bytes
import Model
import Sockets
import Synchronization

/// What a master that does not lead does with requests that only the leader answers: it passes them on,
/// once, and brings back what the leader answers.
extension MasterHandler {
    /// Bytes of a body that is passed on; the leader has limits of its own.
    static let passedBytes: UInt64 = 1 << 30
    /// How long nothing may move before a request that was passed on fails: as long as the slowest
    /// answer of a leader takes, a vacuum that was asked for apart.
    static let forwardTimeout = Duration.seconds(70)

    /// Passes a request on to the leader; called on the exchange's event loop.
    func passOn(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange) {
        // Masters that disagree about who leads would send it round in circles.
        guard !request.hasHeader("x-weed-forwarded") else {
            return serveSoon(route, request, exchange, since: .now)
        }
        passOn(route, request, exchange, since: .now, failed: nil)
    }

    /// Answers a request that another master passed on to this one before it serves.
    ///
    /// In a handover it waits a moment, in place of being asked again and again.
    private func serveSoon(
        _ route: Route, _ request: HTTPRequest, _ exchange: Exchange,
        since start: ContinuousClock.Instant
    ) {
        let left = core.timeLeftForLeader(since: start - MasterCore.leaderTimeout)
        guard core.isElected, left > .zero else {
            return noLeader(request, exchange, isPassedOn: true)
        }
        Task {
            await core.standingNews.wait(within: left) { !core.isElected }
            exchange.loop.execute {
                guard core.isLeading else {
                    return serveSoon(route, request, exchange, since: start)
                }
                serve(route, request, exchange)
            }
        }
    }

    /// `start` is when the wait for a leader began, `failed` what the last one that was asked gave.
    private func passOn(
        _ route: Route, _ request: HTTPRequest, _ exchange: Exchange,
        since start: ContinuousClock.Instant, failed: (leader: String, reply: Reply)?
    ) {
        if core.isLeading || core.leader == nil && isRemembered(route, request) {
            return serve(route, request, exchange)
        }
        let left = core.timeLeftForLeader(since: start)
        let isOver = left <= .zero
        if let leader = core.leader?.http, leader != failed?.leader || isOver {
            return PassedRequest(
                self, request, exchange, leader, isRepeatable: !isOver && route.isRepeatable
            ) { reply, mayRepeat in
                guard mayRepeat, !isOver else {
                    guard !isRemembered(route, request) else {
                        return serve(route, request, exchange)
                    }
                    return reply.send(request, exchange)
                }
                // The wait for another leader begins when the first one fails.
                passOn(
                    route, request, exchange, since: failed == nil ? .now : start,
                    failed: (leader, reply))
            }.start()
        }
        guard !isOver else { return noLeader(request, exchange, isPassedOn: false) }
        Task {
            // A leader that was just elected does not answer for a moment.
            let seen = core.leader
            let pause = seen == nil ? left : min(left, MasterCore.leaderPause)
            await core.standingNews.wait(within: pause) { core.isLeading || core.leader != seen }
            exchange.loop.execute {
                passOn(route, request, exchange, since: start, failed: failed.map { ("", $0.1) })
            }
        }
    }

    /// There is no leader to answer.
    private func noLeader(_ request: HTTPRequest, _ exchange: Exchange, isPassedOn: Bool) {
        let pretty = !(request.query["pretty"] ?? "").isEmpty
        let text =
            isPassedOn ? "this master is not the leader: \(core.whyNotLeader)" : core.whyNotLeader
        var reply = Reply.error(503, text, pretty: pretty)
        reply.retryAfter = 1
        reply.isNotLeading = isPassedOn
        reply.send(request, exchange)
    }
}

/// Requests that are with the leader, by event loop: when another leads, they are asked there.
final class PassedRequests: Sendable {
    /// Those of one event loop.
    final class Lane {
        fileprivate var requests: [ObjectIdentifier: PassedRequest] = [:]

        func add(_ request: PassedRequest) { requests[ObjectIdentifier(request)] = request }
        func remove(_ request: PassedRequest) { requests[ObjectIdentifier(request)] = nil }
    }

    private let loops: Loops
    private let lanes: PerLoop<Lane>

    /// Requests on some event loops.
    init(loops: Loops) {
        self.loops = loops
        lanes = PerLoop(loops) { _ in Lane() }
    }

    /// The requests of an event loop; called there.
    func lane(_ loop: Loop) -> Lane { lanes[loop] }

    /// Takes back what is with a master that does not lead any more, whenever that changes; returns
    /// when the task is cancelled.
    func follow(_ core: MasterCore) async {
        while !Task.isCancelled {
            let seen = core.leader?.http
            for loop in loops.all {
                loop.execute { [self] in
                    for request in Array(lane(loop).requests.values) { request.leaderChanged(seen) }
                }
            }
            await core.standingNews.wait(within: nil) { core.leader?.http != seen }
        }
    }
}
