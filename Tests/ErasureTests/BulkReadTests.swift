import Model
import Needles
import Shards
import Testing

@testable import Erasure

/// Counts the pages and the round trips that reading a whole base takes.
@Suite struct BulkReadTests {
    private final class Counter: PageSource {
        let files: FilePages
        var rounds = 0
        var pages = 0
        var longestRound = 0

        init(_ sample: Sample, without lost: Int? = nil) {
            let numbers = sample.pieces.indices.filter { $0 != lost }
            files = FilePages(
                sample.format, files: numbers.map { ($0, memoryFile(sample.file($0))) })
        }

        var candidates: [Int] { files.candidates }

        func fetch(_ requests: [PageRequest]) -> [PageRun?] {
            rounds += 1
            longestRound = max(longestRound, requests.count)
            pages += requests.reduce(0) { $0 + $1.pages.count }
            return files.fetch(requests)
        }
    }

    private let wide = ShardGeometry(pageSize: 32, blockLimit: 32 * 1024)

    private func read(_ range: Range<Int>, with reader: inout ShardReader) throws -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: range.count)
        try unsafe bytes.withUnsafeMutableBytes {
            try unsafe reader.read(into: $0, at: UInt64(range.lowerBound))
        }
        return bytes
    }

    @Test(arguments: [4096, 5001])
    func aReadInOrderConfirmsTheParityOfEveryRow(piece: Int) throws {
        let sample = try Sample(length: 8 * 32 * 1024, geometry: wide)
        let source = Counter(sample)
        var reader = ShardReader(sample.format, from: source)
        reader.parity = ParitySum(sample.format)
        for start in stride(from: 0, to: sample.base.count, by: piece) {
            _ = try read(sample.base.indices.dropFirst(start).prefix(piece), with: &reader)
        }
        #expect(reader.parity?.unconfirmed == [])
        #expect(source.pages <= 6 * sample.format.pageCount + sample.base.count / piece)
    }

    @Test(arguments: [
        [0..<1400], [0..<100, 90..<1400], [0..<100, 200..<1400], [700..<1400, 0..<700], [],
    ])
    func noOrderOfReadsHidesAWrongOrDamagedPage(ranges: [Range<Int>]) throws {
        let sample = try Sample(length: 1400)
        func verify(_ shard: Int, as pieces: [[UInt8]]) throws {
            var files = (0..<6).map { (number: $0, file: memoryFile(sample.file($0))) }
            files[shard].file = memoryFile(sample.file(shard)[..<256] + Array(pieces.joined()))
            let base = ShardHost.base(sample.encoding, of: 7, files: files).checkingParity()
            for range in ranges { _ = try base.bytes(range) }
            try base.verify { false }
        }
        try verify(0, as: sample.pieces[0])
        for shard in 0..<6 {
            for page in 0..<sample.format.pageCount {
                var pieces = sample.pieces[shard]
                let row = page / 4
                pieces[row][page % 4 * sample.format.stride + 31] ^= 1
                #expect(throws: BaseError.self) { try verify(shard, as: pieces) }
                sample.format.addChecksums(to: &pieces[row], as: row * 4..<row * 4 + 4, of: shard)
                #expect(throws: BaseError.self) { try verify(shard, as: pieces) }
            }
        }
    }

    @Test func theRunsOfALostShardShareTheirRoundTrips() throws {
        let sample = try Sample(length: 4 * 32 * 1024, geometry: wide)
        let source = Counter(sample, without: 0)
        var reader = ShardReader(sample.format, from: source)
        #expect(try read(0..<32 * 1024, with: &reader) == Array(sample.base[..<(32 * 1024)]))
        #expect(source.rounds == 3)
        let restored = try PageRequest.windows(of: 0..<1024, shards: 4).flatMap {
            try reader.restore([0], runs: $0).map { $0[0] }
        }
        #expect(restored == sample.pieces[0])
        #expect(source.rounds == 7 && source.longestRound == PageRequest.windowRuns)
    }
}
