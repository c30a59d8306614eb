import Allocation
import Bytes
import Erasure
import Model
import Platform
import Shards

@testable import Needles

/// The stored formats of erasure coding.
enum ErasureTargets {
    static let all = [
        FuzzTarget(name: "encoding", run: encoding), FuzzTarget(name: "shard", run: shard),
        FuzzTarget(name: "thin", run: thin), FuzzTarget(name: "catalog", run: catalog),
        FuzzTarget(name: "ecx", run: sideFiles),
    ]

    /// An encoding, a shard's name or the marks of a directory survive being written again.
    static func encoding(_ input: ByteInput) {
        let bytes = input.all
        let marks = ShardScrubState(parsing: bytes)
        precondition(ShardScrubState(parsing: marks.bytes) == marks, "the marks change")
        _ = ShardName.isTemporary(String(decoding: bytes, as: UTF8.self))
        guard let encoding = Encoding(bytes: bytes) else { return }
        precondition(encoding.bytes == bytes, "\(encoding) is written in another way")
        guard let format = ShardFormat(encoding, of: 1), let header = ShardHeader(format, number: 0)
        else { return }
        precondition(ShardHeader(bytes: header.bytes) == header, "the header changes")
        let file = MemoryFile(path: "shard", header.bytes)
        precondition(!ShardFile(file).isIntact(as: header.id, of: encoding), "no page is missed")
        _ = read(
            ShardHost.base(encoding, of: 1, files: [(0, file)]), at: encoding.baseSize - 1, count: 1
        )
    }

    /// Damaged shards give the right bytes or none, and the right ones if enough are untouched.
    ///
    /// Input: `data, parity, page, block, length, start, (shard, offset, xor or 0 to cut) …`.
    static func shard(_ input: ByteInput) {
        var input = input
        _ = ShardHeader(bytes: Array(input.rest.prefix(ShardHeader.length)))
        guard let ratio = ShardRatio(data: Int(input.byte() % 12), parity: Int(input.byte() % 6))
        else { return }
        let page = Int(input.byte()) + 1
        let geometry = ShardGeometry(pageSize: page, blockLimit: page * (Int(input.byte()) + 1))
        let base: [UInt8] = (0...input.word() % 4096).map { UInt8($0 % 251) }
        let start = input.word() % base.count
        let planned = Encoding(id: 1, ratio: ratio, startedAt: 0)
        guard
            let (encoding, intact) = encode(
                base, as: geometry.sizing(planned, for: UInt64(base.count)))
        else { preconditionFailure("the base cannot be encoded") }
        var shards = intact
        // The fuzzer could forge a checksum with four changes after the first.
        for _ in 0..<4 where !input.isEmpty {
            let number = Int(input.byte()) % ratio.total
            let offset = input.word()
            let change = input.byte()
            guard offset < shards[number].count else { continue }
            shards[number][offset] ^= change
            if change == 0 { shards[number].removeSubrange(offset...) }
        }
        var files: [(number: Int, file: any DiskFile)] = []
        var untouched = 0
        for (number, bytes) in shards.enumerated() {
            let file = MemoryFile(path: "shard", bytes)
            let id = ShardID(volume: 1, encoding: 1, number: number)
            let isIntact = ShardFile(file).isIntact(as: id, of: encoding)
            precondition(isIntact == (bytes == intact[number]), "the check of \(id) is wrong")
            if isIntact { untouched += 1 }
            files.append((number, file))
        }
        let source = ShardHost.base(encoding, of: 1, files: files)
        guard let found = read(source, at: UInt64(start), count: base.count - start) else {
            return precondition(untouched < ratio.data, "\(untouched) shards do not suffice")
        }
        precondition(found[...] == base[start...], "other bytes were read")
    }

    private static func encode(_ base: [UInt8], as sized: Encoding) -> (Encoding, [[UInt8]])? {
        guard var encoder = ShardFormat(sized, of: 1).map({ ShardEncoder($0) }) else { return nil }
        let file = MemoryFile(path: "base", base)
        var shards = encoder.pieces
        while (try? unsafe encoder.advance(reading: { _ = try unsafe file.read(into: $0, at: $1) }))
            == true
        {
            for number in shards.indices { shards[number] += encoder.pieces[number] }
        }
        guard let format = ShardFormat(encoder.encoding, of: 1) else { return nil }
        for number in shards.indices {
            shards[number].insert(
                contentsOf: ShardHeader(format, number: number)?.bytes ?? [], at: 0)
        }
        return (format.encoding, shards)
    }

    private static func read(_ source: any BaseSource, at offset: UInt64, count: Int) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: count)
        let done: Void? = try? unsafe bytes.withUnsafeMutableBytes {
            try unsafe source.read(into: $0, at: offset)
        }
        return done == nil ? nil : bytes
    }

    /// A thin replica of any bytes, and one with valid checksums around any rows and any tail.
    ///
    /// Input: `count, rows …, tail …`.
    static func thin(_ input: ByteInput) {
        var input = input
        _ = try? ThinFormat.check(MemoryFile(path: "thin", input.all), volume: 7)
        let planned = Encoding(id: 1, ratio: .standard, startedAt: 0)
        var header = ThinHeader(
            SuperBlock(replication: .single, ttl: .none), volume: 1,
            encoding: ShardGeometry().sizing(planned, for: 1 << 20))
        header.rowCount = UInt64(input.byte() % 4)
        let rows = ByteBuffer(bytes: input.take(Int(header.rowCount) * BaseRow.length))
        header.tableChecksum = CRC32C.checksum(rows.readableBytesSpan)
        var file = header.bytes
        file.writeImmutableBuffer(rows)
        if header.rowCount > 0 {
            file.writeInteger(BaseTable.checksum(rows.readableBytesSpan, page: 0, of: header))
        }
        file.writeRepeatingByte(0, count: Int(header.appendixStart) - file.readableBytes)
        file.writeBytes(input.rest)
        EngineTargets.recovery(ByteInput(Array(file.readableBytesView)))
    }

    /// A command of the masters' log, with rows of the catalog, survives being written again.
    static func catalog(_ input: ByteInput) {
        guard let written = try? MasterCommand(decoding: input.all).encoded else { return }
        let again = try? MasterCommand(decoding: written).encoded
        precondition(again == written, "the command changes when it is written")
    }

    /// The input serves as SeaweedFS's `.ecx`, `.ecj` and `.vif` file, and as the name of one.
    static func sideFiles(_ input: ByteInput) {
        let bytes = input.all
        _ = UnconvertedFileName(String(decoding: bytes, as: UTF8.self))
        let journal = UnconvertedJournal.bytes(of: UnconvertedJournal.keys(in: bytes))
        precondition(journal[...] == bytes.prefix(bytes.count / 8 * 8), "the journal changes")
        let file = MemoryFile(path: "ecx", bytes)
        guard let index = try? UnconvertedIndex(file) else { return }
        let settings = UnconvertedSettings(bytes)
        let layouts = settings.layouts(shardSize: UInt64(bytes.count) << 28)
        for row in UnconvertedIndex.rows(in: bytes, rowBytes: index.rowBytes).prefix(8) {
            let found = try? index.find(row.key, in: file)
            precondition(found == nil || found?.key == row.key, "another key was found")
            for layout in layouts {
                let extents = layout.extents(at: row.offset, length: 40)
                precondition(extents.map(\.length).reduce(0, +) == 40, "bytes are not mapped")
                precondition(extents.allSatisfy { $0.shard < settings.ratio.data }, "no data shard")
            }
        }
    }
}
