import Bytes
import Platform

/// The running CRC-32C of a file's data at every block, by which a part is verified without the rest.
struct BlockChecksums: Sendable, Equatable {
    static let blockBytes = 32 << 10

    /// The checksum at the start of each block, and at the end of the data.
    private(set) var prefixes: [UInt32] = [0]
    private(set) var length: UInt64 = 0

    init() {}

    /// Returns `nil` unless there is a prefix for each block of `length` bytes.
    init?(prefixes: [UInt32], length: UInt64) {
        guard prefixes.count == Self.blocks(of: 0..<length).count + 1 else { return nil }
        self.prefixes = prefixes
        self.length = length
    }

    var count: Int { prefixes.count - 1 }
    /// The CRC-32C of all of the data.
    var checksum: UInt32 { prefixes[count] }

    /// Returns the blocks that hold a part of the data.
    static func blocks(of part: Range<UInt64>) -> Range<Int> {
        Int(part.lowerBound) / blockBytes..<(Int(part.upperBound) + blockBytes - 1) / blockBytes
    }

    mutating func append(_ bytes: RawSpan) {
        var done = 0
        while done < bytes.byteCount {
            let filled = Int(length) % Self.blockBytes
            if filled == 0 { prefixes.append(checksum) }
            let end = min(bytes.byteCount, done + Self.blockBytes - filled)
            prefixes[count] = CRC32C.checksum(bytes.extracting(done..<end), continuing: checksum)
            length += UInt64(end - done)
            done = end
        }
    }

    /// Appends a range of a file, or as much of it as exists.
    mutating func append(_ range: Range<UInt64>, of file: any DiskFile) throws(NeedleError) {
        var buffer = ByteBuffer()
        for start in stride(from: range.lowerBound, to: range.upperBound, by: DataFile.verifyPiece)
        {
            let count = min(DataFile.verifyPiece, Int(range.upperBound - start))
            buffer.clear()
            try readAppending(&buffer, file, at: start, count: count)
            guard buffer.readableBytes > 0 else { return }
            append(buffer.readableBytesSpan)
        }
    }
}
