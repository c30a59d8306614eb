import CommandSupport
import Metrics
import Model
import Platform
import Sockets

extension TLSStatus {
    /// The TLS lines of the startup report; empty if TLS is off.
    var reportLines: [String] {
        guard mode != .off else { return [] }
        let listeners = entries.filter { $0.statistics != nil }.map(\.name)
        var lines = [
            "\(mode.rawValue), on "
                + (listeners.isEmpty ? "no port" : listeners.joined(separator: ", "))
        ]
        if let first = entries.compactMap(\.context.firstToExpire).min(by: {
            $0.notAfter < $1.notAfter
        }) {
            let name = first.commonName.debugDescription
            lines.append("the certificate \(name) \(Quantity.expiry(at: first.notAfter))")
        }
        let client = entries.first { $0.name == TLSEndpoint.httpClient.name }
        let servesHTTPS = [TLSEndpoint.masterHTTP, .volumeHTTP].contains {
            listeners.contains($0.name)
        }
        if servesHTTPS, client == nil {
            lines.append(
                "https.client.enabled is not set: requests to other HTTPS servers will fail")
        } else if client?.context.options.trust == .unverified {
            lines.append("https.client.insecure_skip_verify is set: other servers are not verified")
        }
        return lines
    }

    /// Writes the TLS mode, the expiry of the certificates, and the counts of plaintext and refused
    /// connections; the `further` endpoints count for all but the mode.
    func writeMetrics(to text: inout MetricsText, with further: [TLSEndpoint] = []) {
        text.gauge("weed_tls_mode", "1 for the current TLS mode: off, allow, prefer or require.") {
            for each in Mode.allCases { $0.add(["mode": each.rawValue], each == mode ? 1 : 0) }
        }
        let entries = entries + TLSStatus(of: further).entries
        text.gauge(
            "weed_tls_certificate_expiry_timestamp_seconds",
            "When the certificate in use or its issuer expires, in seconds since the Unix epoch."
        ) { values in
            for entry in entries {
                guard let first = entry.context.firstToExpire else { continue }
                values.add(["endpoint": entry.name], first.notAfter)
            }
        }
        func eachListener(_ values: inout MetricsText.Values, _ value: (TLSStatistics) -> UInt64) {
            for entry in entries {
                if let seen = entry.statistics { values.add(["endpoint": entry.name], value(seen)) }
            }
        }
        text.gauge("weed_tls_plaintext_connections", "Open plaintext connections on a TLS port.") {
            eachListener(&$0) { UInt64($0.plaintextPeers.values.reduce(0, +)) }
        }
        text.counter(
            "weed_tls_plaintext_accepted_total", "Plaintext connections accepted on a TLS port."
        ) {
            eachListener(&$0, \.plaintextAccepted)
        }
        text.counter(
            "weed_tls_refused_connections_total",
            "Failed or stalled handshakes, and plaintext connections where TLS is required."
        ) {
            eachListener(&$0, \.refusals)
        }
    }
}
