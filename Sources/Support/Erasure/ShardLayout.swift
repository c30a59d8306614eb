/// Maps the bytes of a data file to its data shards.
///
/// The file is cut into rows, and each row gives one block to every data shard. In SeaweedFS's
/// striped layout, the first rows have larger blocks than the rest.
package struct ShardLayout: Sendable, Hashable {
    /// Consecutive bytes of one shard's content.
    package struct Extent: Sendable, Hashable {
        package var shard: Int
        package var offset: UInt64
        package var length: Int
    }

    private let dataShards: UInt64
    private let blockSize: UInt64
    private let largeBlockSize: UInt64
    /// The number of bytes that the large rows put into each shard.
    private let largeBytes: UInt64

    /// Creates a layout; the number of shards and the block sizes must be positive.
    package init(
        dataShards: Int, blockSize: UInt64, largeRows: UInt64 = 0, largeBlockSize: UInt64 = 1 << 30
    ) {
        precondition(dataShards > 0 && blockSize > 0 && largeBlockSize > 0, "a row is empty")
        self.dataShards = UInt64(dataShards)
        self.blockSize = blockSize
        self.largeBlockSize = largeBlockSize
        largeBytes = largeRows * largeBlockSize
    }

    /// Returns where a range of the data file lies, in the file's order.
    package func extents(at offset: UInt64, length: Int) -> [Extent] {
        var extents: [Extent] = []
        var done = 0
        while done < length {
            let next = extent(at: offset + UInt64(done), limit: length - done)
            extents.append(next)
            done += next.length
        }
        return extents
    }

    /// Returns where the bytes from `offset` to the end of its block lie, or `limit` of them.
    func extent(at offset: UInt64, limit: Int) -> Extent {
        let isLarge = offset < largeBytes * dataShards
        let (size, start) = isLarge ? (largeBlockSize, 0) : (blockSize, largeBytes)
        let (block, inner) = (offset - start * dataShards).quotientAndRemainder(dividingBy: size)
        return Extent(
            shard: Int(block % dataShards), offset: start + block / dataShards * size + inner,
            length: Int(min(size - inner, UInt64(limit))))
    }
}
