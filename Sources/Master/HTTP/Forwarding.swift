import Access
import HTTPClient
import HTTPServer
import Bytes
import Model
import Sockets
import Synchronization

/// A follower forwards leader-only requests to the leader, and relays the response.
extension MasterHandler {
    /// The maximum size of a forwarded body; the leader applies its own limits.
    private static let forwardedBodyLimit: UInt64 = 1 << 30
    /// How long a forwarded request may make no progress before it fails; only a manual vacuum can
    /// need longer.
    static let forwardTimeout = Duration.seconds(70)
    /// The headers that are not relayed in either direction.
    private static let localHeaders = ProxyRequest.localHeaders.union(["x-weed-not-leader"])

    /// Forwards a request to the leader; called on the exchange's event loop.
    func forward(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange) {
        // A request is forwarded only once, or masters that disagree about the leader would form a loop.
        guard !request.hasHeader("x-weed-forwarded") else {
            return serveOnceLeading(route, request, exchange, since: .now)
        }
        forward(route, request, exchange, since: .now, failed: nil)
    }

    /// Handles a forwarded request that arrived while this master is not serving as leader.
    ///
    /// If this master was just elected, it delays the request until it is ready to serve, so that
    /// the follower need not retry. Otherwise it responds with 503.
    private func serveOnceLeading(
        _ route: Route, _ request: HTTPRequest, _ exchange: Exchange,
        since start: ContinuousClock.Instant
    ) {
        let left = core.masters.timeLeftForLeader(since: start - MasterGroup.leaderTimeout)
        guard core.masters.isElected, left > .zero else {
            return noLeader(request, exchange, isForwarded: true)
        }
        Task {
            await core.masters.raftStatusChanged.wait(within: left) { !core.masters.isElected }
            exchange.loop.execute {
                guard core.isLeading else {
                    return serveOnceLeading(route, request, exchange, since: start)
                }
                serve(route, request, exchange)
            }
        }
    }

    /// Forwards a request, and retries until the wait for a leader times out.
    ///
    /// `start` is when that wait began, and `failed` is the result of the previous attempt.
    private func forward(
        _ route: Route, _ request: HTTPRequest, _ exchange: Exchange,
        since start: ContinuousClock.Instant, failed: (leader: String, reply: Reply)?
    ) {
        if core.isLeading || (core.leader == nil && canServeWithoutLeader(route, request)) {
            return serve(route, request, exchange)
        }
        let left = core.masters.timeLeftForLeader(since: start)
        let isOver = left <= .zero
        if let leader = core.leader, leader.http != failed?.leader || isOver {
            return send(
                route, request, exchange, to: leader, isRepeatable: !isOver && route.isRepeatable
            ) { reply, mayRepeat in
                guard mayRepeat, !isOver else {
                    guard !canServeWithoutLeader(route, request) else {
                        return serve(route, request, exchange)
                    }
                    return reply.send(request, exchange)
                }
                // The wait for another leader begins when the first one fails.
                forward(
                    route, request, exchange, since: failed == nil ? .now : start,
                    failed: (leader.http, reply))
            }
        }
        guard !isOver else { return noLeader(request, exchange, isForwarded: false) }
        Task {
            // A newly elected leader needs a moment before it serves requests.
            let seen = core.leader
            let pause = seen == nil ? left : min(left, MasterGroup.leaderPause)
            await core.masters.raftStatusChanged.wait(within: pause) {
                core.isLeading || core.leader != seen
            }
            exchange.loop.execute {
                forward(route, request, exchange, since: start, failed: failed.map { ("", $0.1) })
            }
        }
    }

    /// Makes one attempt to have `leader` serve a request.
    ///
    /// `isRepeatable` says that executing the request twice is harmless. If there is no response to relay,
    /// `onFailure` receives an error reply and whether the request may be sent to another master.
    private func send(
        _ route: Route, _ request: HTTPRequest, _ exchange: Exchange, to address: PeerAddress,
        isRepeatable: Bool,
        onFailure: @escaping (Reply, _ mayRepeat: Bool) -> Void
    ) {
        let leader = address.http
        let proxy = ProxyRequest(
            exchange, bodyLimit: Self.forwardedBodyLimit, expectsContinue: request.hasBody)
        let lane = clients.forwarded.lane(exchange.loop)
        let id = ObjectIdentifier(proxy)
        func fail(_ text: String, mayRepeat: Bool) {
            var reply = Reply.error(503, text)
            reply.retryAfter = 1
            onFailure(reply, mayRepeat && !proxy.hasReadBody)
        }
        if isRepeatable {
            lane.observers[id] = { current in
                // A deposed leader may never respond.
                guard current != leader, proxy.cancelIfPending() else { return }
                lane.observers[id] = nil
                fail("\(leader) is no longer the leader", mayRepeat: true)
            }
        }
        let vouches =
            route.permission == .anyone
            && RequestAdmission(route, request, exchange, core).isClientAdmitted
        proxy.send(message(for: request, to: address, vouches: vouches), over: clients.leader) {
            head in
            lane.observers[id] = nil
            if head.header("x-weed-not-leader") != nil {
                proxy.discard(head)
                fail("\(leader) is no longer the leader", mayRepeat: true)
            } else if request.method != .head, let length = head.contentLength,
                length <= ProxyRequest.collectLimit
            {
                proxy.collect(head) {
                    Self.relay(head, length == 0 ? .empty : .bytes($0.body), exchange)
                }
            } else {
                Self.relay(head, proxy.stream(head), exchange)
            }
        } onFailure: { failure in
            lane.observers[id] = nil
            switch failure {
            case .upstream(let error):
                fail("the leader \(leader) is not responding: \(error)", mayRepeat: isRepeatable)
            case .clientBody(let error):
                guard error.canRespond else { return }
                Reply.error(Int(error.status.code), error.description).send(request, exchange)
            }
        }
    }

    /// With `vouches`, the message tells the leader that the client is admitted.
    private func message(for request: HTTPRequest, to address: PeerAddress, vouches: Bool)
        -> ClientRequest
    {
        let leader = address.http
        var headers = request.headers.filter { !Self.localHeaders.contains($0.name.lowercased()) }
        headers.append(("X-Weed-Forwarded", core.masters.nodeName))
        if vouches { headers.append(("X-Weed-Forwarded", RequestAdmission.admittedMark)) }
        if request.isChunked {
            headers.append(("Transfer-Encoding", "chunked"))
        } else if let length = request.contentLength {
            headers.append(("Content-Length", "\(length)"))
        }
        // The body stays unread until the leader accepts it, so that another master can still be tried.
        if request.hasBody { headers.append(("Expect", "100-continue")) }
        let path = request.hasQuery ? "\(request.path)?\(request.rawQuery)" : request.path
        var message = ClientRequest(
            address: leader,
            head: ClientRequest.head("\(request.method)", path, to: leader, headers: headers),
            body: request.hasBody ? .pushed(isChunked: request.isChunked) : .none)
        message.identity = address.identity
        message.isHead = request.method == .head
        message.timeout = Self.forwardTimeout
        return message
    }

    private static func relay(_ head: ResponseHead, _ body: ResponseBody, _ exchange: Exchange) {
        let relayed = head.headers.filter { !localHeaders.contains($0.name.lowercased()) }
        exchange.respond(HTTPStatus(head.status), body: body) { headers in
            for (name, value) in relayed { headers.add(name: name, value) }
        }
    }

    /// Responds with 503 because no leader is available.
    ///
    /// With `isForwarded`, the response tells the forwarding master that this master is not the
    /// leader.
    private func noLeader(_ request: HTTPRequest, _ exchange: Exchange, isForwarded: Bool) {
        let pretty = !(request.query["pretty"] ?? "").isEmpty
        let text =
            isForwarded ? "this master is not the leader: \(core.whyNotLeader)" : core.whyNotLeader
        var reply = Reply.error(503, text, pretty: pretty)
        reply.retryAfter = 1
        reply.isNotLeading = isForwarded
        reply.send(request, exchange)
    }
}

/// Tracks repeatable requests that await the leader's response, so that they are retried when the leader changes.
final class ForwardedRequests: Sendable {
    /// The pending requests of one event loop; accessed only on that loop.
    final class Lane {
        /// For each request, a closure that takes the address of the current leader.
        fileprivate var observers: [ObjectIdentifier: (String?) -> Void] = [:]
    }

    private let loops: Loops
    private let lanes: PerLoop<Lane>

    init(loops: Loops) {
        self.loops = loops
        lanes = PerLoop(loops) { _ in Lane() }
    }

    /// Returns the requests of an event loop; call it on that loop.
    func lane(_ loop: Loop) -> Lane { lanes[loop] }

    /// Notifies the requests of every change of leader, until the task is cancelled.
    func follow(_ core: MasterCore) async {
        while !Task.isCancelled {
            let seen = core.leader?.http
            for loop in loops.all {
                loop.execute { [self] in
                    for observer in Array(lane(loop).observers.values) { observer(seen) }
                }
            }
            await core.masters.raftStatusChanged.wait(within: nil) { core.leader?.http != seen }
        }
    }
}
