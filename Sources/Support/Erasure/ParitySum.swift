import Model

/// Checks the parity of an encoded volume while its base is read in order, so that no page is
/// fetched twice.
///
/// A row is one block of each shard. The type sums up the parity of a row's data pages as they
/// pass, and compares it with the parity shards at the end of the row. That takes one block of
/// memory for each parity shard.
///
/// The sum only confirms rows. ``ShardReader/checkParity(of:)`` must check those that were read out
/// of order or did not match.
package struct ParitySum: Sendable {
    private let format: ShardFormat
    private let blockPages: Int
    /// The next page that the sum needs, as a page number in the base.
    private var next = 0
    /// What the current row's pages so far contribute to each parity shard.
    private var sums: [[UInt8]] = []
    private var confirmedRows: Set<Int> = []

    package init(_ format: ShardFormat) {
        self.format = format
        blockPages = Int(format.encoding.blockSize) / format.pageSize
    }

    private var ratio: ShardRatio { format.ratio }

    /// The pages of each row whose parity is not known to be right.
    package var unconfirmed: [Range<Int>] {
        (0..<format.pageCount / blockPages).filter { !confirmedRows.contains($0) }
            .map { $0 * blockPages..<($0 + 1) * blockPages }
    }

    /// Adds intact pages of one block of a data shard, and fetches the parity at the end of a row.
    mutating func add(_ run: PageRun, of shard: Int, from source: any PageSource) {
        let (row, inner) = run.pages.lowerBound.quotientAndRemainder(dividingBy: blockPages)
        let rowStart = row * ratio.data * blockPages
        let stride = format.stride
        let first = rowStart + shard * blockPages + inner
        next = max(next, rowStart)
        guard (first..<first + run.pages.count).contains(next) else { return }
        if next == rowStart { clear() }
        ShardCodec.shared(ratio).add(
            run.bytes[((next - first) * stride)...], of: shard, to: &sums,
            at: (inner + next - first) * stride)
        next = first + run.pages.count
        guard next == rowStart + ratio.data * blockPages else { return }
        if matches(row, in: source) { confirmedRows.insert(row) }
    }

    /// Resets the sums to zero for a new row.
    private mutating func clear() {
        let length = blockPages * format.stride
        if sums.isEmpty { sums = Array(repeating: [], count: ratio.total - ratio.data) }
        for index in sums.indices {
            sums[index].removeAll(keepingCapacity: true)
            sums[index].append(contentsOf: repeatElement(0, count: length))
        }
    }

    /// Fetches a row's parity pages, and returns whether they equal the sums.
    private func matches(_ row: Int, in source: any PageSource) -> Bool {
        let start = row * blockPages
        let parity = ratio.data..<ratio.total
        return PageRequest.windows(of: start..<start + blockPages, shards: parity.count).allSatisfy
        {
            let requests = PageRequest.all($0, of: Array(parity))
            return zip(requests, source.fetch(requests)).allSatisfy { request, run in
                guard let run, run.isIntact else { return false }
                let offset = (run.pages.lowerBound - start) * format.stride
                return format.hasSameContent(
                    run.bytes[...], sums[request.shard - ratio.data][offset...])
            }
        }
    }
}
