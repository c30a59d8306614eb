/// The base URL at which clients reach a volume server.
///
/// The accepted forms are `host:port`, `https://files.example.org/weed01`, `//cdn.example.org`, and
/// `/files`, which is relative to the host that redirects the client.
public struct PublicURL: Sendable, Hashable {
    /// The prefix of every file URL, without a trailing slash.
    private let base: String

    /// Parses an address; returns `nil` if it is not a usable base URL.
    public init?(_ text: String) {
        guard !text.utf8.contains(where: { $0 <= 0x20 || $0 == 0x7f || $0 == 0x3f || $0 == 0x23 })
        else { return nil }
        var address = Substring(text)
        while address.hasSuffix("/") { address.removeLast() }
        guard !address.isEmpty, !address.hasSuffix(":") else { return nil }
        var rest = address
        if let colon = address.utf8.firstIndex(of: 0x3a), address[colon...].hasPrefix("://") {
            guard ["http", "https"].contains(address[..<colon].lowercased()) else { return nil }
            rest = address[colon...].dropFirst(3)
            guard let first = rest.first, first != "/" else { return nil }
        } else if !address.hasPrefix("/") {
            let host = address.prefix { $0 != "/" }
            address = "http://\(PublicURL.bracketed(host))\(address[host.endIndex...])"
        }
        base = PublicURL.escaped(String(address))
    }

    /// Adds brackets to a bare IPv6 address, which may be followed by a port.
    private static func bracketed(_ host: Substring) -> String {
        guard !host.hasPrefix("["), host.utf8.count(where: { $0 == 0x3a }) > 1 else {
            return String(host)
        }
        guard let address = HostPort(host),
            !address.host.hasSuffix(":") || address.host.hasSuffix("::")
        else { return "[\(host)]" }
        return "\(address)"
    }

    /// The host, with its port if it has one, or `nil` for a URL that is relative to another host.
    package var host: String? {
        let parts = base.split(separator: "/", maxSplits: 3, omittingEmptySubsequences: false)
        return parts.count > 2 && parts[1].isEmpty ? String(parts[2]) : nil
    }

    /// Returns the URL for a request's raw `path` (with a leading slash) and `query` (without `?`).
    public func url(path: String, query: String = "") -> String {
        base + PublicURL.escaped(query.isEmpty ? path : "\(path)?\(query)")
    }

    /// Percent-encodes the bytes that are not allowed in a URL.
    ///
    /// Backslashes are encoded too. Browsers treat them as slashes, so a path with a backslash
    /// could redirect a browser to another host.
    public static func escaped(_ text: String) -> String {
        func isAllowed(_ byte: UInt8) -> Bool {
            switch byte {
            // These are the characters "#<>\^`{|}.
            case 0x22, 0x23, 0x3c, 0x3e, 0x5c, 0x5e, 0x60, 0x7b...0x7d: false
            default: (0x21...0x7e).contains(byte)
            }
        }
        guard !text.utf8.allSatisfy(isAllowed) else { return text }
        return PercentEncoding.encode(text.utf8, keeping: isAllowed)
    }
}
