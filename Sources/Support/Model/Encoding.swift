/// The random, nonzero id of an ``Encoding``, which never stands for other bytes.
package typealias EncodingID = UInt64

/// Describes how the first bytes of a data file, its *base*, were split into immutable shards or objects.
package struct Encoding: Sendable, Hashable {
    package enum Kind: UInt8, Sendable, CaseIterable {
        case shards = 1
        /// Shards that SeaweedFS wrote. They are only converted and removed, and are never a base.
        case seaweedFS = 2
        /// Plain parts in the object store.
        case objects = 3
    }

    package var id: EncodingID
    package var kind: Kind
    /// `nil` for objects.
    package var ratio: ShardRatio?
    /// The leader's clock when the encoding began, in Unix nanoseconds.
    package var startedAt: UInt64

    // The remaining fields are zero or empty until the shards have been written.

    /// The length of the base in bytes.
    package var baseSize: UInt64 = 0
    /// The number of consecutive bytes of the base that go to one shard.
    package var blockSize: UInt32 = 0
    /// The number of bytes of a shard that one checksum covers, or the size of a whole object.
    package var pageSize: UInt32 = 0
    /// For each shard, the CRC-32C of the checksums of its pages; for objects, only that of the base.
    package var checksums: [UInt32] = []

    /// Creates an encoding in shards, or without a ratio in objects.
    package init(id: EncodingID, kind: Kind = .shards, ratio: ShardRatio?, startedAt: UInt64) {
        self.id = id
        self.kind = ratio == nil ? .objects : kind
        self.ratio = ratio
        self.startedAt = startedAt
    }

    /// Whether the sizes and checksums are known.
    package var isComplete: Bool { !checksums.isEmpty }

    /// The length of each shard's content, without header and checksums; 0 unless ``isComplete``.
    package var shardSize: UInt64 {
        let row = UInt64(blockSize) * UInt64(ratio?.data ?? 0)
        return row == 0 ? 0 : (baseSize + row - 1) / row * UInt64(blockSize)
    }

    /// The number of objects of a complete encoding of that kind.
    package var partCount: UInt64 { (baseSize + UInt64(pageSize) - 1) / UInt64(pageSize) }

    package func range(ofPart number: UInt64) -> Range<UInt64> {
        (number * UInt64(pageSize)..<baseSize).prefix(Int(pageSize))
    }

    /// What a volume on this base is called in messages.
    package var adjective: String { kind == .objects ? "tiered" : "erasure-coded" }

    /// Returns an id as file names, messages and JSON show it: 16 hexadecimal digits.
    package static func name(of id: EncodingID) -> String {
        let digits = String(id, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }

    // MARK: Stored form

    /// The largest ``blockSize``, which bounds the memory that writing shards needs.
    package static let blockSizeLimit: UInt32 = 4 << 20
    private static let baseSizeLimit: UInt64 = 1 << 48

    /// The form that shards, thin replicas, the catalog and messages share.
    package var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.put(raw: [kind.rawValue, UInt8(ratio?.data ?? 0), UInt8(ratio?.parity ?? 0)])
        writer.put(UInt8(checksums.count))
        for field in [id, startedAt, baseSize] { writer.put(field) }
        for field in [blockSize, pageSize] + checksums { writer.put(field) }
        return writer.bytes
    }

    /// Decodes ``bytes``; returns `nil` if they are malformed or the sizes are impossible.
    package init?(bytes: [UInt8]) {
        var reader = ByteReader(bytes, faults: Malformed())
        do {
            let head = Array(try reader.take(4))
            let ratio = ShardRatio(data: Int(head[1]), parity: Int(head[2]))
            guard let kind = Kind(rawValue: head[0]),
                kind == .objects ? head[1] | head[2] == 0 : ratio != nil
            else { return nil }
            try self.init(
                id: reader.integer(), kind: kind, ratio: ratio, startedAt: reader.integer())
            baseSize = try reader.integer()
            blockSize = try reader.integer()
            pageSize = try reader.integer()
            for _ in 0..<head[3] { checksums.append(try reader.integer()) }
            try reader.end()
        } catch {
            return nil
        }
        guard id != 0, hasValidSizes else { return nil }
    }

    private var hasValidSizes: Bool {
        guard isComplete else { return baseSize == 0 && blockSize == 0 && pageSize == 0 }
        guard (1...Encoding.baseSizeLimit).contains(baseSize), pageSize > 0 else { return false }
        guard let ratio else {
            return checksums.count == 1 && blockSize == 0 && partCount <= TierFolder.partLimit
        }
        return checksums.count == ratio.total && (1...Encoding.blockSizeLimit).contains(blockSize)
            && blockSize % pageSize == 0
    }

    private struct Malformed: Error, ByteFaults {
        func truncated(at position: Int, wanted: Int, length: Int) -> Malformed { self }
        func trailing(at position: Int, length: Int) -> Malformed { self }
        func notText(at position: Int) -> Malformed { self }
    }
}
