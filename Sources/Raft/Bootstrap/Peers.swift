import Model

/// What `-peers` says.
public enum PeerList: Sendable, Hashable {
    /// The flag was not given.
    case absent
    /// `-peers=none`: this master is alone.
    case none
    /// Addresses of masters, perhaps its own among them.
    case list([String])

    /// Addresses that count; the rest is cut.
    public static let limit = 32

    /// Reads the flag: empty is ``absent``, `none` is ``none``, else `host:port` by commas; blanks
    /// and repetitions are dropped.
    public init(flag: String?) {
        let text = flag ?? ""
        var addresses: [String] = []
        for part in text.split(separator: ",") {
            let address = String(part.drop { $0 == " " }.reversed().drop { $0 == " " }.reversed())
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

/// Where the address a master gives to others comes from.
public enum AdvertiseSource: Sendable, Hashable {
    /// `-ip` or `-port` says so.
    case flags
    /// `weed raft readdress` said so on a day: counts like flags until those say otherwise.
    case readdressed(date: String)
    /// The directory says so since a day, `2026-01-03`.
    case recorded(date: String)
    /// The machine's address was looked up.
    case guessed
    /// The same, in place of an earlier guess that was worse, or is wrong by now.
    case guessedAnew

    /// Whether it counts more than the record: when that differs, it is wrong.
    public var isFirm: Bool {
        switch self {
        case .flags, .readdressed, .guessedAnew: true
        case .recorded, .guessed: false
        }
    }
}

/// The address a master gives to others, and why.
public struct Advertise: Sendable, Hashable {
    /// `host:port`.
    public var address: String
    /// Where it comes from.
    public var source: AdvertiseSource

    /// An address with its source.
    public init(address: String, source: AdvertiseSource) {
        self.address = address
        self.source = source
    }

    /// Flags before the record before a guess, host and port each on its own.
    ///
    /// `ip` and `port` are `nil` when the flag was not given; `recorded` is the directory's
    /// `host:port` of a day; `guess` a host that was looked up, with `defaultPort` for it.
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

    /// `advertise localhost:9333 (recorded in mdir 2026-01-03, not from flags)`.
    public var line: String {
        switch source {
        case .flags: "advertise \(address) (from flags)"
        case .readdressed(let date):
            "advertise \(address) (from weed raft readdress \(date), not from flags)"
        case .recorded(let date):
            "advertise \(address) (recorded in mdir\(date.isEmpty ? "" : " " + date), "
                + "not from flags)"
        case .guessed, .guessedAnew: "advertise \(address) (autodetected; set it with -ip)"
        }
    }
}

extension HostPort {
    /// Whether two texts name one address: equal, letters' case aside, or both `localhost`
    /// in some spelling, with one port.
    static func same(_ a: String, _ b: String) -> Bool {
        if a == b { return true }
        guard let a = HostPort(a), let b = HostPort(b), a.port == b.port else { return false }
        if a.host.lowercased() == b.host.lowercased() { return true }
        // 127.0.0.2 and 127.0.0.3 can be listened on by different processes
        return [a.host, b.host].allSatisfy {
            isLoopback($0) && ($0 == "127.0.0.1" || !$0.hasPrefix("127."))
        }
    }
}

/// The two ends of a connection, as the accepting side sees them; hosts without ports.
public struct ConnectionEnds: Sendable, Hashable {
    /// The other side's address.
    public var remoteHost: String
    /// This side's address on that connection.
    public var localHost: String

    /// A connection between these.
    public init(remoteHost: String, localHost: String) {
        self.remoteHost = remoteHost
        self.localHost = localHost
    }

    /// Both ends are one machine.
    public var isLocal: Bool { HostPort.isLoopback(remoteHost) || remoteHost == localHost }

    /// Why an address given over this connection cannot be dialed by others; `nil` if it can.
    public func objection(to address: String) -> String? {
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
