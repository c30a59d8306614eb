public import Model
internal import Sockets

extension PublicURL {
    /// Parses a cluster server's address; the default scheme follows this process's TLS client
    /// settings.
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
