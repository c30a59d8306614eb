import Access
import HTTPServer
import Bytes
import Sockets
import Wire

/// A whole answer, made on any thread.
struct Reply: Sendable {
    var status: Int
    var contentType: String?
    var body: [UInt8] = []
    /// Seconds for `Retry-After`.
    var retryAfter: Int?
    /// Target of a redirect.
    var location: String?
    /// For `Allow`.
    var allow: String?
    /// Tells the master that passed the request on that this one does not lead.
    var isNotLeading = false
    /// For `Authorization`.
    var token: String?
    /// Why access is denied, where the body is empty.
    var refusal: String?

    /// All that a master says may be otherwise in a moment, and no file id may be given out twice: also a
    /// redirect, which is kept for ever where nothing is said.
    static let uncached = "Cache-Control: no-store\r\n"

    static let json = "application/json"
    static let html = "text/html; charset=utf-8"
    static let plain = "text/plain; charset=utf-8"

    private static let uncachedLines = Array(uncached.utf8)

    /// No body.
    static func empty(_ status: Int) -> Reply { Reply(status: status) }

    /// JSON that `body` writes.
    static func json(
        _ status: Int = 200, pretty: Bool = false, _ body: (inout JSONWriter) -> Void
    ) -> Reply {
        var json = JSONWriter(pretty: pretty)
        body(&json)
        return Reply(status: status, contentType: Reply.json, body: json.bytes)
    }

    /// `{"error":"…"}`.
    static func error(_ status: Int, _ text: String, pretty: Bool = false) -> Reply {
        json(status, pretty: pretty) { $0.object { $0.field("error", text) } }
    }

    /// A path that is not served.
    static let notFound = Reply(
        status: 404, contentType: Reply.plain, body: Array("404 page not found\n".utf8))

    /// A method that a path does not take.
    static func methodNotAllowed(_ allow: String) -> Reply { Reply(status: 405, allow: allow) }

    /// Sends it; call on the exchange's event loop.
    func send(_ request: HTTPRequest, _ exchange: Exchange) { send(buffer, request, exchange) }

    private func send(_ bytes: ByteBuffer, _ request: HTTPRequest, _ exchange: Exchange) {
        exchange.respond(HTTPStatus(status), body: responseBody(bytes, request)) { headers in
            if let contentType {
                headers.add("Content-Type", contentType)
                headers.add("X-Content-Type-Options", "nosniff")
            }
            headers.add(lines: Reply.uncachedLines)
            if let retryAfter { headers.add("Retry-After", retryAfter) }
            if let location { headers.add("Location", location) }
            if let allow { headers.add("Allow", allow) }
            if let token { headers.add("Authorization", "Bearer \(token)") }
            if let refusal { headers.add(AccessControl.refusalHeader, refusal) }
            if isNotLeading { headers.add("X-Weed-Not-Leader", "1") }
        }
    }

    /// Sends it from another thread, which also copies the body: a listing can have hundreds of megabytes.
    func sendLater(_ request: HTTPRequest, _ exchange: Exchange) {
        var head = self
        head.body = []
        exchange.loop.execute { [head, buffer] in head.send(buffer, request, exchange) }
    }

    private var buffer: ByteBuffer {
        var buffer = ByteBuffer(capacity: body.count)
        buffer.writeBytes(body)
        return buffer
    }

    private func responseBody(_ bytes: ByteBuffer, _ request: HTTPRequest) -> ResponseBody {
        if status == 204 { return .none }
        if request.method == .head { return .omitted(length: UInt64(bytes.readableBytes)) }
        return bytes.readableBytes == 0 ? .empty : .bytes(bytes)
    }
}
