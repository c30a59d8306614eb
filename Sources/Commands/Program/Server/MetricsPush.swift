import Bytes
import ClusterClient
import HTTPClient
import Log
import Model
import Sockets

/// Periodically pushes the metrics of a master, volume server or S3 gateway to a Prometheus push gateway.
struct MetricsPush: Sendable {
    /// The seconds between checks for a gateway, while none is configured.
    static let pollSeconds = 5
    /// The timeout for one push.
    static let timeout = Duration.seconds(10)

    private let part: String
    private let instance: String
    private let sources: MetricsSources
    /// A separate TLS endpoint, because the gateway does not use the cluster's certificates.
    private let endpoint = TLSEndpoint("metrics_client", .client)
    private let client: HTTPClient
    private let logger: Logger

    /// Creates a pusher for the metrics of one server.
    ///
    /// `part` is `master`, `volumeServer` or `s3`, and is also used as the Prometheus job name.
    init(part: String, instance: String, _ context: ServerProcess.Context) {
        self.part = part
        self.instance = instance
        sources = context.metrics
        client = HTTPClient(loops: context.loops, tls: endpoint)
        logger = context.logger
    }

    /// Pushes to the current `gateway` until cancelled, logging consecutive failures only once.
    func start(_ gateway: @escaping @Sendable () -> MetricsGateway?) -> Task<Void, Never> {
        Task {
            var wasFailure = false
            while !Task.isCancelled {
                let gateway = gateway()
                if let gateway {
                    let problem = await send(to: gateway)
                    if let problem, !wasFailure {
                        logger.warning(
                            "cannot push metrics to the push gateway, retrying: \(problem)",
                            metadata: ["gateway": gateway.url])
                    } else if problem == nil, wasFailure {
                        logger.info(
                            "the push gateway accepts metrics again",
                            metadata: ["gateway": gateway.url])
                    }
                    wasFailure = problem != nil
                }
                let seconds = gateway?.intervalSeconds ?? MetricsPush.pollSeconds
                try? await Task.sleep(for: .seconds(seconds))
            }
            client.shutdown()
        }
    }

    /// Replaces this instance's metrics at the gateway, and returns an error message on failure.
    private func send(to gateway: MetricsGateway) async -> String? {
        if gateway.isSecure == endpoint.policy.allowsPlaintext {
            var options = TLSOptions(side: .client, identity: nil, trust: .system)
            options.verifiesHost = true
            do {
                endpoint.apply(gateway.isSecure ? .required(try TLSContext(options)) : .plaintext)
            } catch {
                return "\(error)"
            }
        }
        let address = gateway.address
        let path = "\(gateway.path)/metrics/job/\(part)/instance/\(instance.queryEscaped)"
        let text = await ByteBuffer(string: sources.text(of: part))
        do throws(ClientError) {
            let response = try await client.send {
                let head = ClientRequest.head(
                    "PUT", path, to: address,
                    headers: [
                        ("Content-Type", MetricsSources.contentType),
                        ("Content-Length", "\(text.readableBytes)"),
                    ])
                var request = ClientRequest(
                    address: address, head: head, body: .bytes(text, tail: ByteBuffer()))
                request.timeout = MetricsPush.timeout
                return request
            }
            guard !(200..<300).contains(response.status) else { return nil }
            return "status \(response.status): \(String(buffer: response.body).prefix(200))"
        } catch {
            return "\(error)"
        }
    }
}
