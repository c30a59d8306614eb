import HTTPClient
import Sockets

/// The master's outgoing HTTP clients, which share the event loops of its HTTP server.
struct MasterClients: Sendable {
    /// The maximum size of a volume server's response body.
    private static let responseBytes: UInt64 = 64 << 10

    /// The client that forwards requests to the leader.
    let leader: HTTPClient
    /// The forwarded requests that await the leader's response.
    let forwarded: ForwardedRequests
    /// The client that sends `/submit` and `/delete` requests on to volume servers.
    let volumes: HTTPClient

    init(loops: Loops) {
        var limits = HTTPClient.Limits()
        limits.connect = .seconds(1)
        leader = HTTPClient(loops: loops, limits: limits)
        forwarded = ForwardedRequests(loops: loops)
        limits.connect = .seconds(5)
        limits.collected = MasterClients.responseBytes
        volumes = HTTPClient(loops: loops, limits: limits, dialsAdvertisedAddresses: true)
    }

    /// Closes every connection; in-flight requests fail.
    func shutdown() {
        leader.shutdown()
        volumes.shutdown()
    }
}
