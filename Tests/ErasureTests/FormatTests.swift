import Model
import Needles
import Platform
import Shards
import TestSupport
import Testing

@testable import Erasure

@Suite struct ShardFormatTests {
    @Test func theEncoderWritesTheFixture() throws {
        let sample = try Sample(
            length: 9000, ratio: "2+1", id: 0x0123_4567_89ab_cdef, geometry: ShardGeometry())
        for number in 0..<3 {
            let name = ShardName(sample.format.id(of: number), collection: "pics")
            let path = "\(Repository.fixtures)/shards/\(name.fileName)"
            #expect(Files.read(path) == sample.file(number))
            let file = ShardFile(try PosixDisk().open(path, .read))
            #expect(file.isIntact(as: name.id, of: sample.encoding))
        }
        let marks = try #require(Files.read("\(Repository.fixtures)/shards/shards.progress"))
        #expect(ShardScrubState(parsing: Array("1 2\n\n-1 intact x\n".utf8) + marks).bytes == marks)
    }

    /// The lengths lie around the borders of pages, runs and rows.
    @Test(arguments: [1, 8, 24, 25, 1536, 1537, 2399, 2400, 2401, 4800, 7300])
    func everyRangeIsReadFromAnySufficientShards(length: Int) throws {
        let geometry = ShardGeometry(pageSize: 8, blockLimit: 800)
        let sample = try Sample(length: length, ratio: "3+2", geometry: geometry)
        var generator = SeededGenerator(seed: UInt64(length))
        for kept in [[0, 1, 2], [2, 3, 4], [0, 1, 4]] {
            let base = ShardHost.base(
                sample.encoding, of: 7, files: kept.map { ($0, memoryFile(sample.file($0))) })
            #expect(try base.bytes(0..<length) == sample.base)
            for _ in 0..<5 {
                let start = Int.random(in: 0..<length, using: &generator)
                let range = start..<Int.random(in: start...length, using: &generator)
                #expect(try base.bytes(range) == Array(sample.base[range]))
            }
            #expect(throws: BaseError.self) { try base.bytes(length..<length + 1) }
        }
    }

    @Test(arguments: [40 << 20, 40 << 20 + 8, 10 << 30, 8 << 40] as [UInt64])
    func theOverheadIsSmall(size: UInt64) throws {
        let encoding = ShardGeometry().sizing(
            Encoding(id: 1, ratio: .standard, startedAt: 0), for: size)
        let format = try #require(ShardFormat(encoding, of: 1))
        #expect(Encoding(bytes: encoding.bytes) == encoding)
        #expect((1.4...1.405).contains(Double(format.fileSize * 14) / Double(size)))
    }

    @Test func everyChangeOfAFileIsNoticed() throws {
        let sample = try Sample(length: 256)
        func isIntact(_ bytes: [UInt8]) -> Bool {
            ShardFile(memoryFile(bytes)).isIntact(as: sample.format.id(of: 0), of: sample.encoding)
        }
        let good = sample.file(0)
        #expect(isIntact(good))
        var changed: [[UInt8]] = [[], good.dropLast(), good + [0], sample.file(1)]
        changed.append(Array([good[..<256], good[292...], good[256..<292]].joined()))
        // The last sample has valid pages, and differs only in the checksum of the whole shard.
        for other in try [
            Sample(length: 256, id: 2), Sample(length: 248), Sample(length: 256, modulus: 9),
        ] {
            changed += [other.file(0), good[..<256] + other.pieces[0][0]]
        }
        for place in good.indices {
            changed.append(good)
            changed[changed.count - 1][place] ^= 1 << (place % 8)
        }
        #expect(changed.indices.filter { isIntact(changed[$0]) }.isEmpty)
    }

    @Test func parityWithValidChecksumsIsStillCompared() throws {
        let sample = try Sample(length: 256)
        var files = (0..<6).map { (number: $0, file: memoryFile(sample.file($0))) }
        func verify() throws {
            try ShardHost.base(sample.encoding, of: 7, files: files).verify { false }
        }
        try verify()
        var pages = sample.pieces[5][0]
        pages[40] ^= 1
        sample.format.addChecksums(to: &pages, as: 0..<2, of: 5)
        files[5].file = memoryFile(sample.file(5)[..<256] + pages)
        let text = "\(sample.format.id(of: 5)) disagrees with the data shards in pages 0 to 1"
        #expect(throws: BaseError.damaged(text)) { try verify() }
        files.removeLast()
        #expect(throws: BaseError.self) { try verify() }
    }

    @Test func onlyCanonicalNamesAreShards() {
        for collection in ["", "a_b.c", "é 1"] {
            let name = ShardName(
                ShardID(volume: 3, encoding: 10, number: 31), collection: collection)
            #expect(
                ShardName(fileName: name.fileName) == name && !ShardName.isTemporary(name.fileName))
            #expect(ShardName.isTemporary(name.temporaryName(attempt: 5)))
        }
        let others = [
            "", ".s00", "3.ec00", "3.vif.tmp", "3.a.s00", "3.000000000000000A.s00",
            "3.000000000000000a.s32", "3.000000000000000a.s+1", "03.000000000000000a.s00",
        ]
        #expect(
            others.filter { ShardName(fileName: $0) != nil || ShardName.isTemporary($0) }.isEmpty)
    }
}
