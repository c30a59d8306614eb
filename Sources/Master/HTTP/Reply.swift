import Access
package import HTTPServer
package import Bytes
import Sockets
package import ReplicaControl

/// A complete HTTP response, which can be built on any thread.
package struct Reply: Sendable {
    var status: Int
    var contentType: String?
    package var body: ByteBuffer
    /// Seconds for `Retry-After`.
    package var retryAfter: Int?
    /// Target of a redirect.
    var location: String?
    /// The value of the `Allow` header.
    var allow: String?
    /// Signals to a master that forwarded the request that this master is not the leader.
    var isNotLeading = false
    /// Whether the scripts of other origins may read the response, or follow its redirect.
    var allowsAnyOrigin = false
    /// The bearer token for the `Authorization` header.
    var token: String?
    /// The reason for denying access, which is sent in a header because the body is empty.
    package var refusal: String?

    package init(
        status: Int, contentType: String? = nil, body: ByteBuffer = ByteBuffer(),
        location: String? = nil, allow: String? = nil, refusal: String? = nil
    ) {
        self.status = status
        self.contentType = contentType
        self.body = body
        self.location = location
        self.allow = allow
        self.refusal = refusal
    }

    /// The header that forbids caching; every response carries it.
    ///
    /// Otherwise a cache could hand out the same assigned file id twice, or keep a redirect
    /// forever.
    static let uncached = "Cache-Control: no-store\r\n"

    package static let json = "application/json"
    package static let html = "text/html; charset=utf-8"
    package static let plain = "text/plain; charset=utf-8"

    private static let uncachedLines = Array(uncached.utf8)

    package static func empty(_ status: Int) -> Reply { Reply(status: status) }

    package static func json(
        _ status: Int = 200, pretty: Bool = false, _ body: (inout JSONWriter) -> Void
    ) -> Reply {
        var json = JSONWriter(pretty: pretty)
        body(&json)
        var buffer = ByteBuffer(capacity: json.bytes.count)
        buffer.writeBytes(json.bytes)
        return Reply(status: status, contentType: Reply.json, body: buffer)
    }

    /// Returns a response with the body `{"error":"…"}`.
    package static func error(_ status: Int, _ text: String, pretty: Bool = false) -> Reply {
        json(status, pretty: pretty) { $0.object { $0.field("error", text) } }
    }

    /// Returns a 503 response that makes a forwarding master repeat `request` at the next leader.
    package static func lostLeadership(_ request: HTTPRequest, pretty: Bool) -> Reply {
        var reply = Refusal.lostLeadership.reply(pretty: pretty)
        reply.isNotLeading = request.hasHeader("x-weed-forwarded")
        return reply
    }

    package static let notFound = Reply(
        status: 404, contentType: Reply.plain, body: ByteBuffer(string: "404 page not found\n"))

    package static func methodNotAllowed(_ allow: String) -> Reply {
        Reply(status: 405, allow: allow)
    }

    /// Sends the response; must be called on the exchange's event loop.
    package func send(_ request: HTTPRequest, _ exchange: Exchange) {
        send(responseBody(request), to: exchange)
    }

    /// Sends the status and the headers with another body.
    package func send(_ body: ResponseBody, to exchange: Exchange) {
        exchange.respond(HTTPStatus(status), body: body) { headers in
            if let contentType {
                headers.add("Content-Type", contentType)
                headers.add("X-Content-Type-Options", "nosniff")
            }
            headers.add(lines: Reply.uncachedLines)
            if let retryAfter { headers.add("Retry-After", retryAfter) }
            if let location { headers.add("Location", location) }
            if allowsAnyOrigin { headers.add("Access-Control-Allow-Origin", "*") }
            if let allow { headers.add("Allow", allow) }
            if let token { headers.add("Authorization", "Bearer \(token)") }
            if let refusal { headers.add(AccessControl.refusalHeader, refusal) }
            if isNotLeading { headers.add("X-Weed-Not-Leader", "1") }
        }
    }

    /// Sends the response from any thread.
    package func sendLater(_ request: HTTPRequest, _ exchange: Exchange) {
        exchange.loop.execute { send(request, exchange) }
    }

    private func responseBody(_ request: HTTPRequest) -> ResponseBody {
        if status == 204 { return .none }
        if request.method == .head { return .omitted(length: UInt64(body.readableBytes)) }
        return body.readableBytes == 0 ? .empty : .bytes(body)
    }
}
