internal import Glibc

/// A numeric address; an IPv4 address that is written as IPv6 (`::ffff:10.0.0.1`) is an IPv4 address.
public struct IPAddress: Sendable, Hashable {
    /// 16 bytes of an IPv6 address, or `::ffff:` and an IPv4 one.
    let high: UInt64
    let low: UInt64

    init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// Reads an address; an interface behind it (`fe80::1%eth0`) does not count.
    public init?(_ text: some StringProtocol) {
        // Every write asks, and searching a generic text is slow.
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

    /// Whether only this machine itself has it.
    public var isLoopback: Bool {
        isIPv4 ? low >> 24 & 0xff == 127 : high == 0 && low == 1
    }
}

/// A range of addresses: `10.0.0.0/8`, or one address.
public struct IPNetwork: Sendable, Hashable {
    private let first: IPAddress
    /// How many of an IPv6 address's 128 bits are compared.
    private let bits: Int

    /// Reads an address or a network; `localhost` is 127.0.0.1.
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
        // no sign, which integers would take
        guard parts[1].utf8.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }), let bits = Int(parts[1]),
            bits <= length
        else { return nil }
        self.bits = 128 - length + bits
    }

    /// Whether this is a loopback network with 127.0.0.1 and the address is `::1`.
    ///
    /// Both are `localhost`, and a client of that name does not choose which one it comes from.
    func isLocalhost(as address: IPAddress) -> Bool {
        address.isLoopback && !address.isIPv4 && first.isLoopback
            && contains(IPAddress(high: 0, low: 0xffff_7f00_0001))
    }

    /// Whether an address lies inside; no IPv4 address lies in a network of IPv6.
    public func contains(_ address: IPAddress) -> Bool {
        let high = ~(UInt64.max >> min(bits, 64))
        let low = ~(UInt64.max >> max(bits - 64, 0))
        return address.isIPv4 == first.isIPv4 && (address.high ^ first.high) & high == 0
            && (address.low ^ first.low) & low == 0
    }
}
