/// Consecutive pages of one shard in their stored form, some of which may be damaged.
package struct PageRun: Sendable {
    /// The most pages that are read, computed or sent at once.
    package static let limit = UInt64.bitWidth

    package let pages: Range<Int>
    package private(set) var bytes: [UInt8]
    /// Whether a copy of the shard that did not answer may have the damaged pages.
    package var hasUnreadCopy = false
    /// One bit for each intact page, starting with the lowest.
    var intact: UInt64 = 0

    init(_ pages: Range<Int>, bytes: [UInt8]) {
        self.pages = pages
        self.bytes = bytes
    }

    package var isIntact: Bool { intact.nonzeroBitCount == pages.count }

    /// Replaces damaged pages by the intact ones of another copy of the same run.
    package mutating func fill(from other: PageRun) {
        precondition(pages == other.pages, "the runs differ")
        let stride = bytes.count / pages.count
        for index in 0..<pages.count where (other.intact & ~intact) >> index & 1 == 1 {
            let range = index * stride..<(index + 1) * stride
            bytes.replaceSubrange(range, with: other.bytes[range])
        }
        intact |= other.intact
    }
}
