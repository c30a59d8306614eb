import Glibc
package import Model

/// Turns a data file into shards in one pass, with one ``PageRun`` of memory for each shard.
package struct ShardEncoder {
    /// Fills a buffer with the bytes of the data file at an offset.
    package typealias Input = (UnsafeMutableRawBufferPointer, UInt64) throws -> Void

    private let format: ShardFormat
    /// The encoding, whose checksums are final once ``advance(reading:)`` has returned `false`.
    package private(set) var encoding: Encoding
    /// The pages that ``advance(reading:)`` computed last, by shard number.
    package private(set) var pieces: [[UInt8]]
    /// The number of pages of each shard that have been computed.
    package private(set) var pageCount = 0

    package init(_ format: ShardFormat) {
        self.format = format
        encoding = format.encoding
        encoding.checksums = Array(repeating: 0, count: format.ratio.total)
        pieces = Array(repeating: [], count: format.ratio.total)
    }

    /// Computes the next ``pieces``; returns `false` if the shards are complete.
    package mutating func advance(reading input: Input) throws -> Bool {
        guard let run = format.run(from: pageCount) else { return false }
        let ratio = format.ratio
        let blockPages = Int(encoding.blockSize) / format.pageSize
        let (row, inner) = pageCount.quotientAndRemainder(dividingBy: blockPages)
        let pages = run.prefix(blockPages - inner)
        for block in row * ratio.data..<(row + 1) * ratio.data {
            let offset = UInt64((block * blockPages + inner) * format.pageSize)
            let shard = format.layout.extent(at: offset, limit: 1).shard
            var piece = exchange(&pieces[shard], with: [])
            try unsafe read(pages.count, at: offset, from: input, into: &piece)
            pieces[shard] = piece
        }
        // The codec also runs over the places of the checksums, which are written afterwards.
        ShardCodec.shared(ratio).compute(
            Array(ratio.data..<ratio.total), from: Array(0..<ratio.data), in: &pieces)
        for shard in 0..<ratio.total {
            format.addChecksums(to: &pieces[shard], as: pages, of: shard)
            encoding.checksums[shard] = format.extend(
                encoding.checksums[shard], over: pieces[shard])
        }
        pageCount = pages.upperBound
        return true
    }

    /// Reads `count` pages, with zeros after the base, and moves them apart for their checksums.
    private func read(_ count: Int, at offset: UInt64, from input: Input, into piece: inout [UInt8])
        throws
    {
        let size = format.pageSize
        let stride = format.stride
        if piece.count != count * stride { piece = Array(repeating: 0, count: count * stride) }
        let length = min(count * size, Int(max(encoding.baseSize, offset) - offset))
        try unsafe piece.withUnsafeMutableBytes { buffer in
            guard let start = buffer.baseAddress else { return }
            if length > 0 { try unsafe input(.init(start: start, count: length), offset) }
            unsafe memset(start + length, 0, count * size - length)
            for page in (1..<count).reversed() {
                unsafe memmove(start + page * stride, start + page * size, size)
            }
        }
    }
}
