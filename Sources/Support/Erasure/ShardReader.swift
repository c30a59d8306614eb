import Glibc
import Model

/// Reads an encoded volume's base from its shards, and computes the pages that are missing or
/// damaged.
///
/// Each page is computed from the same page of other shards, so any number of shards may be damaged
/// in different places. A run is a range of consecutive pages of one shard, and a stripe is the
/// same range of all shards.
package struct ShardReader {
    private let format: ShardFormat
    private let source: any PageSource
    /// The number of bytes that had to be computed.
    package private(set) var reconstructedBytes = 0

    /// If set, this sum gets every intact page that ``read(into:at:)`` fetches.
    package var parity: ParitySum?

    package init(_ format: ShardFormat, from source: any PageSource) {
        self.format = format
        self.source = source
    }

    private var ratio: ShardRatio { format.ratio }

    /// Fills `buffer` with a range that lies within the base.
    package mutating func read(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(ShardReadError) {
        precondition(offset + UInt64(buffer.count) <= format.encoding.baseSize, "beyond the base")
        var done = 0
        while done < buffer.count {
            let requests = requests(at: offset + UInt64(done), length: buffer.count - done)
            let source = source
            let runs = source.fetch(requests)
            var computed: ArraySlice<[UInt8]> = []
            for (index, request) in requests.enumerated() {
                let bytes: [UInt8]
                if let run = runs[index], run.isIntact {
                    bytes = run.bytes
                    parity?.add(run, of: request.shard, from: source)
                } else {
                    if computed.isEmpty {
                        computed = try computeNext(requests[index...], runs[index...])[...]
                    }
                    bytes = computed.removeFirst()
                }
                // Blocks consist of whole pages, so the base and the shards share page borders.
                let skipped = (Int(offset) + done) % format.pageSize
                done += unsafe unpack(bytes, from: skipped, into: .init(rebasing: buffer[done...]))
            }
        }
    }

    /// Computes the next runs that are missing or damaged, as many as one batch of requests allows.
    private mutating func computeNext(
        _ requests: ArraySlice<PageRequest>, _ runs: ArraySlice<PageRun?>
    ) throws(ShardReadError) -> [[UInt8]] {
        let lacking = zip(requests, runs).filter { $1?.isIntact != true }
            .prefix(max(1, PageRequest.windowRuns / ratio.data))
        let stripes = lacking.map { Stripe(ratio, pages: $0.pages, wanted: [$0.shard], runs: [$1]) }
        return zip(lacking, try complete(stripes)).map { entry, pieces in
            let (request, _) = entry
            return pieces[request.shard]
        }
    }

    /// Returns the right pages of the `wanted` shards, and computes those that are missing or
    /// damaged.
    ///
    /// The result is indexed by run, and then by shard number. `wanted` must not repeat a shard.
    package mutating func restore(
        _ wanted: [Int], runs: [Range<Int>]
    ) throws(ShardReadError) -> [[[UInt8]]] {
        let found = fetch(wanted, runs)
        var pieces = try complete(
            zip(runs, found).map { Stripe(ratio, pages: $0, wanted: wanted, runs: $1) })
        for index in runs.indices {
            for (shard, run) in zip(wanted, found[index]) where run?.isIntact != true {
                format.addChecksums(to: &pieces[index][shard], as: runs[index], of: shard)
            }
        }
        return pieces
    }

    /// Checks that all shards have these pages intact, and that the parity follows from the data.
    package func checkParity(of runs: [Range<Int>]) throws(ShardReadError) {
        let parity = Array(ratio.data..<ratio.total)
        for (pages, found) in zip(runs, fetch(Array(0..<ratio.total), runs)) {
            let stored = found.compactMap { $0?.isIntact == true ? $0?.bytes : nil }
            guard stored.count == ratio.total else {
                throw .unavailable(page: pages.lowerBound, intact: stored.count)
            }
            var pieces = stored
            ShardCodec.shared(ratio).compute(parity, from: Array(0..<ratio.data), in: &pieces)
            for shard in parity where !format.hasSameContent(stored[shard][...], pieces[shard][...])
            {
                throw .wrongParity(shard: shard, pages: pages)
            }
        }
    }

    /// Fetches pages, and returns them indexed by run, and then in the order of `shards`.
    private func fetch(_ shards: [Int], _ runs: [Range<Int>]) -> [[PageRun?]] {
        let found = source.fetch(PageRequest.all(runs, of: shards))
        return runs.indices.map { Array(found[($0 * shards.count)...].prefix(shards.count)) }
    }

    /// Returns the requests for a range of the base, or for as much of it as one batch allows.
    private func requests(at offset: UInt64, length: Int) -> [PageRequest] {
        let size = format.pageSize
        var requests: [PageRequest] = []
        var done = 0
        while done < length, requests.count < PageRequest.windowRuns {
            let limit = min(length - done, PageRun.limit * size - (Int(offset) + done) % size)
            let extent = format.layout.extent(at: offset + UInt64(done), limit: limit)
            let first = Int(extent.offset)
            let last = Int(extent.offset) + extent.length - 1
            requests.append(PageRequest(shard: extent.shard, pages: first / size..<last / size + 1))
            done += extent.length
        }
        return requests
    }

    /// Copies the content of stored pages without their checksums, and returns how many bytes
    /// fitted.
    private func unpack(
        _ bytes: [UInt8], from start: Int, into buffer: UnsafeMutableRawBufferPointer
    ) -> Int {
        unsafe bytes.withUnsafeBytes { all in
            guard let stored = all.baseAddress, let target = buffer.baseAddress else { return 0 }
            var position = start
            var done = 0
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

    /// Computes the content that the wanted shards of each stripe lack, but not its checksums.
    ///
    /// The requests of all stripes are sent together, which saves round trips.
    private mutating func complete(_ stripes: consuming [Stripe]) throws(ShardReadError)
        -> [[[UInt8]]]
    {
        let candidates = source.candidates
        while true {
            var round: [(stripe: Int, request: PageRequest)] = []
            for index in stripes.indices {
                round += try stripes[index].nextRequests(among: candidates).map { (index, $0) }
            }
            if round.isEmpty { break }
            for (entry, run) in zip(round, source.fetch(round.map(\.request))) {
                stripes[entry.stripe].add(run, of: entry.request.shard)
            }
        }
        for index in stripes.indices {
            reconstructedBytes += stripes[index].compute(stride: format.stride) * format.pageSize
        }
        return stripes.map(\.pieces)
    }
}
