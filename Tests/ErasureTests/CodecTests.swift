import Model
import Platform
import Testing

@testable import Erasure

@Suite struct CodecTests {
    /// Encodes the identity matrix, so that each parity shard is its row of coefficients.
    private func parityRows(_ ratio: ShardRatio) -> [[UInt8]] {
        var shards: [[UInt8]] = (0..<ratio.total).map { row in
            (0..<ratio.data).map { $0 == row ? 1 : 0 }
        }
        ShardCodec.shared(ratio).compute(
            Array(ratio.data..<ratio.total), from: Array(0..<ratio.data), in: &shards)
        return Array(shards[ratio.data...])
    }

    @Test func theMatrixIsThatOfSeaweedFS() throws {
        let standard: [[UInt8]] = [
            [129, 150, 175, 184, 210, 196, 254, 232, 3, 2],
            [150, 129, 184, 175, 196, 210, 232, 254, 2, 3],
            [191, 214, 98, 10, 6, 111, 223, 183, 5, 4],
            [214, 191, 10, 98, 111, 6, 183, 223, 4, 5],
        ]
        #expect(parityRows(.standard) == standard)
        let small: [[UInt8]] = [[27, 28, 18, 20], [28, 27, 20, 18]]
        #expect(parityRows(try #require(ShardRatio(parsing: "4+2"))) == small)
    }

    @Test(arguments: ["1+1", "1+31", "2+1", "4+2", "10+4", "16+16", "31+1"])
    func anySufficientShardsRestoreTheRest(text: String) throws {
        let ratio = try #require(ShardRatio(parsing: text))
        let codec = ShardCodec.shared(ratio)
        var generator = SeededGenerator(seed: 1)
        // ISA-L switches routines at 16, 32 and 64 bytes.
        for length in [1, 15, 16, 31, 33, 63, 64, 65, 200] {
            var whole: [[UInt8]] = (0..<ratio.total).map { _ in
                (0..<length).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
            }
            codec.compute(Array(ratio.data..<ratio.total), from: Array(0..<ratio.data), in: &whole)
            let order = (0..<ratio.total).shuffled(using: &generator)
            var shards = whole
            for number in order[ratio.data...] { shards[number] = [] }
            codec.compute(
                Array(order[ratio.data...]), from: Array(order[..<ratio.data]), in: &shards)
            #expect(shards == whole, "\(length) bytes from \(order)")
        }
    }

    @Test func aRangeIsSplitAtTheBordersOfBlocksAndRows() {
        func places(_ layout: ShardLayout, _ offset: UInt64, _ length: Int) -> [[Int]] {
            layout.extents(at: offset, length: length).map {
                [$0.shard, Int($0.offset), $0.length]
            }
        }
        let uniform = ShardLayout(dataShards: 3, blockSize: 10)
        #expect(places(uniform, 18, 15) == [[1, 8, 2], [2, 0, 10], [0, 10, 3]])
        #expect(places(uniform, 18, 0).isEmpty)
        let striped = ShardLayout(dataShards: 3, blockSize: 10, largeRows: 2, largeBlockSize: 100)
        #expect(places(striped, 290, 30) == [[2, 90, 10], [0, 100, 20]])
        #expect(places(striped, 599, 12) == [[2, 199, 1], [0, 200, 10], [1, 200, 1]])
    }
}
