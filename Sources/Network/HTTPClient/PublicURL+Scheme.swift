public import Model
import Sockets

extension PublicURL {
    /// Parses the address of a server in the cluster.
    ///
    /// An address without a scheme gets `https` if this process's HTTP client uses TLS, and
    /// otherwise `http`.
    public init?(server text: String) {
        guard let plain = PublicURL(text) else { return nil }
        let hasScheme = text.hasPrefix("/") || text.contains("://")
        guard !hasScheme, TLSEndpoint.httpClient.scheme == "https" else {
            self = plain
            return
        }
        self.init("https" + plain.url(path: "").dropFirst("http".count))
    }
}
