/// Names up to ``PageRun/limit`` pages of one shard.
package struct PageRequest: Sendable {
    package let shard: Int
    package let pages: Range<Int>
}

/// Supplies a ``ShardReader`` with pages, wherever the shards are.
package protocol PageSource {
    /// Returns the checked pages for each request, or `nil` where no copy of the shard answered.
    func fetch(_ requests: [PageRequest]) -> [PageRun?]
    /// The numbers of the shards that may answer, the cheapest first.
    var candidates: [Int] { get }
}

/// Why a ``ShardReader`` failed at a page.
package enum ShardReadError: Error, Sendable, Equatable {
    /// Too few shards supplied the page, but those that did not answer may have it.
    case unavailable(page: Int, intact: Int)
    /// Every shard answered, and too few have the page intact.
    case damaged(page: Int, intact: Int)
    /// A parity shard has valid checksums, but does not follow from the data shards.
    case wrongParity(shard: Int, pages: Range<Int>)
}
