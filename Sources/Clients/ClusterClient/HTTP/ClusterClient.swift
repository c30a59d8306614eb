import Access
package import Bytes
import FoundationEssentials
package import HTTPClient
package import Model
package import Sockets

/// The HTTP client with which commands reach masters and volume servers of weed or SeaweedFS.
package struct ClusterClient: Sendable {
    private let list: MasterList
    /// Whether to log every request to the console.
    let isVerbose: Bool
    /// Receives notices, for example about long waits; `nil` discards them.
    let console: (any Console)?
    /// Whether files are sent to and fetched from the volume servers' public URLs.
    var usesPublicURL = false
    package internal(set) var patience: Patience
    private let http: HTTPClient
    private let loops: Loops

    /// Seconds to wait for a connection.
    static let connectSeconds: Int64 = 5
    /// The default idle timeout of a request, in seconds.
    static let idleTimeoutSeconds: Int64 = 60
    /// The pause between retries while there is no leader.
    package static let pause = Duration.milliseconds(300)
    /// The default size limit of a buffered response, in bytes.
    package static let responseLimit = 1 << 20

    /// Runs `body` with a client, and then closes its connections.
    ///
    /// `responseLimit` limits the size of buffered responses, but not of downloads.
    package static func with<Value: Sendable>(
        masters: MasterList, console: (any Console)? = nil, isVerbose: Bool = false,
        usesPublicURL: Bool = false, responseLimit: Int = responseLimit,
        patience: Patience = Patience(),
        _ body: @escaping @Sendable (ClusterClient) async throws(ClientFailure) -> Value
    ) throws(ClientFailure) -> Value {
        var limits = HTTPClient.Limits()
        limits.connect = .seconds(connectSeconds)
        limits.collected = UInt64(responseLimit)
        let loops = Loops.shared
        let http = HTTPClient(loops: loops, limits: limits)
        defer { http.shutdown() }
        let client = ClusterClient(
            list: masters, isVerbose: isVerbose, console: console,
            usesPublicURL: usesPublicURL, patience: patience, http: http, loops: loops)
        return try Work.run { () async throws(ClientFailure) in try await body(client) }
    }

    /// Returns a client for a server, which owns `http` and its loops.
    package static func lasting(masters: MasterList, http: HTTPClient, loops: Loops)
        -> ClusterClient
    {
        ClusterClient(
            list: masters, isVerbose: false, console: nil, patience: Patience(), http: http,
            loops: loops)
    }

    /// `host:port` of the masters.
    package var masters: [String] { list.addresses }

    var finder: LeaderFinder { LeaderFinder(masters: list.masters, client: self) }

    /// The leader as last found, if any was.
    package var knownLeader: PeerAddress? { finder.remembered?.leader }

    /// Returns a client that contacts only `master`.
    package func asking(only master: PeerAddress) -> ClusterClient {
        ClusterClient(
            list: MasterList(masters: [master]), isVerbose: isVerbose, console: console,
            patience: patience, http: http,
            loops: loops
        )
    }

    /// Advice for error messages: the setting to change so that this process uses HTTPS.
    package static var tlsRemedy: String {
        TLSEndpoint.httpClient.policy.context == nil
            ? "set [https.client] in security.toml"
            : "change tls.mode from \"allow\" to \"require\" in security.toml"
    }

    // MARK: One request

    /// A response whose body is buffered in memory.
    package struct Response: Sendable {
        package let head: ResponseHead
        package let body: ByteBuffer

        package var status: Int { head.status }

        /// The body as JSON.
        package func decoded<Value: Decodable>(_ type: Value.Type) -> Value? {
            try? JSONDecoder().decode(type, from: Data(body.readableBytesView))
        }

        /// The error message from the JSON field `error`, an access control header, or the body.
        package var errorMessage: String {
            if requiresTLS { return "this port requires TLS: \(ClusterClient.tlsRemedy)" }
            if let text = decoded(ErrorBody.self)?.error, !text.isEmpty { return text }
            return head.header(AccessControl.refusalHeader) ?? text
        }

        /// Whether the status is an authorization error or a server error.
        package var isRefusalOrFault: Bool { [401, 403].contains(status) || status >= 500 }

        /// Whether the request was sent in plaintext to a port that takes only TLS.
        package var requiresTLS: Bool { status == 400 && text == PlaintextRefusal.body }

        /// The status and error message, with advice on getting access after a 401 or 403.
        package var failure: String {
            let text = "status \(status)" + (errorMessage.isEmpty ? "" : ": \(errorMessage)")
            guard [401, 403].contains(status) else { return text }
            // A server that gives a reason names the remedy too.
            guard errorMessage.isEmpty else { return "refused with \(text)" }
            return "refused with \(text); add this host to its -whiteList, or set [https.client] "
                + "in security.toml"
        }

        package var fullText: String { String(decoding: body.readableBytesView, as: UTF8.self) }

        /// The beginning of the body.
        package var text: String {
            String(decoding: body.readableBytesView.prefix(300), as: UTF8.self)
        }

        private struct ErrorBody: Decodable { var error: String? }
    }

    /// Sends a request and buffers the response; `what` names the operation in errors.
    package func ask(_ what: String, _ request: ClusterRequest) async throws(ClusterError)
        -> Response
    {
        let response = try await send(what, request) { loop, then in
            http.send(request.build(on: loop), on: loop) { then($0.mapError { $0 }) }
        }
        return Response(head: response.head, body: response.body)
    }

    /// Sends a request and streams the response body to `file`.
    ///
    /// The body of an error response is returned instead of being written.
    package func save(
        _ what: String, _ request: ClusterRequest, in file: TargetFile
    ) async throws(ClusterError) -> Response {
        let response = try await send(what, request) { loop, then in
            let receiver = FileReceiver(file, on: loop, then: then)
            receiver.call = http.open(request.build(on: loop), on: loop, receiver: receiver)
        }
        return Response(head: response.head, body: response.body)
    }

    /// Runs a request on an event loop, logs it if verbose, and converts its errors.
    private func send(
        _ what: String, _ request: ClusterRequest,
        _ start:
            @escaping @Sendable (
                Loop, @escaping (Result<ClientResponse, any Error>) -> Void
            ) -> Void
    ) async throws(ClusterError) -> ClientResponse {
        let loop = loops.next()
        let result = await withCheckedContinuation { continuation in
            loop.execute { start(loop) { continuation.resume(returning: $0) } }
        }
        let scheme = TLSEndpoint.httpClient.scheme
        let line = "\(request.method) \(scheme)://\(request.address)\(request.path)"
        switch result {
        case .success(let response):
            patience.noteContact()
            if isVerbose { console?.notice("\(line): \(response.status)") }
            return response
        case .failure(let error):
            if isVerbose { console?.notice("\(line): \(error)") }
            switch error {
            case let error as ClusterError: throw error
            case ClientError.body(_, let reason): throw .local(path: what, why: reason)
            case ClientError.tooLarge(_, let limit):
                throw .malformed(
                    what: what, address: request.address, why: "more than \(limit) bytes")
            default:
                throw .unreachable(
                    what: what, address: request.address, why: ClusterError.reason(error),
                    wasSent: (error as? ClientError)?.isBeforeSending != true)
            }
        }
    }
}
