import Erasure
import Model
import Needles
import Platform
import Shards
import Testing

@testable import DiskSupport

/// A base of volume 7 and its shards, in memory.
struct Sample {
    let base: [UInt8]
    let format: ShardFormat
    /// The pieces of each shard, as the encoder produced them.
    let pieces: [[[UInt8]]]

    init(
        length: Int, ratio: String = "4+2", id: EncodingID = 1, modulus: Int = 251,
        geometry: ShardGeometry = Holders.geometry
    ) throws {
        let base = (0..<length).map { UInt8($0 % modulus) }
        let ratio = try #require(ShardRatio(parsing: ratio))
        let planned = Encoding(id: id, ratio: ratio, startedAt: 1_700_000_000_000_000_000)
        var encoder = ShardEncoder(
            try #require(ShardFormat(geometry.sizing(planned, for: UInt64(length)), of: 7)))
        var pieces = [[[UInt8]]](repeating: [], count: ratio.total)
        let file = Inode(durable: base)
        while try unsafe encoder.advance(reading: { _ = unsafe file.read(into: $0, at: $1) }) {
            for number in pieces.indices { pieces[number].append(encoder.pieces[number]) }
        }
        self.base = base
        self.pieces = pieces
        format = try #require(ShardFormat(encoder.encoding, of: 7))
    }

    var encoding: Encoding { format.encoding }

    func file(_ number: Int) -> [UInt8] {
        pieces[number].reduce(ShardHeader(format, number: number)?.bytes ?? [], +)
    }

    func upload(_ number: Int) -> ShardUpload {
        ShardUpload(
            volume: Holders.name, diskType: "hdd", number: number, encoding: encoding, isFirst: true
        )
    }

    func store(_ number: Int, on host: ShardHost) throws {
        let sink = try host.receive(upload(number))
        for piece in pieces[number] { try sink.append(piece) }
        try sink.finish(encoding)
    }
}

func memoryFile(_ bytes: [UInt8]) -> any DiskFile {
    SimulatedFile(path: "shard", inode: Inode(durable: bytes), disk: SimulatedDisk())
}

extension BaseSource {
    func bytes(_ range: Range<Int> = 0..<1000) throws -> [UInt8] {
        var bytes = [UInt8](repeating: 255, count: range.count)
        try unsafe bytes.withUnsafeMutableBytes {
            try unsafe read(into: $0, at: UInt64(range.lowerBound))
        }
        return bytes
    }

    /// Reads the first page, and returns how that ended.
    var outcome: String {
        do {
            return try bytes(0..<32) == Array(0..<32) ? "right" : "wrong"
        } catch BaseError.damaged {
            return "damaged"
        } catch {
            return "unreachable"
        }
    }
}
