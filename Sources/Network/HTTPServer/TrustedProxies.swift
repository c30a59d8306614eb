public import Sockets

/// The reverse proxies whose `X-Forwarded-For` header says who a request's client is.
public struct TrustedProxies: Sendable {
    /// A client behind a proxy; if the header is malformed, it has no address, and no list admits it.
    struct Client: Equatable {
        var address = "unknown"
        var ip: IPAddress?
    }

    private let networks: NetworkList

    /// Trusts the proxies in these networks.
    public init(_ networks: [IPNetwork] = []) { self.networks = NetworkList(networks) }

    func contains(_ address: IPAddress?) -> Bool { networks.admits(address) == true }

    /// Returns the last entry of the header that is no proxy; the client may have made up the others.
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
            text = text.prefix { $0 != "%" }
            guard let ip = IPAddress(text) else { return Client() }
            // The loopback of a proxy on another machine is that machine, and not this one.
            if !ip.isLoopback || client.ip?.isLoopback == true {
                client = Client(address: String(text), ip: ip)
            }
            guard contains(ip) else { break }
        }
        return client
    }
}
