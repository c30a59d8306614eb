package import Access
package import BucketMessages
import Buckets
import Bytes
package import ClusterClient
import HTTPClient
import Locks
import Platform
package import Sockets

/// A gateway's connections to the masters and the volume servers.
package final class ClusterLink: Sendable {
    /// The link for tasks that run on one event loop.
    package struct OnLoop: Sendable {
        fileprivate let link: ClusterLink
        package let loop: Loop
    }

    private let http: HTTPClient
    private let masters: ClusterClient
    private let access: AccessControl
    private let neighbor: Neighbor?
    /// Whether the link is a gateway's, and not a command's.
    private let servesClients: Bool
    private let clock = Stopwatch()
    /// The volume servers that could not be reached, or have refused a request, since the last report.
    private let suspects = Mutex<Set<String>>([])
    /// When the leader has last said that this gateway is isolated, unless it has said otherwise since.
    private let isolatedAt = Mutex<ContinuousClock.Instant?>(nil)
    /// The source of tags, which must differ but need not be secret.
    private let generator = Mutex(SeededGenerator(seed: .random(in: .min ... .max)))

    package init(
        masters: MasterList, loops: Loops, access: AccessControl, servesClients: Bool = false,
        neighbor: Neighbor? = nil
    ) {
        var limits = HTTPClient.Limits()
        limits.collected = HostRequest.byteLimit
        limits.connections = 512
        http = HTTPClient(loops: loops, limits: limits)
        self.masters = .lasting(masters: masters, http: http, loops: loops)
        self.access = access
        self.neighbor = neighbor
        self.servesClients = servesClients
    }

    package func on(_ loop: Loop) -> OnLoop { OnLoop(link: self, loop: loop) }

    var hasNeighbor: Bool { neighbor != nil }

    package func close() { http.shutdown() }

    private func suspect(_ server: String) {
        suspects.withLock { if $0.count < GatewayReport.listLimit { $0.insert(server) } }
    }
}

extension ClusterLink.OnLoop {
    private static let probeTimeout = Duration.seconds(3)
    /// The number of characters that a report keeps of a reason.
    private static let reasonLimit = 300
    /// How long the leader's word on isolation counts, which outlasts a report and its probes.
    private static let isolationTime = Duration.seconds(20)

    /// Whether other gateways can use machines that this one cannot; see ``GatewayReport/Reply``.
    var isIsolated: Bool {
        link.isolatedAt.withLock { $0 }.map { .now - $0 < Self.isolationTime } ?? false
    }

    func noteIsolation(_ isIsolated: Bool) {
        link.isolatedAt.withLock { $0 = isIsolated ? .now : nil }
    }

    /// Returns and forgets the servers that have failed since the last call.
    func takeSuspects() -> Set<String> { link.suspects.withLock { exchange(&$0, with: []) } }

    /// Tries the volume servers at once, and returns why the gateway cannot use some of them.
    func probe(_ servers: [String]) async -> [String: String] {
        await withTaskGroup(of: (String, String?).self) { group in
            for server in servers {
                group.addTask {
                    let reason = await failure(of: server)
                    return (server, reason.map { String($0.prefix(Self.reasonLimit)) })
                }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }
    }

    /// Returns why a server cannot be used.
    ///
    /// The probe is an empty request, for which a server that admits the gateway returns 400.
    func failure(of server: String) async -> String? {
        switch await probe(server, "POST", HostRequest.path) {
        case .failure(let error): return "\(error)"
        case .success(let response) where response.status == 400: return nil
        case .success(let response):
            let reason =
                response.head.header(AccessControl.refusalHeader) ?? String(buffer: response.body)
            return "status \(response.status): \(reason)"
        }
    }

    /// Returns whether a volume server has a disk that responds, and is not stopping.
    func isHealthy(_ server: String) async -> Bool {
        (try? await probe(server, "GET", "/healthz").get())?.status == 200
    }

    private func probe(_ server: String, _ method: String, _ path: String) async
        -> Result<ClientResponse, ClientError>
    {
        await withCheckedContinuation { continuation in
            let head = ClientRequest.head(
                method, path, to: server, headers: [("Content-Length", "0")])
            var message = ClientRequest(address: server, head: head)
            message.identity = server
            message.timeout = Self.probeTimeout
            link.http.send(message, on: loop) { continuation.resume(returning: $0) }
        }
    }
}

extension ClusterLink.OnLoop: BucketEnvironment {
    package func ask(_ request: LeaderRequest) async throws(BucketError) -> LeaderReply {
        var request = request
        request.isForClients = link.servesClients
        let response: ClusterClient.Response
        let master: String
        do {
            (response, master) = try await link.masters.askMaster(
                "finding a bucket", request.target, method: "POST", isRepeatable: true)
        } catch {
            throw BucketError(.unavailable, "\(error)")
        }
        guard response.status == 200, let reply = response.decoded(LeaderReply.self) else {
            if response.isRefusalOrFault || response.requiresTLS {
                throw BucketError(
                    response.status > 500 ? .unavailable : .failed, "\(master): \(response.failure)"
                )
            }
            // SeaweedFS's master has no such route, and answers with something else.
            throw BucketError(
                .oldServer,
                "buckets need masters that are not SeaweedFS's, without -disableHttp: check \(master)"
            )
        }
        if let failure = reply.failure { throw failure }
        return reply
    }

    package func send(
        _ request: HostRequest, to server: String, timeout: Duration, silenceTimeout: Duration?
    )
        async throws(BucketError) -> HostReply
    {
        if let neighbor = link.neighbor, neighbor.url == server {
            return try await neighbor.send(
                request, on: loop, timeout: timeout, hasOthers: silenceTimeout != nil)
        }
        let result = await withCheckedContinuation { continuation in
            var message = ClientRequest(
                request, to: server, signedWith: link.access.policy.gatewayTokens)
            message.timeout = timeout
            message.silenceTimeout = silenceTimeout
            link.http.send(message, on: loop) { continuation.resume(returning: $0) }
        }
        switch result {
        case .failure(let error):
            link.suspect(server)
            // Only a request that never left is known to have no effect. A repeatable one is called
            // unknown even then, because that makes ``BucketHandle`` ask the server last for a while.
            let hasNoEffect = error.isBeforeSending && !request.operation.isRepeatable
            throw BucketError(hasNoEffect ? .unavailable : .unknown, "\(error)")
        case .success(let response) where response.status == 200:
            do {
                return try HostReply(body: response.body, for: request)
            } catch {
                throw BucketError(.unknown, error.description)
            }
        case .success(let response):
            let text = String(decoding: response.body.readableBytesView.prefix(1024), as: UTF8.self)
            if let kind = response.head.header(HostRequest.errorHeader) {
                throw BucketError(BucketError.Kind(rawValue: kind) ?? .unknown, text)
            }
            // Without that header, the request has not reached the server's bucket service.
            link.suspect(server)
            let reason = response.head.header(AccessControl.refusalHeader) ?? text
            let advice =
                response.status == 400 ? "; a SeaweedFS volume server cannot store buckets" : ""
            throw BucketError(
                response.status < 500 ? .failed : .unknown,
                "status \(response.status): \(reason)\(advice)")
        }
    }

    package func answerAtOnce(_ request: HostRequest, from server: String) -> HostReply? {
        link.neighbor?.url == server ? link.neighbor?.answerAtOnce(request) : nil
    }

    package func sleep(_ duration: Duration) async throws(BucketError) {
        guard (try? await Task.sleep(for: duration)) != nil else {
            throw BucketError(.unavailable, "the gateway is stopping")
        }
    }

    package func spawn(_ work: @escaping @Sendable @concurrent () async -> Void) {
        loop.spawn(work)
    }

    package func compute(over bytes: Int, _ work: () -> Void) async {
        await Calculation.run(over: bytes, work)
    }

    package var now: Duration { link.clock.elapsed }
    package var wallClock: UInt64 { WallClock.nanoseconds / 1_000_000 }
    package func random() -> UInt64 { link.generator.withLock { $0.next() } }
}
