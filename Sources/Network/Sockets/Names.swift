import Glibc

/// The system's functions for host names and numeric addresses.
enum Names {
    /// Resolves a host name to IP addresses with a blocking `getaddrinfo` call.
    static func lookUp(_ host: String) -> Resolver.LookupResult {
        query(host, port: 0, flags: 0).map { found in
            var seen: Set<String> = []
            return found.map(\.host).filter { seen.insert($0).inserted }
        }
    }

    /// Returns whether `host` is an IP address, which needs no DNS lookup.
    static func isNumeric(_ host: String) -> Bool { SocketAddress(host, port: 0) != nil }

    fileprivate static func query(
        _ host: String, port: Int, flags: CInt
    ) -> Result<[SocketAddress], SocketError> {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = CInt(SOCK_STREAM.rawValue)
        unsafe hints.ai_flags = AI_NUMERICSERV | flags
        var list: UnsafeMutablePointer<addrinfo>?
        let code = unsafe getaddrinfo(host, String(port), &hints, &list)
        guard code == 0 else { return .failure(SocketError(lookup: code)) }
        defer { unsafe freeaddrinfo(list) }
        var found: [SocketAddress] = []
        var next = unsafe list
        while let entry = unsafe next {
            if let address = unsafe entry.pointee.ai_addr {
                unsafe found.append(SocketAddress(address, length: entry.pointee.ai_addrlen))
            }
            unsafe next = entry.pointee.ai_next
        }
        return .success(found)
    }
}

/// An IP address and port in `sockaddr` form.
struct SocketAddress: Sendable {
    private(set) var storage = sockaddr_storage()
    private let length: socklen_t

    init(_ address: UnsafePointer<sockaddr>, length: socklen_t) {
        self.length = length
        unsafe withUnsafeMutableBytes(of: &storage) {
            unsafe $0.copyMemory(from: UnsafeRawBufferPointer(start: address, count: Int(length)))
        }
    }

    /// Parses an IP address; returns `nil` for a host name.
    init?(_ host: String, port: Int) {
        guard let found = try? Names.query(host, port: port, flags: AI_NUMERICHOST).get().first
        else { return nil }
        self = found
    }

    var family: CInt { CInt(storage.ss_family) }

    var address: IPAddress { PeerName(storage).address }

    /// The numeric host, with its interface if it is link-local.
    var host: String {
        var text = [CChar](repeating: 0, count: 128)
        let size = socklen_t(text.count)
        _ = unsafe withAddress { unsafe getnameinfo($0, $1, &text, size, nil, 0, NI_NUMERICHOST) }
        return String(decoding: text.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    /// Invokes `call` with a pointer to the `sockaddr` and its length.
    func withAddress(_ call: (UnsafePointer<sockaddr>, socklen_t) -> CInt) -> CInt {
        unsafe withUnsafePointer(to: storage) {
            unsafe $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { unsafe call($0, length) }
        }
    }
}
