import Model

/// The parsed value of `-peers`.
public enum PeerList: Sendable, Hashable {
    /// The flag was not given.
    case absent
    /// `-peers=none`: this master is alone.
    case none
    /// The addresses of masters, which may include this one.
    case list([String])

    /// The maximum number of addresses; further ones are ignored.
    public static let limit = 32

    /// Parses the flag: empty, `none`, or a comma-separated list of `host:port`.
    ///
    /// Surrounding spaces and duplicates are dropped.
    public init(flag: String?) {
        let text = flag ?? ""
        var addresses: [String] = []
        for part in text.split(separator: ",") {
            let address = String(part.trimming { $0 == " " })
            if !address.isEmpty, !addresses.contains(address) { addresses.append(address) }
        }
        if addresses == ["none"] {
            self = .none
        } else if addresses.isEmpty {
            self = .absent
        } else {
            self = .list(Array(addresses.prefix(PeerList.limit)))
        }
    }

    /// The addresses, in the order given.
    public var addresses: [String] {
        if case .list(let addresses) = self { addresses } else { [] }
    }
}

/// The origin of the address that a master advertises.
public enum AdvertiseSource: Sendable, Hashable {
    /// Set by `-ip` or `-port`.
    case flags
    /// Set by `weed raft readdress` on `date`; it applies until flags override it.
    case readdressed(date: String)
    /// Stored in the master's directory by an earlier run on `date`, such as `2026-01-03`.
    case recorded(date: String)
    /// Autodetected.
    case guessed
    /// Autodetected, replacing an earlier autodetected address that was worse or out of date.
    case guessedAnew

    /// Whether an address from this source overrides the one recorded in the log.
    public var overridesRecord: Bool {
        switch self {
        case .flags, .readdressed, .guessedAnew: true
        case .recorded, .guessed: false
        }
    }
}

/// The address that a master advertises, and its origin.
public struct Advertise: Sendable, Hashable {
    /// `host:port`.
    public var address: String
    /// The origin of the address.
    public var source: AdvertiseSource

    /// Creates an advertised address.
    public init(address: String, source: AdvertiseSource) {
        self.address = address
        self.source = source
    }

    /// Returns the address to advertise.
    ///
    /// The host is `ip` if that flag was given, else the `recorded` host, else the autodetected
    /// host `guess`. Likewise, the port is `port`, else the `recorded` port, else `defaultPort`.
    public static func resolve(
        ip: String?, port: Int?, recorded: (address: String, date: String)?, guess: String,
        defaultPort: Int
    ) -> Advertise {
        let known = recorded.flatMap { HostPort($0.address) }
        let host = ip ?? known?.host ?? guess
        let number = port ?? known?.port ?? defaultPort
        let address = HostPort(host: host, port: number).description
        if ip == nil, let recorded, address == recorded.address {
            return Advertise(address: address, source: .recorded(date: recorded.date))
        }
        let isFlagged = ip != nil || (port != nil && known != nil)
        return Advertise(address: address, source: isFlagged ? .flags : .guessed)
    }

    /// The log message that states the address and its origin.
    public var line: String {
        switch source {
        case .flags: "advertise \(address) (from settings)"
        case .readdressed(let date):
            "advertise \(address) (from weed raft readdress \(date), not from settings)"
        case .recorded(let date):
            "advertise \(address) (recorded in mdir\(date.isEmpty ? "" : " " + date), "
                + "not from settings)"
        case .guessed, .guessedAnew: "advertise \(address) (autodetected; set it with -ip)"
        }
    }
}

extension HostPort {
    /// Returns whether two addresses are equal, ignoring case.
    ///
    /// The hosts `localhost`, `127.0.0.1` and `::1` count as the same.
    static func same(_ a: String, _ b: String) -> Bool {
        if a == b { return true }
        guard let a = HostPort(a), let b = HostPort(b), a.port == b.port else { return false }
        if a.host.lowercased() == b.host.lowercased() { return true }
        // Different processes can listen on 127.0.0.2 and 127.0.0.3, so those are distinct.
        return [a.host, b.host].allSatisfy {
            isLoopback($0) && ($0 == "127.0.0.1" || !$0.hasPrefix("127."))
        }
    }
}

/// The hosts at the two ends of a connection, without ports, as the accepting side sees them.
public struct ConnectionEnds: Sendable, Hashable {
    /// The other side's address.
    public var remoteHost: String
    /// This side's address on that connection.
    public var localHost: String

    /// Creates a value from the two hosts.
    public init(remoteHost: String, localHost: String) {
        self.remoteHost = remoteHost
        self.localHost = localHost
    }

    /// Whether both ends are on the same machine.
    public var isLocal: Bool { HostPort.isLoopback(remoteHost) || remoteHost == localHost }

    /// Checks an address that the peer advertised on this connection.
    ///
    /// - Returns: The reason why other masters could not dial `address`, or `nil` if it is usable.
    public func rejectionReason(to address: String) -> String? {
        guard let parts = HostPort(address) else { return "\(address) is not host:port" }
        if HostPort.isUnspecified(parts.host) {
            return
                "\(address) is not an address that other masters can connect to; start it with -ip=<its address>"
        }
        if HostPort.isLoopback(parts.host), !isLocal {
            return
                "\(address) is a loopback address, but the request came from \(remoteHost); start "
                + "it with -ip=\(remoteHost)"
        }
        return nil
    }
}
