import Bytes
import ConsoleFiles
import Digests
package import HTTPServer

/// Serves the web console: its own files, and the S3 calls that its script signs.
///
/// The console has no rights. It passes calls to the gateway, which checks them like any other.
package struct Console: RequestHandler {
    private static let folder = "/_/"
    private static let types = [
        "css": "text/css; charset=utf-8", "js": "text/javascript; charset=utf-8",
        "svg": "image/svg+xml",
    ]

    private let gateway: any RequestHandler
    private let endpoint: S3Endpoint

    /// Creates a console whose shared links name `endpoint`.
    package init(gateway: any RequestHandler, endpoint: S3Endpoint) {
        self.gateway = gateway
        self.endpoint = endpoint
    }

    package func handle(_ request: HTTPRequest, _ exchange: Exchange) {
        if let call = ConsoleCall(request) { return gateway.handle(call.request, exchange) }
        // Only the script that the page names may run, because stored objects share its origin.
        let nonce = Base64.encode((0..<18).map { _ in UInt8.random(in: 0...255) })
        let file = file(for: request, nonce: nonce)
        let refusal =
            "This port serves only the web console, at /. S3 clients and links use \(endpoint).\n"
        exchange.respond(
            file == nil ? 404 : 200, body: .bytes(ByteBuffer(string: file?.text ?? refusal))
        ) {
            $0.add("Content-Type", file?.type ?? "text/plain; charset=utf-8")
            $0.add("Content-Security-Policy", Self.policy(nonce: nonce))
            $0.add("X-Content-Type-Options", "nosniff")
            $0.add("X-Frame-Options", "DENY")
            $0.add("Referrer-Policy", "no-referrer")
            $0.add("Cache-Control", "no-store")
        }
    }

    private func file(for request: HTTPRequest, nonce: String) -> (type: String, text: String)? {
        guard request.method == .get || request.method == .head else { return nil }
        if request.path == "/", let page = Self.text(of: "index.html") {
            let values = ["nonce": nonce, "endpoint": endpoint.pattern]
            let parts = page.split(separator: "$").map { values[String($0)] ?? String($0) }
            return ("text/html; charset=utf-8", parts.joined())
        }
        // No bucket can have the name of this folder.
        guard request.path.hasPrefix(Self.folder),
            case let name = String(request.path.dropFirst(Self.folder.count)),
            let type = Self.types[String(name.split(separator: ".").last ?? "")],
            let text = Self.text(of: name)
        else { return nil }
        return (type, text)
    }

    private static func text(of name: String) -> String? {
        guard let start = unsafe console_file(name) else { return nil }
        return unsafe String(cString: start)
    }

    private static func policy(nonce: String) -> String {
        """
        default-src 'none'; script-src 'nonce-\(nonce)' 'strict-dynamic'; style-src 'nonce-\(nonce)'; \
        img-src 'self'; connect-src 'self'; worker-src 'none'; base-uri 'none'; form-action 'none'; \
        frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'
        """
    }
}
