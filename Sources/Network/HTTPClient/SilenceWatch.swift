import Locks
import Sockets

/// Finds the servers that have fallen silent, as after a freeze, a power loss or a cut link.
///
/// A request's own delay says nothing, because it may include a disk. So a server that keeps a request
/// waiting gets a ping, on another connection. It is silent while that ping is overdue and none of its
/// bytes arrive.
final class SilenceWatch: Sendable {
    /// How long a request waits before its server is pinged, and the least time between two pings.
    static let requestWait = Duration.milliseconds(500)
    /// How long a ping may take; the upper bound applies to a link on which the last one was slow.
    private static let pingWait = Duration.seconds(1)...Duration.milliseconds(2500)
    /// The wait for a ping is counted in steps, so that a pause of this process shows as a late one.
    private static let step = Duration.milliseconds(250)
    /// How long a server is remembered, and pinged while it is silent, after the last request for it.
    private static let memory = Duration.seconds(30)

    private struct Server {
        var isSilent = false
        var isPinging = false
        /// When the latest ping was sent.
        var pingedAt: ContinuousClock.Instant
        var wantedAt: ContinuousClock.Instant
        /// When the server's bytes last arrived, as far as that was reported.
        var heardAt: ContinuousClock.Instant?
        var pingWait = SilenceWatch.pingWait.lowerBound
    }

    private let pings: HTTPClient
    private let servers = Mutex<[String: Server]>([:])
    /// Whether any server is silent, which spares the usual request the lock.
    private let hasSilent = Atomic(false)

    init(pings: HTTPClient) { self.pings = pings }

    func shutdown() {
        update { $0 = [:] }
        pings.shutdown()
    }

    func isSilent(_ address: String, now: ContinuousClock.Instant) -> Bool {
        hasSilent.load(ordering: .relaxed)
            && servers.withLock { servers in
                servers[address]?.wantedAt = now
                return servers[address]?.isSilent ?? false
            }
    }

    /// Notes that bytes of a server have arrived, or that it has taken some.
    func noteSignOfLife(from address: String, at time: ContinuousClock.Instant) {
        update { servers in
            guard let server = servers[address], time > server.pingedAt else { return }
            servers[address]?.heardAt = max(time, server.heardAt ?? time)
            servers[address]?.isSilent = false
        }
    }

    /// Pings a server that keeps a request waiting, unless that has just been done; runs on `loop`.
    func suspect(_ address: String, on loop: Loop) {
        let now = loop.now
        let isDue = update { servers in
            servers[address]?.wantedAt = now
            if let known = servers[address] {
                guard !known.isPinging, now - known.pingedAt >= Self.requestWait else {
                    return false
                }
            } else {
                servers = servers.filter {
                    $0.value.isPinging || now - $0.value.wantedAt < Self.memory
                }
                servers[address] = Server(pingedAt: now, wantedAt: now)
            }
            servers[address]?.isPinging = true
            servers[address]?.pingedAt = now
            return true
        }
        if isDue { ping(address, at: now, on: loop) }
    }

    private func ping(_ address: String, at start: ContinuousClock.Instant, on loop: Loop) {
        var request = ClientRequest(
            address: address, head: ClientRequest.head("GET", "/healthz", to: address))
        request.timeout = Self.pingWait.upperBound * 2
        pings.send(request, on: loop) { [self] result in
            finish(address, isAnswered: (try? result.get()) != nil, on: loop)
        }
        awaitPing(of: address, sentAt: start, waitingSince: start, on: loop)
    }

    /// Calls a server silent once its ping is overdue; `since` excludes the time that proves nothing.
    private func awaitPing(
        of address: String, sentAt start: ContinuousClock.Instant,
        waitingSince since: ContinuousClock.Instant, on loop: Loop
    ) {
        let due = loop.now + Self.step
        loop.after(Self.step) { [self] in
            let now = loop.now
            // After a pause of this process, the answer may be waiting to be read.
            let awake = now - due > Self.step / 2 ? now : since
            let isPending = update { servers in
                guard let server = servers[address], server.isPinging, server.pingedAt == start
                else { return false }
                if now - max(awake, server.heardAt ?? awake) >= server.pingWait {
                    servers[address]?.isSilent = true
                }
                return true
            }
            if isPending { awaitPing(of: address, sentAt: start, waitingSince: awake, on: loop) }
        }
    }

    private func finish(_ address: String, isAnswered: Bool, on loop: Loop) {
        let now = loop.now
        let isRepeated = update { servers in
            guard var server = servers[address] else { return false }
            let time = now - server.pingedAt
            let wasSilent = server.isSilent
            if isAnswered {
                server.pingWait = min(
                    max(time * 3, Self.pingWait.lowerBound), Self.pingWait.upperBound)
            }
            // If a ping fails at once, so do the requests, and their own errors say more.
            if isAnswered || time < Self.step || now - server.wantedAt > Self.memory {
                server.isSilent = false
            }
            // A second ping tells a server that has just thawed from one behind a slow link.
            server.isPinging = server.isSilent || (wasSilent && isAnswered)
            if server.isPinging { server.pingedAt = now }
            servers[address] = server
            return server.isPinging
        }
        if isRepeated { ping(address, at: now, on: loop) }
    }

    private func update<Value: Sendable>(_ body: (inout [String: Server]) -> Value) -> Value {
        servers.withLock { servers in
            defer {
                hasSilent.store(servers.values.contains(where: \.isSilent), ordering: .relaxed)
            }
            return body(&servers)
        }
    }
}
