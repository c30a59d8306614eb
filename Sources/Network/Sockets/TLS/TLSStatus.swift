/// The TLS state of a process, for status pages and metrics.
public struct TLSStatus: Sendable {
    /// The steps by which a running cluster is migrated from plaintext to TLS.
    public enum Mode: String, Sendable, CaseIterable {
        /// No TLS is configured.
        case off
        /// Listeners accept TLS and plaintext; connections are dialed in plaintext.
        case allow
        /// Listeners accept TLS and plaintext; connections are dialed with TLS.
        case prefer
        /// Endpoints that have TLS configured neither accept nor dial plaintext.
        case require
    }

    /// A ``TLSEndpoint`` (a listener, or a kind of outgoing connection) that has TLS configured.
    public struct Entry: Sendable {
        /// The endpoint's name.
        public let name: String
        /// The endpoint's certificates and settings.
        public let context: TLSContext
        /// The listener's connection counts; `nil` for a client.
        public let statistics: TLSStatistics?
    }

    /// The current migration step, derived from the endpoints' policies.
    public let mode: Mode
    /// The endpoints with TLS.
    public let entries: [Entry]

    /// The state of these endpoints.
    public init(of endpoints: [TLSEndpoint] = TLSEndpoint.cluster) {
        var entries: [Entry] = []
        var acceptsPlaintext = false
        var dialsTLS = false
        for endpoint in endpoints {
            let policy = endpoint.policy
            guard let context = policy.context else { continue }
            let listens = endpoint.side == .server
            entries.append(
                Entry(
                    name: endpoint.name, context: context,
                    statistics: listens ? endpoint.statistics : nil))
            if policy.allowsPlaintext {
                acceptsPlaintext = true
            } else if !listens {
                dialsTLS = true
            }
        }
        self.entries = entries
        mode = entries.isEmpty ? .off : !acceptsPlaintext ? .require : dialsTLS ? .prefer : .allow
    }
}
