/// The numbers of data and parity shards of an erasure-coded volume.
package struct ShardRatio: Sendable, Hashable, CustomStringConvertible {
    /// The maximum of ``total``, which lets a set of shards fit in 32 bits.
    package static let totalLimit = 32
    /// The default ratio, 10+4.
    package static let standard = ShardRatio(checked: 10, 4)

    /// The number of shards that restore all others.
    package let data: Int
    /// The number of shards that can be lost.
    package let parity: Int

    private init(checked data: Int, _ parity: Int) {
        self.data = data
        self.parity = parity
    }

    /// Returns `nil` unless both numbers are positive, and their sum is at most ``totalLimit``.
    package init?(data: Int, parity: Int) {
        guard data > 0, parity > 0, data <= ShardRatio.totalLimit - parity else { return nil }
        self.init(checked: data, parity)
    }

    /// Parses text such as `10+4`.
    package init?(parsing text: String) {
        let parts = text.split(separator: "+", omittingEmptySubsequences: false)
        guard parts.count == 2, let data = Int(parts[0]), let parity = Int(parts[1]) else {
            return nil
        }
        self.init(data: data, parity: parity)
    }

    package var total: Int { data + parity }
    package var description: String { "\(data)+\(parity)" }
}
