import Platform
import BucketMessages
import Buckets
import Bytes
import Locks
import Model
import ReplicaControl

/// One life of a gateway, which can be paused and killed.
final class SimulatedGateway: SpareMemory, @unchecked Sendable {
    // Only the world's thread uses it.
    /// The numbers of gateways in the network, between those of servers and masters.
    static let nodes = 6..<9

    let site: BucketSite
    let node: Int
    let cache: BucketCache
    var isAlive = true
    var pausedUntil: Ticks = 0
    /// When each server that answers no ping is found to be silent.
    var silences: [String: Ticks] = [:]
    /// The number of chunks for which the gateway still has spare memory.
    private let spareChunks = Mutex(4)

    init(_ site: BucketSite, node: Int = nodes.lowerBound, sweepWait: Duration) {
        var settings = BucketSettings()
        settings.sweepWait = sweepWait
        settings.chunkBits = 5
        settings.leastPart = 1
        settings.censusFiles = node == Self.nodes.lowerBound ? .max : 4
        if node == Self.nodes.last { settings.unnotedChunks = 2 }
        self.site = site
        self.node = node
        cache = BucketCache(settings)
    }

    var hasAllLoansBack: Bool { spareChunks.withLock { $0 == 4 } }

    func lend(_ bytes: UInt64, to direction: MemoryLoan.Direction) -> MemoryLoan? {
        guard spareChunks.withLock({ $0 > 0 }) else { return nil }
        spareChunks.withLock { $0 -= 1 }
        return MemoryLoan { self.spareChunks.withLock { $0 += 1 } }
    }
}

/// The network and clocks as one request at a gateway sees them.
final class GatewayRequest: BucketEnvironment, @unchecked Sendable {
    // Only the world's thread uses it.
    typealias Selection = (HostRequest.Operation) -> Bool

    let gateway: SimulatedGateway
    /// A script holds the request before it sends such a message, or after the reply, until it resets this.
    var holdsBefore, holdsAfter: Selection?
    private(set) var isHeld = false
    private(set) var scans = 0
    private(set) var calls = 0
    private(set) var mostCallsAtOnce = 0
    private var callsAtOnce = 0
    /// Returns after what time the reply to a chunk's write, which has arrived, is given up for lost.
    var losesWrite: ((NeedleKey) -> Ticks?)?
    /// A server that the request cannot reach.
    var avoided: String?
    /// The server in whose process a script runs the request.
    var neighbor: Server?
    var reachesData = true
    var planter: BucketPlanter?

    init(_ gateway: SimulatedGateway) { self.gateway = gateway }

    private var site: BucketSite { gateway.site }
    private var world: World { site.world }

    func bucket(_ name: BucketName) -> BucketHandle {
        BucketHandle(name, self, gateway.cache, spare: gateway)
    }

    /// Waits while the gateway is paused, and throws once it is dead.
    private func proceed(orThrow kind: BucketError.Kind) async throws(BucketError) {
        while gateway.pausedUntil > world.now { await wait(gateway.pausedUntil - world.now) }
        guard gateway.isAlive, !world.isOver else {
            throw BucketError(kind, "the gateway was killed")
        }
    }

    private func wait(_ ticks: Ticks) async {
        try? await world.timeline.suspend(timeout: ticks, isCancellable: false) {
            (_: @escaping Completion<Void>) in
        }
    }

    private func hold(while isSelected: () -> Bool) async {
        while isSelected(), !world.isOver {
            isHeld = true
            await wait(50 * millisecond)
            isHeld = false
        }
    }

    func ask(_ request: LeaderRequest) async throws(BucketError) -> LeaderReply {
        try await proceed(orThrow: .unavailable)
        guard let leader = world.leader,
            !world.network.dropsCall(from: gateway.node, to: leader.node, .http, at: world.now),
            let delay = world.latency(from: gateway.node, to: leader.node)
        else {
            throw BucketError(.unavailable, "there is no leader")
        }
        await wait(delay)
        guard !leader.hasEnded else { throw BucketError(.unavailable, "the leader has changed") }
        var reply = try await site.perform(request, by: leader)
        if site.plant != .datedBySlowGateway {
            reply.time = UInt64((World.origin + world.now) / second)
        }
        return planter?.alter(reply) ?? reply
    }

    func send(_ request: HostRequest, to url: String, timeout: Duration, silenceTimeout: Duration?)
        async throws(BucketError) -> HostReply
    {
        let timeout =
            try silenceTimeout.flatMap { limit throws(BucketError) in try shortened(limit, for: url)
            } ?? timeout
        guard let planter else { return try await deliver(request, to: url, timeout: timeout) }
        return try await planter.send(request) { request throws(BucketError) in
            try await deliver(request, to: url, timeout: timeout)
        }
    }

    func answerAtOnce(_ request: HostRequest, from url: String) -> HostReply? {
        guard let neighbor, neighbor === world.machine(at: url).server else { return nil }
        return site.answerAtOnce(request, on: neighbor)
    }

    /// Stands in for the HTTP client's pings: returns the timeout for a silent server, or throws if that is known.
    private func shortened(_ silenceTimeout: Duration, for url: String) throws(BucketError)
        -> Duration?
    {
        guard !world.answersPing(of: gateway.node, world.machine(at: url)) else {
            gateway.silences[url] = nil
            return nil
        }
        let detection = gateway.silences[url] ?? world.now + 1500 * millisecond
        gateway.silences[url] = detection
        guard world.now < detection else { throw BucketError(.unavailable, "it answers no ping") }
        return max(silenceTimeout, .microseconds(detection - world.now))
    }

    private func deliver(_ request: HostRequest, to url: String, timeout: Duration)
        async throws(BucketError) -> HostReply
    {
        calls += 1
        callsAtOnce += 1
        mostCallsAtOnce = max(mostCallsAtOnce, callsAtOnce)
        defer { callsAtOnce -= 1 }
        let loss: Ticks? =
            if case .writeFile(let key, _, _) = request.operation { losesWrite?(key) } else { nil }
        await hold { holdsBefore?(request.operation) == true }
        try await proceed(orThrow: .unavailable)
        let machine = world.machine(at: url)
        guard url != avoided, reachesData || request.operation.isForNames,
            machine.server != nil || !machine.hasPower
        else {
            throw BucketError(.unavailable, "connection refused")
        }
        let result = try? await world.timeline.suspend(timeout: timeout.ticks, isCancellable: false)
        {
            (respond: @escaping Completion<Result<ByteBuffer, BucketError>>) in
            world.request(
                from: gateway.node, to: machine, mayRepeat: request.operation.isRepeatable,
                { [self] server, reply in
                    world.timeline.spawn { reply(.success(await self.serve(request, on: server))) }
                },
                respond)
        }
        if request.operation.isScan { scans += 1 }
        await hold { holdsAfter?(request.operation) == true }
        try await proceed(orThrow: .unknown)
        if let loss {
            await wait(loss)
            world.coverage.count(
                callsAtOnce > 1 ? "chunks lost beside others" : "chunks lost alone")
        }
        guard let result, loss == nil else { throw BucketError(.unknown, "no response") }
        return try HostReply(body: result.get(), for: request)
    }

    private func serve(_ request: HostRequest, on server: Server) async -> Result<
        ByteBuffer, BucketError
    > {
        var bytes = request.encoded
        bytes.writeImmutableBuffer(request.payload)
        do throws(BucketError) {
            var received = try HostRequest(decoding: bytes)
            received.anticipates = request.anticipates
            // The first gateway's reads go the way of those in a server's own process.
            if gateway.node == SimulatedGateway.nodes.first,
                let reply = site.answerAtOnce(received, on: server)
            {
                return .success(reply.body(for: request))
            }
            let reply = try await site.perform(received, on: server)
            return .success(reply.body(for: request))
        } catch {
            world.tell(
                "\(server.name) fails \("\(request.operation)".prefix(30)) in volume \(request.volume): \(error)"
            )
            return .failure(world.site?.plant?.rewrite(error) ?? error)
        }
    }

    func sleep(_ duration: Duration) async throws(BucketError) {
        try await proceed(orThrow: .unavailable)
        await wait((planter?.sleep(duration) ?? duration).ticks)
    }

    func spawn(_ work: @escaping @Sendable () async -> Void) { world.timeline.spawn(work) }
    func compute(over bytes: Int, _ work: () -> Void) { work() }
    var now: Duration { .microseconds(world.now) }
    /// Each gateway's clock is off by days.
    var wallClock: UInt64 {
        UInt64((World.origin + world.now) / millisecond + (gateway.node - 7) * 300_000_000)
    }
    func random() -> UInt64 { world.generator.next() }
}
