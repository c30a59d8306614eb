import Glibc

/// An IPv4 or IPv6 address; an IPv4-mapped address (`::ffff:10.0.0.1`) is treated as IPv4.
public struct IPAddress: Sendable, Hashable {
    /// The two halves of the 128-bit address, with IPv4 in mapped form.
    let high: UInt64
    let low: UInt64

    init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// Parses an address, ignoring a zone suffix as in `fe80::1%eth0`.
    public init?(_ text: some StringProtocol) {
        // Convert to `String` first, because a generic search is slow.
        var bare = String(text)
        if let zone = bare.utf8.firstIndex(of: 0x25) { bare = String(bare[..<zone]) }
        if bare.utf8.contains(0x3a) {
            var halves = (UInt64(0), UInt64(0))
            guard unsafe inet_pton(AF_INET6, bare, &halves) == 1 else { return nil }
            self.init(high: UInt64(bigEndian: halves.0), low: UInt64(bigEndian: halves.1))
        } else {
            var number = UInt32(0)
            guard unsafe inet_pton(AF_INET, bare, &number) == 1 else { return nil }
            self.init(high: 0, low: 0xffff << 32 | UInt64(UInt32(bigEndian: number)))
        }
    }

    var isIPv4: Bool { high == 0 && low >> 32 == 0xffff }

    /// Whether this is a loopback address.
    public var isLoopback: Bool {
        isIPv4 ? low >> 24 & 0xff == 127 : high == 0 && low == 1
    }
}

/// A range of addresses: `10.0.0.0/8`, or one address.
public struct IPNetwork: Sendable, Hashable {
    let first: IPAddress
    /// The prefix length, relative to the 128-bit form of the address.
    let bits: Int

    /// Parses an address or CIDR range; `localhost` means 127.0.0.1.
    public init?(_ text: String) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard let first = IPAddress(parts[0] == "localhost" ? "127.0.0.1" : parts[0]) else {
            return nil
        }
        self.first = first
        guard parts.count == 2 else {
            bits = 128
            return
        }
        let length = first.isIPv4 ? 32 : 128
        // Check for digits first, because `Int` would accept a sign.
        guard parts[1].utf8.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }), let bits = Int(parts[1]),
            bits <= length
        else { return nil }
        self.bits = 128 - length + bits
    }

    /// Returns whether `address` is `::1` and this is a loopback network that contains 127.0.0.1.
    ///
    /// The two addresses are treated alike, because a client that dials `localhost` may use either.
    func isLocalhost(as address: IPAddress) -> Bool {
        address.isLoopback && !address.isIPv4 && first.isLoopback
            && contains(IPAddress(high: 0, low: 0xffff_7f00_0001))
    }

    /// Returns whether `address` is in the network; an IPv6 network contains no IPv4 addresses.
    public func contains(_ address: IPAddress) -> Bool {
        let high = ~(UInt64.max >> min(bits, 64))
        let low = ~(UInt64.max >> max(bits - 64, 0))
        return address.isIPv4 == first.isIPv4 && (address.high ^ first.high) & high == 0
            && (address.low ^ first.low) & low == 0
    }
}
