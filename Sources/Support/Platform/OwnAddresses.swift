import Glibc

/// The IP addresses at which other machines may reach this one.
package enum OwnAddresses {
    /// An address and its interface.
    package struct Found: Sendable, Equatable {
        /// The interface's name.
        package var interface: String
        /// The address.
        package var address: String
        fileprivate var isIPv6: Bool { address.contains(":") }
    }

    /// The addresses of all interfaces that are up, except loopback and link-local addresses.
    ///
    /// IPv4 precedes IPv6. Within each, the default route's interface comes first, because
    /// container bridges have the same address on many machines.
    package static var all: [Found] {
        let way = defaultInterface
        let found = interfaces
        var sorted: [Found] = []
        for isIPv6 in [false, true] {
            let alike = found.filter { $0.isIPv6 == isIPv6 }
            sorted += alike.filter { $0.interface == way }
            sorted += alike.filter { $0.interface != way }
        }
        return sorted
    }

    /// The interface of the default route; `nil` without one.
    private static var defaultInterface: String? {
        let text = StreamedFile.text("/proc/net/route") ?? ""
        for line in text.split(separator: "\n") {
            let fields = line.split(separator: "\t")
            if fields.count > 1, fields[1] == "00000000" { return String(fields[0]) }
        }
        return nil
    }

    private static var interfaces: [Found] {
        var first: UnsafeMutablePointer<ifaddrs>?
        guard unsafe getifaddrs(&first) == 0 else { return [] }
        defer { unsafe freeifaddrs(first) }
        var found: [Found] = []
        var next = unsafe first
        while let entry = unsafe next?.pointee {
            unsafe next = entry.ifa_next
            let flags = unsafe entry.ifa_flags
            guard flags & UInt32(IFF_UP) != 0, flags & UInt32(IFF_LOOPBACK) == 0,
                let socket = unsafe entry.ifa_addr
            else { continue }
            let name = unsafe String(cString: entry.ifa_name)
            if unsafe socket.pointee.sa_family == sa_family_t(AF_INET6) {
                if let address = unsafe textOfIPv6(socket) {
                    found.append(Found(interface: name, address: address))
                }
                continue
            }
            guard unsafe socket.pointee.sa_family == sa_family_t(AF_INET) else { continue }
            let address = unsafe socket.withMemoryRebound(to: sockaddr_in.self, capacity: 1) {
                UInt32(bigEndian: unsafe $0.pointee.sin_addr.s_addr)
            }
            // Skip link-local addresses (169.254.0.0/16).
            guard address != 0, address >> 16 != 0xa9fe else { continue }
            found.append(Found(interface: name, address: text(address)))
        }
        return found
    }

    /// Returns whether `address` is in ``all``.
    package static func contains(_ address: String) -> Bool {
        interfaces.contains { $0.address == address }
    }

    /// Returns an address to use instead of the auto-detected `host`, or `nil` to keep `host`.
    ///
    /// `host` is replaced if it is loopback, or an IPv4 address that this machine does not have.
    /// The replacement is the first of ``all``, or loopback if there is no network.
    package static func replacement(for host: String) -> String? {
        let isNumber = host.utf8.allSatisfy { $0 == 0x2e || ($0 >= 0x30 && $0 <= 0x39) }
        guard isNumber || host == "localhost" else { return nil }
        let all = all
        if all.contains(where: { $0.address == host }) { return nil }
        let isLoopback = host == "localhost" || host.hasPrefix("127.")
        return all.first?.address ?? (isLoopback ? nil : "127.0.0.1")
    }

    /// Formats an IPv6 address; returns `nil` if it is link-local.
    private static func textOfIPv6(_ socket: UnsafeMutablePointer<sockaddr>) -> String? {
        unsafe socket.withMemoryRebound(to: sockaddr_in6.self, capacity: 1) { socket in
            var address = unsafe socket.pointee.sin6_addr
            let bytes = unsafe withUnsafeBytes(of: &address) { unsafe [UInt8]($0) }
            guard !(bytes[0] == 0xfe && bytes[1] & 0xc0 == 0x80) else { return nil }
            var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
            guard unsafe inet_ntop(AF_INET6, &address, &text, socklen_t(text.count)) != nil else {
                return nil
            }
            return String(
                decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        }
    }

    private static func text(_ address: UInt32) -> String {
        [24, 16, 8, 0].map { String(address >> UInt32($0) & 255) }.joined(separator: ".")
    }
}
