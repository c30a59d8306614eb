public import Sockets

/// The reverse proxies whose `X-Forwarded-For` or `Forwarded` header says who a request's client is.
public struct TrustedProxies: Sendable {
    /// The client of a proxied request.
    ///
    /// After a malformed header it has no `ip`, so no white list admits it.
    struct Client: Equatable {
        var address = "unknown"
        var ip: IPAddress?
    }

    private let networks: NetworkList

    /// Trusts the proxies in these networks.
    public init(_ networks: [IPNetwork] = []) { self.networks = NetworkList(networks) }

    func contains(_ address: IPAddress?) -> Bool { networks.admits(address) == true }

    /// Returns the client that `X-Forwarded-For` or `Forwarded` names, or `nil` if they name none.
    ///
    /// A proxy that sets one header passes on the others as the client wrote them, so they must agree.
    func client(
        forwardedFor: String?, forwarded: String?, realIP: String? = nil, from proxy: Client
    ) -> Client? {
        let lists = [forwardedFor, forwarded.flatMap(Self.addresses)].compactMap(\.self)
        guard let first = lists.first else { return nil }
        let named = client(in: first, from: proxy)
        let isAgreed = (lists.dropFirst() + [realIP].compactMap(\.self)).allSatisfy {
            let other = client(in: $0, from: proxy)
            return other.ip == named.ip || contains(other.ip)
        }
        return isAgreed ? named : Client()
    }

    /// Returns the `for` parameters of a `Forwarded` header in the form of `X-Forwarded-For`.
    private static func addresses(in header: String) -> String? {
        // An escaped quote would hide where a value ends.
        guard !header.contains("\\") else { return "unknown" }
        // The header is split from its end, so that a client's open quote cannot swallow what follows.
        var isQuoted = false
        let pairs = header.reversed().split { character in
            if character == "\"" { isQuoted.toggle() }
            return !isQuoted && (character == "," || character == ";")
        }
        let addresses = pairs.reversed().map {
            String($0.reversed()).lowercased().filter { $0 != "\"" && !$0.isWhitespace }
        }
        .filter { $0.hasPrefix("for=") }.map { $0.dropFirst("for=".count) }
        return addresses.isEmpty ? nil : addresses.joined(separator: ",")
    }

    /// Returns the client that an `X-Forwarded-For` header names: its last entry that is not a
    /// trusted proxy.
    ///
    /// The entries before that one are ignored, because the client may have made them up.
    func client(in header: String, from proxy: Client) -> Client {
        var client = proxy
        for entry in header.split(separator: ",", omittingEmptySubsequences: false).reversed() {
            var text = entry.filter { !$0.isWhitespace }[...]
            // Some load balancers add the port.
            if text.first == "[" {
                text = text.dropFirst().prefix { $0 != "]" }
            } else if text.count(where: { $0 == ":" }) == 1 {
                text = text.prefix { $0 != ":" }
            }
            // An IPv6 address may end in a zone, as in `%eth0`.
            text = text.prefix { $0 != "%" }
            guard let ip = IPAddress(text) else { return Client() }
            // A loopback address that a remote proxy reports means the proxy's machine. It must not
            // get the rights of a client on this machine.
            if !ip.isLoopback || client.ip?.isLoopback == true {
                client = Client(address: String(text), ip: ip)
            }
            guard contains(ip) else { break }
        }
        return client
    }
}

extension HTTPRequest {
    /// The headers that proxies add, which a server must not relay to the next one.
    package static let proxyHeaders: [StaticString] = [
        "forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip",
    ]

    private static let proxyHeaderBits = proxyHeaders.reduce(0) { $0 | nameBit($1) }

    /// Whether the request shows that a proxy has forwarded it.
    ///
    /// Unless it is told otherwise, nginx adds no header, but speaks HTTP/1.0 and asks for the
    /// connection to be closed. A client of that version has no reason to ask.
    var isProxied: Bool {
        (names & Self.proxyHeaderBits != 0 && Self.proxyHeaders.contains { hasHeader($0) })
            || (isHTTP10 && header("connection") == "close")
    }
}
