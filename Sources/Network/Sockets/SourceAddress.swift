import Glibc
import Platform
import Locks

/// The local address that outgoing connections of this process come from.
///
/// Peers authorize a server by comparing a connection's source address with the address that the
/// server listens on. On a machine with several addresses, the kernel may choose a different
/// source.
public enum SourceAddress {
    private static let host = Mutex<String?>(nil)

    /// Makes new connections originate from an address of `host`, where possible.
    public static func use(_ host: String) {
        Self.host.withLock { $0 = host }
        Resolver.shared.lookUp(host)
    }

    /// The cached addresses of the source host, read without waiting for DNS.
    static var current: [SocketAddress] {
        guard let host = host.withLock({ $0 }) else { return [] }
        Resolver.shared.lookUp(host)
        return Resolver.shared.known(host).compactMap { SocketAddress($0, port: 0) }
    }

    /// Returns the sources that have the address family of `destination`.
    ///
    /// A loopback destination matches only loopback sources, and any other destination only
    /// non-loopback ones.
    static func matching(_ sources: [SocketAddress], _ destination: SocketAddress)
        -> [SocketAddress]
    {
        sources.filter {
            $0.family == destination.family
                && $0.address.isLoopback == destination.address.isLoopback
        }
    }

    /// The sources to try for a destination, in order; `nil` leaves the choice to the kernel.
    static func attempts(from sources: [SocketAddress], to destination: SocketAddress)
        -> [SocketAddress?]
    {
        let sources = matching(sources, destination)
        guard !sources.isEmpty, let usual = routed(to: destination),
            !sources.contains(where: { $0.address == usual })
        else { return [nil] }
        if destination.address.isLoopback { return [sources[0]] }
        let own = OwnAddresses.all
        func interface(_ address: IPAddress) -> Substring? {
            own.first { IPAddress($0.address) == address }?.interface.prefix { $0 != ":" }
        }
        guard let source = sources.first(where: { interface($0.address) != nil || isLocal($0) })
        else { return [nil] }
        // If the route uses another interface, the peer may have no route back to `source`, so fall
        // back to the kernel's choice.
        return interface(source.address) == interface(usual) ? [source] : [source, nil]
    }

    /// Binds a socket to `source` before it connects; if binding fails, the kernel chooses the
    /// source address.
    static func bind(_ descriptor: CInt, to source: SocketAddress) {
        // IP_BIND_ADDRESS_NO_PORT lets `connect` pick the port, so destinations can share ports.
        let noPort = CInt(24)
        let size = socklen_t(MemoryLayout<CInt>.size)
        var on = CInt(1)
        _ = unsafe setsockopt(descriptor, CInt(IPPROTO_IP), noPort, &on, size)
        _ = unsafe source.withAddress { unsafe Glibc.bind(descriptor, $0, $1) }
    }

    /// Returns whether `address` belongs to this machine.
    ///
    /// The test is whether the kernel would use `address` as the source of a connection to
    /// `address`.
    static func isLocal(_ address: SocketAddress) -> Bool {
        address.address.isLoopback || routed(to: address) == address.address
    }

    /// The source that the kernel chooses for a destination; no packet is sent.
    private static func routed(to destination: SocketAddress) -> IPAddress? {
        let probe = socket(destination.family, CInt(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard probe >= 0 else { return nil }
        defer { close(probe) }
        guard unsafe destination.withAddress({ unsafe connect(probe, $0, $1) }) == 0 else {
            return nil
        }
        return PeerName(localOf: probe).address
    }
}
