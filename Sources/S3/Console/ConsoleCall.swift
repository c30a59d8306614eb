import Bytes
import HTTPServer

/// A request that may pass from the console's port to the gateway.
///
/// This type alone keeps stored content from running in the console's origin. A browser can be sent to
/// any URL, but only the console's script can add a signature as a header. So a request without that
/// header passes only if it gets an object as a download.
struct ConsoleCall {
    /// The host for which the console signs.
    ///
    /// With it, neither a proxy nor `-domainName` changes the meaning of a call, and no URL that was
    /// signed for the S3 port is valid here.
    static let host = "console"

    /// The parameters that make a response harmless, even if a cache gives it to a later navigation.
    private static let inert = [
        "response-content-type": "application/octet-stream", "response-cache-control": "no-store",
    ]
    private static let disposition = "response-content-disposition"
    /// The other parameters of a signed URL.
    ///
    /// Any further one could select a stored setting, whose response ignores those above.
    private static let urlParameters: Set = [
        "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders",
        "X-Amz-Signature", "width", "height", "mode", disposition,
    ]
    /// Without `Origin`, no CORS rule applies, and cookies belong to the host's other ports.
    private static let droppedHeaders: Set = ["host", "origin", "cookie"]

    /// The request as the gateway gets it.
    let request: HTTPRequest

    init?(_ sent: HTTPRequest) {
        guard Self.admits(sent) else { return nil }
        var head = "\(sent.method) \(sent.path)\(sent.hasQuery ? "?" : "")\(sent.rawQuery)"
        head += " HTTP/1.1\r\nHost: \(Self.host)\r\n"
        for (name, value) in sent.headers where !Self.droppedHeaders.contains(name.lowercased()) {
            head += "\(name): \(value)\r\n"
        }
        guard case .head(let request, _) = HTTPHeadParser.parse(ByteBuffer(string: head + "\r\n"))
        else { return nil }
        self.request = request
    }

    private static func admits(_ request: HTTPRequest) -> Bool {
        // A URL with a user name can make a browser send this header, but with another scheme.
        let isFromScript = request.header("authorization")?.hasPrefix("AWS4-HMAC-SHA256 ") == true
        guard request.method == .get else { return isFromScript }
        let query = request.query
        let dispositions = query.all(disposition).map { $0.prefix { $0 != ";" } }
        guard inert.allSatisfy({ query.all($0.key) == [$0.value] }), dispositions == ["attachment"]
        else { return false }
        return isFromScript
            || query["X-Amz-Signature"] != nil
                && query.items.allSatisfy {
                    urlParameters.contains($0.name) || inert[$0.name] != nil
                }
    }
}
