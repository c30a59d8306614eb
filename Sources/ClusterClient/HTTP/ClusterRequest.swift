internal import Bytes
internal import HTTPClient
internal import Sockets

/// A request of a command to a master or volume server.
package struct ClusterRequest: Sendable {
    /// `host:port` of the server.
    package let address: String
    /// Path and query.
    package let path: String
    package let method: String
    /// What is sent with it.
    package var body: UploadBody?
    /// How long nothing may move.
    package var timeout = Duration.seconds(ClusterClient.silenceSeconds)
    private var token: String?

    /// How many redirects are followed: servers of the original answer reads of volumes elsewhere so.
    private static let redirects = 5

    package init(_ address: String, _ path: String, method: String = "GET") {
        self.address = address
        self.path = path
        self.method = method
    }

    /// Shows a token, if there is one.
    package mutating func authorize(_ token: String?) { self.token = token }

    /// The request as the client sends it; made on the loop that does.
    func made(on loop: Loop) -> ClientRequest {
        var headers: [(name: String, value: String)] = []
        if let token { headers.append(("Authorization", token)) }
        if let body {
            headers.append(("Content-Type", body.contentType))
            headers.append(("Content-Length", String(body.length)))
        }
        var request = ClientRequest(
            address: address,
            head: ClientRequest.head(method, path, to: address, headers: headers))
        if let body { request.body = .source(UploadSource(body, on: loop)) }
        request.timeout = timeout
        request.redirects = ClusterRequest.redirects
        return request
    }
}
