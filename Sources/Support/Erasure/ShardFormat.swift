import CISAL
import Glibc
package import Model

/// The stored form of the shards of one encoding: a header, then pages with a checksum after each.
///
/// Pages keep this form in memory and on the network. Their checksums also cover where they
/// belong, so a stale or misplaced page fails like a damaged one.
package struct ShardFormat: Sendable, Equatable {
    private static let checksumBytes = 4

    package let volume: VolumeID
    package let encoding: Encoding
    package let ratio: ShardRatio
    /// The number of pages in each shard.
    package let pageCount: Int
    /// The length of a page with its checksum.
    package let stride: Int
    let pageSize: Int

    /// Returns `nil` unless `encoding` describes written shards of this format.
    package init?(_ encoding: Encoding, of volume: VolumeID) {
        pageSize = Int(encoding.pageSize)
        guard encoding.kind == .shards, let ratio = encoding.ratio,
            encoding.checksums.count == ratio.total,
            pageSize > 0, pageSize <= ShardGeometry.pageLimit, encoding.shardSize > 0
        else { return nil }
        self.volume = volume
        self.encoding = encoding
        self.ratio = ratio
        pageCount = Int(encoding.shardSize) / pageSize
        stride = pageSize + Self.checksumBytes
    }

    package var fileSize: UInt64 { offset(ofPage: pageCount) }

    var layout: ShardLayout {
        ShardLayout(dataShards: ratio.data, blockSize: UInt64(encoding.blockSize))
    }

    package func id(of number: Int) -> ShardID {
        ShardID(volume: volume, encoding: encoding.id, number: number)
    }

    package func offset(ofPage page: Int) -> UInt64 { UInt64(ShardHeader.length + page * stride) }

    /// Returns the pages of the longest ``PageRun`` that starts at `page`, or `nil` at the end.
    package func run(from page: Int) -> Range<Int>? {
        page < pageCount ? page..<min(page + PageRun.limit, pageCount) : nil
    }

    /// Returns how many bytes of the base correspond to the first `pages` pages of the shards.
    package func baseBytes(inPages pages: Int) -> UInt64 {
        min(UInt64(pages * pageSize * ratio.data), encoding.baseSize)
    }

    /// Returns whether the formats differ at most in the checksums of whole shards.
    package func hasPages(like other: ShardFormat) -> Bool {
        var expected = other.encoding
        expected.checksums = encoding.checksums
        return volume == other.volume && encoding == expected
    }

    /// Finds out which pages of `bytes` are intact; none is if the length is wrong.
    package func check(_ bytes: [UInt8], as pages: Range<Int>, of shard: Int) -> PageRun {
        precondition(pages.count <= PageRun.limit, "the run is too long")
        guard bytes.count == pages.count * stride else {
            return PageRun(pages, bytes: Array(repeating: 0, count: pages.count * stride))
        }
        var run = PageRun(pages, bytes: bytes)
        unsafe bytes.withUnsafeBytes { all in
            guard var page = all.baseAddress else { return }
            for index in 0..<pages.count {
                let stored = unsafe page.loadUnaligned(fromByteOffset: pageSize, as: UInt32.self)
                if unsafe checksum(of: page, pages.lowerBound + index, shard) == stored.bigEndian {
                    run.intact |= 1 &<< UInt64(index)
                }
                unsafe page += stride
            }
        }
        return run
    }

    /// Writes the checksum after each page of `bytes`.
    func addChecksums(to bytes: inout [UInt8], as pages: Range<Int>, of shard: Int) {
        precondition(bytes.count == pages.count * stride, "the pages have the wrong length")
        unsafe bytes.withUnsafeMutableBytes { all in
            guard var page = all.baseAddress else { return }
            for number in pages {
                let sum = unsafe checksum(of: page, number, shard).bigEndian
                unsafe page.storeBytes(of: sum, toByteOffset: pageSize, as: UInt32.self)
                unsafe page += stride
            }
        }
    }

    /// Returns whether `other` begins with the same pages, whatever their checksums are.
    func hasSameContent(_ pages: ArraySlice<UInt8>, _ other: ArraySlice<UInt8>) -> Bool {
        precondition(pages.count <= other.count, "there are too few pages to compare")
        return unsafe pages.withUnsafeBytes { one in
            unsafe other.withUnsafeBytes { two in
                guard let first = one.baseAddress, let second = two.baseAddress else { return true }
                return (0..<one.count / stride).allSatisfy {
                    unsafe memcmp(first + $0 * stride, second + $0 * stride, pageSize) == 0
                }
            }
        }
    }

    /// Continues the checksum of a whole shard, which starts at 0, over its next pages.
    ///
    /// It covers only the pages' checksums, which saves a second pass over the content.
    package func extend(_ checksum: UInt32, over bytes: [UInt8]) -> UInt32 {
        var state = ~checksum
        unsafe bytes.withUnsafeBytes { all in
            guard let start = all.baseAddress else { return }
            for index in 0..<all.count / stride {
                let stored = unsafe start + (index * stride + pageSize)
                state = unsafe Self.crc(state, stored, Self.checksumBytes)
            }
        }
        return ~state
    }

    private func checksum(of page: UnsafeRawPointer, _ number: Int, _ shard: Int) -> UInt32 {
        // The sizes differ if a repeated request encodes a data file that has grown meanwhile.
        var place = (
            volume.bigEndian, encoding.blockSize.bigEndian, encoding.id.bigEndian,
            encoding.baseSize.bigEndian, UInt64(shard << 56 | number).bigEndian
        )
        let length = MemoryLayout.size(ofValue: place)
        return unsafe ~Self.crc(Self.crc(.max, &place, length), page, pageSize)
    }

    /// Advances a CRC-32C state; unlike `CRC32C`, ISA-L interleaves within a single page.
    private static func crc(_ state: UInt32, _ bytes: UnsafeRawPointer, _ count: Int) -> UInt32 {
        unsafe crc32_iscsi(UnsafeMutableRawPointer(mutating: bytes), CInt(count), state)
    }
}

extension ShardFormat {
    /// Returns the data shards that hold a range of the base.
    package func shards(holding range: Range<UInt64>) -> Set<Int> {
        var shards = Set<Int>()
        var rest = range
        while !rest.isEmpty {
            let extent = layout.extent(at: rest.lowerBound, limit: rest.count)
            shards.insert(extent.shard)
            rest = rest.dropFirst(extent.length)
        }
        return shards
    }
}
