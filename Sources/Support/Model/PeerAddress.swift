/// The address of a master or volume server: `host:port` or `host:port.grpcPort`.
///
/// The gRPC port defaults to the HTTP port + 10000. It is not part of a server's identity, so
/// equality compares only host and HTTP port.
public struct PeerAddress: Sendable, Hashable, CustomStringConvertible {
    /// The offset from the HTTP port to the default gRPC port.
    public static let grpcOffset = 10_000

    /// The host name or IP address, without brackets.
    public let host: String
    /// Port of the HTTP service.
    public let port: Int
    /// Port of the gRPC service.
    public let grpcPort: Int
    /// The id or advertised address of the server that calls are meant for; `nil` for any server.
    ///
    /// Another server that answers at this address refuses the calls. Equality ignores this value.
    public private(set) var identity: String?

    /// Creates an address; a `grpcPort` of 0 selects the default.
    public init(host: String, port: Int, grpcPort: Int = 0) {
        self.host = host
        self.port = port
        self.grpcPort = grpcPort > 0 ? grpcPort : port + PeerAddress.grpcOffset
    }

    /// Parses `host:port` or `host:port.grpcPort`; an IPv6 host may be enclosed in brackets.
    ///
    /// Returns `nil` for any other form, or if a port is outside 1 to 65535.
    public init?(_ text: String) {
        let ports = text.lastIndex(of: ":").map { text[$0...] } ?? ""
        let end = ports.firstIndex(of: ".") ?? text.endIndex
        guard let address = HostPort(text[..<end]) else { return nil }
        guard end < text.endIndex else {
            self.init(host: address.host, port: address.port)
            return
        }
        guard let grpcPort = HostPort.port(text[text.index(after: end)...]) else { return nil }
        self.init(host: address.host, port: address.port, grpcPort: grpcPort)
    }

    /// Parses an address that the cluster has reported; see ``advertised``.
    ///
    /// A positive `grpcPort` replaces the one in `text`.
    public init?(advertised text: String, grpcPort: Int? = nil) {
        guard let address = PeerAddress(text) else { return nil }
        let port = grpcPort.flatMap { $0 > 0 ? $0 : nil } ?? address.grpcPort
        self = PeerAddress(host: address.host, port: address.port, grpcPort: port).advertised
    }

    /// Returns this address for calls that only the server with the persistent id `id` may serve.
    public func expecting(_ id: String) -> PeerAddress {
        var address = self
        address.identity = id
        return address
    }

    /// This address for calls that only the server that advertises it may serve.
    ///
    /// Use it for an address that the cluster has reported. One that a user typed may be an alias.
    public var advertised: PeerAddress { expecting(http) }

    /// The HTTP address, `host:port`, which also identifies the server.
    public var http: String { "\(HostPort(host: host, port: port))" }

    /// The gRPC address, `host:grpcPort`.
    public var grpc: String { "\(HostPort(host: host, port: grpcPort))" }

    /// The form `host:port.grpcPort`, which includes the gRPC port even if it is the default.
    public var long: String { "\(http).\(grpcPort)" }

    /// `host:port`, followed by the gRPC port if it is not the default.
    public var description: String {
        grpcPort == port + PeerAddress.grpcOffset ? http : long
    }

    /// Whether both name the same server.
    public static func == (one: PeerAddress, other: PeerAddress) -> Bool {
        one.port == other.port && one.host == other.host
    }

    /// Hashes the host and the HTTP port.
    public func hash(into hasher: inout Hasher) {
        hasher.combine(host)
        hasher.combine(port)
    }
}
