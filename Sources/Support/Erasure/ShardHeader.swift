package import Model
import Platform

/// The start of a shard's file; `docs/internals/format.md` has the layout.
package struct ShardHeader: Sendable, Equatable {
    package static let length = 256
    /// The magic number, whose last byte is the format version.
    private static let magic = Array("WEEDSHD".utf8) + [1]

    package let format: ShardFormat
    package let number: Int

    /// Returns `nil` unless the encoding has a shard of that number.
    package init?(_ format: ShardFormat, number: Int) {
        guard format.encoding.checksums.indices.contains(number) else { return nil }
        self.format = format
        self.number = number
    }

    /// Decodes ``bytes``; returns `nil` if they are damaged.
    package init?(bytes: [UInt8]) {
        guard bytes.count == Self.length,
            let encoding = Encoding(bytes: Array(bytes[14...].prefix(Int(bytes[13])))),
            let format = ShardFormat(encoding, of: bytes[8..<12].reduce(0) { $0 << 8 | UInt32($1) })
        else { return nil }
        self.init(format, number: Int(bytes[12]))
        // One comparison covers the magic number, the padding and the checksum.
        guard self.bytes == bytes else { return nil }
    }

    package var volume: VolumeID { format.volume }
    package var encoding: Encoding { format.encoding }
    package var id: ShardID { format.id(of: number) }
    package var checksum: UInt32 { encoding.checksums[number] }

    package var bytes: [UInt8] {
        let description = encoding.bytes
        var writer = ByteWriter()
        writer.put(raw: Self.magic)
        writer.put(volume)
        writer.put(raw: [UInt8(number), UInt8(description.count)] + description)
        writer.put(raw: Array(repeating: 0, count: Self.length - 4 - writer.bytes.count))
        let covered = writer.bytes
        writer.put(unsafe covered.withUnsafeBytes { unsafe CRC32C.checksum($0) })
        return writer.bytes
    }

    /// Returns whether the pages after this header are those that `other` expects of the shard.
    package func belongs(to other: ShardFormat) -> Bool {
        format.hasPages(like: other) && other.encoding.checksums[number] == checksum
    }
}
