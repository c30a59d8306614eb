import Digests
import HTTPClient
import Model
import Sockets

/// Decides by `HTTPS_PROXY` and `NO_PROXY` whether a bucket is reached through a proxy.
struct ProxyChoice {
    let environment: [String: String]

    /// Returns the proxy for a bucket; errors never quote the variable, which may hold a password.
    func tunnel(to url: TierURL) throws(TierError) -> Tunnel? {
        guard url.isSecure, let (name, text) = variable("HTTPS_PROXY"), !isExempt(url.server) else {
            return nil
        }
        let form =
            /(?i)\s*(?:http:\/\/)?(?:([^\/\s]*)@)?([a-z0-9._-]+|\[[0-9a-f:.]+\])(:[0-9]+)?\/?\s*/
        guard let (_, user, host, port) = text.wholeMatch(of: form)?.output,
            let proxy = HostPort("\(host)\(port ?? ":80")")
        else {
            throw TierError(
                .refused,
                "\(name) must be like http://host:3128 or http://user:password@host:3128: correct it, "
                    + "or add \(url.server.host) to NO_PROXY")
        }
        let authorization = user.map { user in
            let pair = Array((user.contains(":") ? user : user + ":").utf8)
            return "Basic " + Base64.encode(PercentEncoding.decode(pair.span))
        }
        return Tunnel(proxy: proxy, authorization: authorization, setting: name)
    }

    private func variable(_ name: String) -> (name: String, value: String)? {
        [name, name.lowercased()].map { (name: $0, value: environment[$0] ?? "") }.first {
            !$0.value.isEmpty
        }
    }

    /// Returns whether `NO_PROXY` has `*`, the host, a domain above it, or a network that contains it.
    private func isExempt(_ server: HostPort) -> Bool {
        let entries = variable("NO_PROXY")?.value.lowercased().split {
            $0 == "," || $0.isWhitespace
        }
        return (entries ?? []).contains { entry in
            let withPort = HostPort(String(entry))
            guard (withPort?.port ?? server.port) == server.port else { return false }
            let name = withPort?.host ?? String(entry)
            if name == "*" { return true }
            if let address = IPAddress(server.host) {
                return IPNetwork(name).map { NetworkList([$0]).admits(address) == true } ?? false
            }
            let domain = name.trimmingPrefix("*").trimmingPrefix(".")
            return ".\(server.host)".hasSuffix(".\(domain)")
        }
    }
}
