/// A Prometheus Pushgateway to which the servers of a cluster send their metrics.
public struct MetricsGateway: Sendable, Hashable {
    /// The gateway's `host:port`.
    public let address: String
    /// Seconds from one push to the next.
    public let intervalSeconds: Int
    /// Whether the gateway uses HTTPS.
    package let isSecure: Bool
    /// The URL path prefix before `/metrics`, which is empty or starts with a slash.
    package let path: String

    /// Parses a gateway address of the form `[http[s]://]host[:port][/path]`.
    ///
    /// Returns `nil` if the address is invalid or the interval is outside 1 to 86,400.
    public init?(address: String, intervalSeconds: Int) {
        let scheme = ["http://", "https://"].first { address.lowercased().hasPrefix($0) } ?? ""
        var rest = address.dropFirst(scheme.count)
        while rest.hasSuffix("/") { rest.removeLast() }
        let host = rest.prefix { $0 != "/" }
        isSecure = scheme == "https://"
        let hasPort = host.contains(":") && !host.hasSuffix("]")
        guard let place = HostPort(hasPort ? String(host) : "\(host):\(isSecure ? 443 : 80)"),
            rest.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f && !"@?#".utf8.contains($0) }),
            (1...86_400).contains(intervalSeconds)
        else { return nil }
        self.address = "\(place)"
        self.intervalSeconds = intervalSeconds
        path = String(rest.dropFirst(host.count))
    }

    /// The gateway's address as masters announce it.
    package var url: String { (isSecure ? "https://" : "") + address + path }
}
