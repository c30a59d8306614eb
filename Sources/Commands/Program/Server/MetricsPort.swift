import Access
import Bytes
import ClusterClient
import CommandSupport
import HTTPServer
import Log
import Sockets

/// Serves `/metrics` in the Prometheus text format on a dedicated port.
struct MetricsPort: Sendable {
    let host: String
    /// The port to listen on; 0 disables the server.
    let port: Int

    /// Starts the server, or returns `nil` if it is disabled.
    func start(
        _ sources: MetricsSources, behind proxies: TrustedProxies, on loops: Loops, logger: Logger
    ) async throws(CommandFailure) -> HTTPServer? {
        guard port > 0 else { return nil }
        do {
            return try await HTTPServer.start(
                host: host, port: port, loops: loops, logger: logger, proxies: proxies,
                handler: Handler(sources: sources))
        } catch {
            throw StartFailure.make(error, bind: host, port: port, "metricsPort")
        }
    }

    private struct Handler: RequestHandler {
        let sources: MetricsSources

        func handle(_ request: HTTPRequest, _ exchange: Exchange) {
            switch (request.method, request.path) {
            case (.get, "/metrics"), (.head, "/metrics"):
                let caller = Caller(request, exchange, .reading, sources.access.hostNames)
                let isAdmitted = sources.access.policy.admits(caller)
                Task {
                    let text = await sources.text()
                    let body = ByteBuffer(
                        string: isAdmitted ? text : PublicText.metrics(text))
                    exchange.enqueue {
                        $0.respond(200, body: .bytes(body)) {
                            $0.add("Content-Type", MetricsSources.contentType)
                        }
                    }
                }
            case (.get, _), (.head, _):
                exchange.respond(
                    404, body: .bytes(ByteBuffer(string: "not found; metrics are at /metrics\n")))
            default:
                exchange.respond(405, body: .empty) { $0.add("Allow", "GET, HEAD") }
            }
        }
    }
}
