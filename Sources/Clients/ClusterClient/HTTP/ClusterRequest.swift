import Bytes
import HTTPClient
import Sockets

/// An HTTP request that a `weed` command sends to a master or volume server.
package struct ClusterRequest: Sendable {
    /// `host:port` of the server.
    package let address: String
    /// Path and query.
    package let path: String
    package let method: String
    package var body: UploadBody?
    /// The idle timeout: the longest time without any bytes transferred.
    package var timeout = Duration.seconds(ClusterClient.idleTimeoutSeconds)
    var headers: [(name: String, value: String)] = []
    private var token: String?

    /// The maximum number of redirects to follow.
    ///
    /// A SeaweedFS volume server redirects a read if the volume is on another server.
    private static let redirects = 5

    package init(_ address: String, _ path: String, method: String = "GET") {
        self.address = address
        self.path = path
        self.method = method
    }

    /// Sets the `Authorization` header, or omits it for `nil`.
    package mutating func authorize(_ token: String?) { self.token = token }

    /// Builds the HTTP request; must be called on the event loop that sends it.
    func build(on loop: Loop) -> ClientRequest {
        var headers = headers
        if let token { headers.append(("Authorization", token)) }
        if let body {
            headers.append(("Content-Type", body.contentType))
            headers.append(("Content-Length", String(body.length)))
        }
        var request = ClientRequest(
            address: address,
            head: ClientRequest.head(method, path, to: address, headers: headers))
        if let body { request.body = .source(UploadSource(body, on: loop)) }
        request.isHead = method == "HEAD"
        request.timeout = timeout
        request.redirects = ClusterRequest.redirects
        return request
    }
}
