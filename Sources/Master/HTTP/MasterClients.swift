import HTTPClient
import Sockets

/// Whom a master asks over HTTP, on the event loops that it is asked on.
struct MasterClients: Sendable {
    /// Bytes of a volume server's answer.
    private static let responseBytes: UInt64 = 64 << 10

    /// For what only the leader answers.
    let leader: HTTPClient
    /// What is with the leader now.
    let forwarded: ForwardedRequests
    /// For files that are submitted and deleted here.
    let volumes: HTTPClient

    /// Clients for some event loops.
    init(loops: Loops) {
        var limits = HTTPClient.Limits()
        limits.connect = .seconds(1)
        leader = HTTPClient(loops: loops, limits: limits)
        forwarded = ForwardedRequests(loops: loops)
        limits.connect = .seconds(5)
        limits.collected = MasterClients.responseBytes
        volumes = HTTPClient(loops: loops, limits: limits)
    }

    /// Closes every connection; requests under way fail.
    func shutdown() {
        leader.shutdown()
        volumes.shutdown()
    }
}
