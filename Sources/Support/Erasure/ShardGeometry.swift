package import Model

/// The sizes with which new shards are written; simulations use small ones.
package struct ShardGeometry: Sendable {
    /// The default and largest page size.
    package static let pageLimit = 4096

    private let pageSize: UInt64
    private let blockLimit: UInt64

    /// Creates a geometry; `blockLimit` must be a multiple of `pageSize`.
    package init(pageSize: Int = pageLimit, blockLimit: Int = Int(Encoding.blockSizeLimit)) {
        precondition(
            pageSize <= Self.pageLimit && blockLimit <= Encoding.blockSizeLimit
                && blockLimit % pageSize == 0, "the format cannot store this geometry")
        self.pageSize = UInt64(pageSize)
        self.blockLimit = UInt64(blockLimit)
    }

    /// Returns `encoding` with the sizes for a nonempty base, and with zeros as checksums.
    ///
    /// The blocks are the smallest that need no extra row, so the padding is at most one page each.
    package func sizing(_ encoding: Encoding, for baseSize: UInt64) -> Encoding {
        guard let ratio = encoding.ratio else { return encoding }
        let share = (baseSize - 1) / UInt64(ratio.data) + 1
        let rows = (share - 1) / blockLimit + 1
        var sized = encoding
        sized.baseSize = baseSize
        sized.pageSize = UInt32(pageSize)
        sized.blockSize = UInt32(((share - 1) / (rows * pageSize) + 1) * pageSize)
        sized.checksums = Array(repeating: 0, count: ratio.total)
        return sized
    }
}
