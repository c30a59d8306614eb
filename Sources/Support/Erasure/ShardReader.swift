internal import Glibc
internal import Model

/// Reads a base from its shards, and computes the pages that are missing or damaged.
///
/// Each page is computed from the same page of other shards, so any number of shards may be
/// damaged in different places.
package struct ShardReader {
    /// The number of runs that one read fetches at a time, which bounds its memory.
    private static let batchLimit = 8

    private let format: ShardFormat
    private let source: any PageSource
    /// The number of bytes that had to be computed.
    package private(set) var reconstructedBytes = 0

    package init(_ format: ShardFormat, from source: any PageSource) {
        self.format = format
        self.source = source
    }

    private var ratio: ShardRatio { format.encoding.ratio }

    /// Fills `buffer` with a range that lies within the base.
    package mutating func read(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(ShardReadError) {
        precondition(offset + UInt64(buffer.count) <= format.encoding.baseSize, "beyond the base")
        var done = 0
        while done < buffer.count {
            let requests = requests(at: offset + UInt64(done), length: buffer.count - done)
            for (request, run) in zip(requests, source.fetch(requests)) {
                let bytes: [UInt8]
                if let run, run.isIntact {
                    bytes = run.bytes
                } else {
                    bytes = try complete([request.shard], [run], request.pages)[request.shard]
                }
                // Blocks consist of whole pages, so the base and the shards share page borders.
                let skipped = (Int(offset) + done) % format.pageSize
                done += unsafe unpack(bytes, from: skipped, into: .init(rebasing: buffer[done...]))
            }
        }
    }

    /// Returns the same intact pages of several distinct shards, indexed by shard number.
    package mutating func restore(
        _ wanted: [Int], pages: Range<Int>
    ) throws(ShardReadError) -> [[UInt8]] {
        let runs = fetch(wanted, pages)
        var pieces = try complete(wanted, runs, pages)
        for (shard, run) in zip(wanted, runs) where run?.isIntact != true {
            format.addChecksums(to: &pieces[shard], as: pages, of: shard)
        }
        return pieces
    }

    /// Checks that all shards have these pages intact, and that the parity follows from the data.
    package func checkParity(of pages: Range<Int>) throws(ShardReadError) {
        let stored = fetch(Array(0..<ratio.total), pages).compactMap {
            $0?.isIntact == true ? $0?.bytes : nil
        }
        guard stored.count == ratio.total else {
            throw .unavailable(page: pages.lowerBound, intact: stored.count)
        }
        var pieces = stored
        let parity = Array(ratio.data..<ratio.total)
        ShardCodec.shared(ratio).compute(parity, from: Array(0..<ratio.data), in: &pieces)
        for shard in parity {
            format.addChecksums(to: &pieces[shard], as: pages, of: shard)
            guard unsafe memcmp(pieces[shard], stored[shard], stored[shard].count) == 0 else {
                throw .wrongParity(shard: shard, pages: pages)
            }
        }
    }

    private func fetch(_ shards: [Int], _ pages: Range<Int>) -> [PageRun?] {
        source.fetch(shards.map { PageRequest(shard: $0, pages: pages) })
    }

    /// Returns one batch of the runs that hold a range of the base.
    private func requests(at offset: UInt64, length: Int) -> [PageRequest] {
        let size = format.pageSize
        var requests: [PageRequest] = []
        var done = 0
        while done < length, requests.count < Self.batchLimit {
            let limit = min(length - done, PageRun.limit * size - (Int(offset) + done) % size)
            let extent = format.layout.extent(at: offset + UInt64(done), limit: limit)
            let (first, last) = (Int(extent.offset), Int(extent.offset) + extent.length - 1)
            requests.append(PageRequest(shard: extent.shard, pages: first / size..<last / size + 1))
            done += extent.length
        }
        return requests
    }

    /// Copies the content of pages, as much as fits, and returns the number of bytes.
    private func unpack(
        _ bytes: [UInt8], from start: Int, into buffer: UnsafeMutableRawBufferPointer
    ) -> Int {
        unsafe bytes.withUnsafeBytes { all in
            guard let stored = all.baseAddress, let target = buffer.baseAddress else { return 0 }
            var (position, done) = (start, 0)
            while position < all.count, done < buffer.count {
                let inner = position % format.stride
                let count = min(format.pageSize - inner, buffer.count - done)
                unsafe memcpy(target + done, stored + position, count)
                done += count
                position += format.stride - inner
            }
            return done
        }
    }

    /// Computes the content that the `runs` of the wanted shards lack, but not its checksums.
    private mutating func complete(
        _ wanted: [Int], _ runs: [PageRun?], _ pages: Range<Int>
    ) throws(ShardReadError) -> [[UInt8]] {
        var stripe = Stripe(ratio, pages: pages, wanted: wanted)
        stripe.add(runs, of: wanted)
        var candidates = source.candidates.filter { !wanted.contains($0) }[...]
        while let (page, intact) = stripe.weakestPage {
            guard !candidates.isEmpty else {
                throw stripe.hasAllAnswers
                    ? .damaged(page: page, intact: intact)
                    : .unavailable(page: page, intact: intact)
            }
            let next = Array(candidates.prefix(ratio.data - intact))
            candidates.removeFirst(next.count)
            stripe.add(fetch(next, pages), of: next)
        }
        reconstructedBytes += stripe.compute(stride: format.stride) * format.pageSize
        return stripe.pieces
    }
}
