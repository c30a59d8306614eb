import Model

/// The same pages of all shards, collected until the wanted shards can be computed.
struct Stripe {
    private let ratio: ShardRatio
    private let pages: Range<Int>
    /// One bit for each wanted shard.
    private let wanted: UInt32
    /// For each page, one bit for each shard that has it intact.
    private var holders: [UInt32]
    /// One bit for each shard that has been asked.
    private var asked: UInt32 = 0
    /// The number of shards of which every copy has been read.
    private var answers = 0
    /// The pages in their stored form, by shard number.
    private(set) var pieces: [[UInt8]]

    init(_ ratio: ShardRatio, pages: Range<Int>, wanted: [Int], runs: [PageRun?]) {
        self.ratio = ratio
        self.pages = pages
        self.wanted = wanted.reduce(0) { $0 | 1 << UInt32($1) }
        holders = Array(repeating: 0, count: pages.count)
        pieces = Array(repeating: [], count: ratio.total)
        for (shard, run) in zip(wanted, runs) { add(run, of: shard) }
    }

    /// Returns the fewest further runs that could complete the stripe; none if it is complete.
    func nextRequests(among candidates: [Int]) throws(ShardReadError) -> [PageRequest] {
        guard let (page, intact) = weakestPage else { return [] }
        let next = candidates.filter { asked >> $0 & 1 == 0 }.prefix(ratio.data - intact)
        guard next.isEmpty else { return PageRequest.all([pages], of: Array(next)) }
        throw answers == ratio.total
            ? .damaged(page: page, intact: intact) : .unavailable(page: page, intact: intact)
    }

    /// The page that needs the most further shards, or `nil` if none needs any.
    private var weakestPage: (page: Int, intact: Int)? {
        var weakest = (page: 0, intact: ratio.data)
        for (page, mask) in zip(pages, holders)
        where wanted & ~mask != 0 && mask.nonzeroBitCount < weakest.intact {
            weakest = (page, mask.nonzeroBitCount)
        }
        return weakest.intact < ratio.data ? weakest : nil
    }

    mutating func add(_ run: PageRun?, of shard: Int) {
        let bit = UInt32(1) << shard
        asked |= bit
        guard let run else { return }
        pieces[shard] = run.bytes
        if !run.hasUnreadCopy { answers += 1 }
        var rest = run.intact
        while rest != 0 {
            holders[rest.trailingZeroBitCount] |= bit
            rest &= rest - 1
        }
    }

    /// Computes the wanted pages that are not intact, and returns their number.
    mutating func compute(stride: Int) -> Int {
        var start = 0
        var computed = 0
        while start < holders.count {
            let mask = holders[start]
            let end = holders[start...].firstIndex { $0 != mask } ?? holders.count
            let missing = numbers(in: wanted & ~mask)
            if !missing.isEmpty {
                ShardCodec.shared(ratio).compute(
                    missing, from: Array(numbers(in: mask).prefix(ratio.data)), in: &pieces,
                    range: start * stride..<end * stride)
            }
            computed += missing.count * (end - start)
            start = end
        }
        return computed
    }

    private func numbers(in mask: UInt32) -> [Int] {
        (0..<ratio.total).filter { mask >> $0 & 1 == 1 }
    }
}
