import Access
package import Bytes
package import HTTPServer
import Sockets
package import ReplicaControl

/// A type that sends HTTP responses with a volume server's standard headers.
package protocol Responder {
    var serverHeader: String { get }
    var configuration: VolumeConfiguration { get }
}

extension VolumeService: Responder {}

extension Responder {
    /// Adds the headers that every response carries.
    package func addCommonHeaders(_ headers: inout HeaderWriter, for request: HTTPRequest) {
        headers.add("Server", serverHeader)
        if request.hasHeader("origin") { headers.add(lines: CrossOrigin.originLines) }
    }

    /// Sends a JSON response, omitting the body for HEAD.
    package func respond(
        _ exchange: Exchange, to request: HTTPRequest, _ status: HTTPStatus, json: JSONWriter,
        headers extra: (inout HeaderWriter) -> Void = { _ in }
    ) {
        let bytes = json.bytes
        respond(
            exchange, to: request, status, type: "application/json",
            body: ByteBuffer(bytes: bytes)
        ) {
            $0.add("X-Content-Type-Options", "nosniff")
            extra(&$0)
        }
    }

    /// Sends `{"error":"…"}`.
    package func respond(
        _ exchange: Exchange, to request: HTTPRequest, _ status: HTTPStatus, error: String,
        retryAfter seconds: Int? = nil
    ) {
        var json = JSONWriter(pretty: request.wantsPretty)
        let text = configuration.access.visibleText(error, for: request, exchange)
        json.object { $0.field("error", text) }
        respond(exchange, to: request, status, json: json) {
            if let seconds { $0.add("Retry-After", seconds) }
        }
    }

    /// Sends a response with the given content type, omitting the body for HEAD.
    package func respond(
        _ exchange: Exchange, to request: HTTPRequest, _ status: HTTPStatus, type: String,
        body: ByteBuffer, headers extra: (inout HeaderWriter) -> Void = { _ in }
    ) {
        let isHead = request.method == .head
        let body: ResponseBody =
            isHead ? .omitted(length: UInt64(body.readableBytes)) : .bytes(body)
        exchange.respond(status, body: body) { headers in
            headers.add("Content-Type", type)
            self.addCommonHeaders(&headers, for: request)
            extra(&headers)
        }
    }

    /// Sends a response without a body.
    package func respondEmpty(
        _ exchange: Exchange, to request: HTTPRequest, _ status: HTTPStatus,
        headers extra: (inout HeaderWriter) -> Void = { _ in }
    ) {
        exchange.respond(status, body: .empty) { headers in
            self.addCommonHeaders(&headers, for: request)
            extra(&headers)
        }
    }
}

extension Exchange {
    /// Runs `work` on the event loop, from any thread.
    package func hop(_ work: @escaping @Sendable () -> Void) {
        if loop.isCurrent { return work() }
        enqueue { _ in work() }
    }
}

extension HTTPRequest {
    /// Whether the request asks for indented JSON with a non-empty `pretty` parameter.
    package var wantsPretty: Bool { hasQuery && !(query["pretty"] ?? "").isEmpty }
}
