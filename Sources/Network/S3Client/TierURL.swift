import Model

/// The address of a bucket, with its name in either the host or the path.
package struct TierURL: Sendable, Equatable, CustomStringConvertible {
    package let isSecure: Bool
    let server: HostPort
    /// Empty, or a slash and the bucket's name.
    let path: String

    /// Parses `http[s]://host[:port][/bucket]`; a user, a query or a longer path is refused.
    package init?(_ text: String) {
        let form =
            /(?i)(https?):\/\/([a-z0-9._-]+|\[[0-9a-f:.]+\])(:[0-9]+)?(\/[a-z0-9][a-z0-9._-]*)?\/?/
        guard text.allSatisfy(\.isASCII), let match = text.wholeMatch(of: form) else { return nil }
        let (_, scheme, host, port, bucket) = match.output
        let isSecure = scheme.count == "https".count
        guard let server = HostPort(host.lowercased() + (port ?? (isSecure ? ":443" : ":80")))
        else { return nil }
        self.isSecure = isSecure
        self.server = server
        path = String(bucket ?? "")
    }

    /// The value of the `Host` header.
    ///
    /// A default port is omitted, because proxies drop it, which would break the signature.
    var host: String {
        let usual = isSecure ? ":443" : ":80"
        return String("\(server)".dropLast("\(server)".hasSuffix(usual) ? usual.count : 0))
    }

    package var description: String { "\(isSecure ? "https" : "http")://\(host)\(path)" }
}
