public import Model
internal import Sockets

extension PublicURL {
    /// Reads the address of a server of the cluster; without a scheme it gets the one that this process dials.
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
