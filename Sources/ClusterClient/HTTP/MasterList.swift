package import Model
internal import Sockets

/// Masters as they are named on a command line: `host:port`, separated by commas.
///
/// The long form of the Go original, `host:port.grpcPort`, is taken too.
package struct MasterList: Sendable, Equatable {
    /// Most masters of one list.
    package static let limit = 64

    /// Where commands look for a master when nobody says.
    package static let standard = MasterList(
        masters: [PeerAddress(host: "localhost", port: 9333)], isGiven: false)

    /// The masters, in the order given; never empty.
    package let masters: [PeerAddress]
    /// Whether somebody said so.
    package let isGiven: Bool

    /// These masters, at least one.
    package init(masters: [PeerAddress], isGiven: Bool = true) {
        self.masters = masters
        self.isGiven = isGiven
    }

    /// Parses a list.
    package init?(argument: String) {
        var masters: [PeerAddress] = []
        for part in argument.split(separator: ",") {
            guard let master = PeerAddress(argument: part) else { return nil }
            if !masters.contains(master) { masters.append(master) }
        }
        guard (1...MasterList.limit).contains(masters.count) else { return nil }
        self.init(masters: masters)
    }

    /// `host:port` of each.
    package var addresses: [String] { masters.map(\.http) }

    /// The list as it is written on a command line.
    package var argument: String { addresses.joined(separator: ",") }
}

extension PeerAddress {
    /// Reads an address as people write it: blanks around it, `http://` and a last `/` say nothing.
    ///
    /// `https://` is taken only where it is true.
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
