import Glibc

/// Binds the sockets of a listener: one for each local address of a host, all on one port.
enum ListeningSockets {
    /// A listening socket and its numeric address.
    typealias Bound = (descriptor: CInt, host: String)

    /// The maximum number of connections waiting to be accepted.
    private static let backlog: CInt = 4096
    /// The number of attempts to find an ephemeral port that is free on all addresses.
    private static let portAttempts = 8

    /// Binds a socket to each address in `hosts` that belongs to this machine.
    ///
    /// If `port` is 0, all sockets get the same ephemeral port. Throws if no address is local or a
    /// bind fails.
    static func open(_ hosts: [String], port: Int) throws(SocketError) -> [Bound] {
        for _ in 1..<portAttempts where port == 0 {
            if let bound = try? openOnce(hosts, port: port) { return bound }
        }
        return try openOnce(hosts, port: port)
    }

    private static func openOnce(_ hosts: [String], port: Int) throws(SocketError) -> [Bound] {
        var bound: [Bound] = []
        var port = port
        for host in hosts {
            guard let address = SocketAddress(host, port: port) else { continue }
            do throws(SocketError) {
                let descriptor = try bind(address)
                bound.append((descriptor, host))
                port = Int(PeerName(localOf: descriptor).port)
            } catch {
                // All addresses of a kernel without IPv6 are its IPv4 addresses.
                if hosts == ["::"], error.code == EAFNOSUPPORT {
                    return try openOnce(["0.0.0.0"], port: port)
                }
                if error.code == EADDRNOTAVAIL || error.code == EAFNOSUPPORT { continue }
                for socket in bound { close(socket.descriptor) }
                throw error
            }
        }
        guard !bound.isEmpty else { throw SocketError(code: EADDRNOTAVAIL) }
        return bound
    }

    private static func bind(_ address: SocketAddress) throws(SocketError) -> CInt {
        let descriptor = socket(
            address.family,
            CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue), 0)
        guard descriptor >= 0 else { throw SocketError(code: errno) }
        var on = CInt(1)
        var off = CInt(0)
        let size = socklen_t(MemoryLayout<CInt>.size)
        _ = unsafe setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, size)
        if address.family == AF_INET6 {
            _ = unsafe setsockopt(descriptor, CInt(IPPROTO_IPV6), IPV6_V6ONLY, &off, size)
        }
        guard unsafe address.withAddress({ unsafe Glibc.bind(descriptor, $0, $1) }) == 0,
            listen(descriptor, backlog) == 0
        else {
            let code = errno
            close(descriptor)
            throw SocketError(code: code)
        }
        return descriptor
    }
}

extension Listener {
    /// Resolves `host`, and returns the IP addresses among the results that this machine can bind.
    public static func localAddresses(
        of host: String, resolver: Resolver = .shared
    ) async throws(SocketError) -> [String] {
        let bound = try ListeningSockets.open(try await resolver.addresses(of: host).get(), port: 0)
        for socket in bound { Glibc.close(socket.descriptor) }
        return bound.map(\.host)
    }
}
