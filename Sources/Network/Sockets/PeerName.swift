import Glibc

/// The IP address and port of one end of a connection, stored without heap allocation.
struct PeerName: Sendable {
    /// All zeros if the address is unknown.
    let address: IPAddress
    let port: UInt16

    /// Creates a value from a 16-byte IPv6 or IPv4-mapped address.
    init(_ bytes: [UInt8], port: UInt16) {
        address = IPAddress(
            high: bytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) },
            low: bytes.dropFirst(8).reduce(0) { $0 << 8 | UInt64($1) })
        self.port = port
    }

    /// Parses an IP address; invalid text yields the all-zero address.
    init(_ text: String, port: UInt16) {
        address = IPAddress(text) ?? IPAddress(high: 0, low: 0)
        self.port = port
    }

    /// Reads the local address of a socket.
    init(localOf descriptor: CInt) {
        var storage = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let result = unsafe withUnsafeMutablePointer(to: &storage) {
            unsafe $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe getsockname(descriptor, $0, &length)
            }
        }
        guard result == 0 else {
            self.init([], port: 0)
            return
        }
        self.init(storage)
    }

    init(_ storage: sockaddr_storage) {
        let bytes = unsafe withUnsafeBytes(of: storage) { unsafe Array($0) }
        let port = UInt16(bytes[2]) << 8 | UInt16(bytes[3])
        switch CInt(storage.ss_family) {
        case AF_INET:
            self.init([UInt8](repeating: 0, count: 10) + [0xff, 0xff] + bytes[4..<8], port: port)
        case AF_INET6: self.init(Array(bytes[8..<24]), port: port)
        default: self.init([], port: 0)
        }
    }

    /// The address in standard notation, or an empty string if it is unknown.
    var text: String {
        let high = address.high
        let low = address.low
        if address.isIPv4 {
            return (0..<4).map { "\((low >> (24 - 8 * UInt64($0))) & 255)" }.joined(separator: ".")
        }
        guard high != 0 || low != 0 else { return "" }
        let parts = [high, low]
        let bytes = (0..<16).map { UInt8(truncatingIfNeeded: parts[$0 / 8] >> (56 - 8 * ($0 % 8))) }
        var name = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
        guard unsafe inet_ntop(AF_INET6, bytes, &name, socklen_t(name.count)) != nil else {
            return ""
        }
        return String(decoding: name.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
    }
}
