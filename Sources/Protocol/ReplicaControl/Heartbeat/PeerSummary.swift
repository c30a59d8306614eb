import Model

/// The number and a hash of the other members that a replica remembers from its stored epoch.
package struct PeerSummary: Sendable, Hashable {
    /// The count in the lowest byte, and the sum of the addresses' hashes above it; 0 for no peer.
    package let bits: UInt64

    package init(bits: UInt64 = 0) { self.bits = bits }

    /// Summarizes `host:port` addresses, in any order.
    package init(_ urls: [String]) {
        bits = urls.reduce(0) { $0 &+ $1.stableHash } << 8 | UInt64(UInt8(clamping: urls.count))
    }

    package var count: Int { Int(bits & 0xff) }
}
