/// Names up to ``PageRun/limit`` pages of one shard.
package struct PageRequest: Sendable, Hashable {
    /// The most runs that are fetched at a time, which bounds the memory to 8 MiB.
    static let windowRuns = 32

    package let shard: Int
    package let pages: Range<Int>

    /// Cuts pages into runs, in groups that can be fetched from so many shards at a time.
    package static func windows(of pages: Range<Int>, shards: Int) -> some Sequence<[Range<Int>]> {
        let size = max(1, windowRuns / shards) * PageRun.limit
        return stride(from: 0, to: pages.count, by: size).lazy.map { start in
            stride(from: start, to: min(start + size, pages.count), by: PageRun.limit).map {
                pages.dropFirst($0).prefix(PageRun.limit)
            }
        }
    }

    static func all(_ runs: [Range<Int>], of shards: [Int]) -> [PageRequest] {
        runs.flatMap { pages in shards.map { PageRequest(shard: $0, pages: pages) } }
    }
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
