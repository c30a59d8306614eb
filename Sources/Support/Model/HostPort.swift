/// A network address, split into host and port.
package struct HostPort: Sendable, Hashable, CustomStringConvertible {
    /// A host name or IP address, without brackets.
    package var host: String
    /// The port, from 1 to 65535.
    package var port: Int

    /// Creates an address without validating it.
    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// Parses `host:port`, where an IPv6 host may be enclosed in brackets, or returns `nil`.
    package init?(_ text: some StringProtocol) {
        guard let colon = text.lastIndex(of: ":"),
            let port = HostPort.port(text[text.index(after: colon)...])
        else { return nil }
        var host = text[..<colon]
        if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
        // An IPv6 address has at least two colons, so a host with exactly one is malformed.
        guard !host.isEmpty, host.utf8.count(where: { $0 == 0x3a }) != 1 else { return nil }
        self.init(host: String(host), port: port)
    }

    /// Parses a decimal port from 1 to 65535.
    static func port(_ text: some StringProtocol) -> Int? {
        guard text.utf8.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }), let port = Int(text),
            (1...65535).contains(port)
        else { return nil }
        return port
    }

    /// The address as `host:port`, with an IPv6 host in brackets.
    package var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// Returns whether `host` is a loopback name or address.
    package static func isLoopback(_ host: String) -> Bool {
        let bare = host.lowercased()
        return bare == "localhost" || bare == "::1" || bare.hasSuffix(".localhost")
            || bare.hasPrefix("127.") || bare.hasPrefix("::ffff:127.")
    }

    /// Returns whether `host` is a wildcard address, such as `0.0.0.0`.
    package static func isUnspecified(_ host: String) -> Bool {
        ["", "0.0.0.0", "::", "*", "::ffff:0.0.0.0"].contains(host)
    }

    /// Returns whether `address` is unusable from other machines: loopback, wildcard or malformed.
    package static func isOnlyHere(_ address: String) -> Bool {
        guard let parts = HostPort(address) else { return true }
        return isLoopback(parts.host) || isUnspecified(parts.host)
    }
}
