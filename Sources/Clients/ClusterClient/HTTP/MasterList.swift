package import Model
import Sockets

/// Masters as they are named on a command line: `host:port`, separated by commas.
///
/// SeaweedFS's long form, `host:port.grpcPort`, is also accepted.
package struct MasterList: Sendable, Equatable {
    /// The maximum number of masters in a list.
    package static let limit = 64

    /// The default list, used when no master is specified.
    package static let standard = MasterList(
        masters: [PeerAddress(host: "localhost", port: 9333)], isGiven: false)

    /// The masters, in the order given; never empty.
    package let masters: [PeerAddress]
    /// Whether the list was specified explicitly.
    package let isGiven: Bool

    /// Creates a list from at least one master.
    package init(masters: [PeerAddress], isGiven: Bool = true) {
        self.masters = masters
        self.isGiven = isGiven
    }

    package init?(argument: String) {
        var masters: [PeerAddress] = []
        for part in argument.split(separator: ",") {
            guard let master = PeerAddress(argument: part) else { return nil }
            if !masters.contains(master) { masters.append(master) }
        }
        guard (1...MasterList.limit).contains(masters.count) else { return nil }
        self.init(masters: masters)
    }

    /// `host:port` of each master.
    package var addresses: [String] { masters.map(\.http) }

    /// The list as it is written on a command line.
    package var argument: String { addresses.joined(separator: ",") }
}

extension PeerAddress {
    /// Parses a user-supplied address, ignoring surrounding spaces, `http://` and a trailing `/`.
    ///
    /// `https://` is accepted only if the client is configured for TLS.
    package init?(argument: Substring) {
        var text = argument.drop { $0 == " " }
        if text.lowercased().hasPrefix("http://") { text = text.dropFirst(7) }
        if text.lowercased().hasPrefix("https://"), TLSEndpoint.httpClient.scheme == "https" {
            text = text.dropFirst(8)
        }
        while text.last == " " || text.last == "/" { text = text.dropLast() }
        guard !text.contains("/"), let address = PeerAddress(String(text)) else { return nil }
        self = address
    }
}
