import Bytes
import HTTPServer
import Model
import Sockets

extension ClientRequest {
    /// Returns the request that follows a redirect, or `nil` if the response is final.
    ///
    /// Requests with a body are never redirected. Credentials are not sent to a different server.
    func redirected(by head: ResponseHead) throws(ClientError) -> ClientRequest? {
        guard case .none = body, redirects > 0, [301, 302, 303, 307, 308].contains(head.status),
            let location = head.header("location")
        else { return nil }
        guard followed < redirects else {
            throw .redirected(address, reason: "the limit of \(redirects) redirects is reached")
        }
        guard let (target, path) = resolve(location) else {
            let hint = location.lowercased().hasPrefix("https:") ? "; see https.client.enabled" : ""
            throw .redirected(address, reason: "\"\(location)\" is not a plain HTTP URL\(hint)")
        }
        var request = self
        request.followed += 1
        if target != address { request.identity = nil }
        request.address = target
        request.head = rewritten(target, path)
        return request
    }

    /// Resolves a `Location` header to an address and a path.
    ///
    /// TLS depends on the configuration and not on the URL's scheme, so a redirect cannot disable
    /// TLS.
    private func resolve(_ location: String) -> (address: String, path: String)? {
        let text = location.prefix { $0 != "#" }
        if text.hasPrefix("/"), !text.hasPrefix("//") { return (address, String(text)) }
        var rest = text
        var port = 80
        if let scheme = text.firstRange(of: "://") {
            switch text[..<scheme.lowerBound].lowercased() {
            case "http": break
            case "https" where TLSEndpoint.httpClient.policy.context != nil: port = 443
            default: return nil
            }
            rest = text[scheme.upperBound...]
        } else if text.hasPrefix("//") {
            rest = text.dropFirst(2)
        } else {
            return (address, folder + text)
        }
        let host = rest.prefix { $0 != "/" && $0 != "?" }
        let path = rest[host.endIndex...]
        let hasPort = HostPort(host) != nil
        let target = hasPort ? String(host) : "\(host):\(port)"
        guard HostPort(target) != nil else { return nil }
        return (target, path.hasPrefix("/") ? String(path) : "/" + path)
    }

    /// The path of this request up to its last slash.
    private var folder: String {
        let line = String(buffer: head).prefix { $0 != "\r\n" }.split(separator: " ")
        let path = line.count > 1 ? line[1].prefix { $0 != "?" } : "/"
        return path.lastIndex(of: "/").map { String(path[...$0]) } ?? "/"
    }

    /// Returns this request's head, rewritten for another address and path.
    private func rewritten(_ target: String, _ path: String) -> ByteBuffer {
        let bytes = head.readableBytesUInt8Span
        var start = 0
        while start < bytes.count, bytes[start] != 0x20 { start += 1 }
        var result = ByteBuffer(string: "\(text(bytes, 0..<start)) \(path) HTTP/1.1\r\n")
        ClientRequest.addLine("Host", target, to: &result)
        let isElsewhere = target != address
        var next = HeaderLine(bytes, from: 0)?.next ?? bytes.count
        while let line = HeaderLine(bytes, from: next), !line.name.isEmpty {
            next = line.next
            let name = text(bytes, line.name)
            let isSecret = ["authorization", "cookie"].contains(name.lowercased())
            guard name.lowercased() != "host", !(isSecret && isElsewhere) else { continue }
            ClientRequest.addLine(name, text(bytes, line.value), to: &result)
        }
        result.writeStaticString("\r\n")
        return result
    }
}
