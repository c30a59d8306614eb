import Bytes
import Platform

/// Copies a replica's own data file byte for byte while it grows, and reads the copy back.
///
/// Records keep their offsets, so tombstones and damage stay as they are, and so does the index.
///
/// The type serves the move of a replica, and is unrelated to the mirror between two sites.
struct DataMirror {
    /// The number of bytes that are synced and read back at a time.
    private static let segmentBytes: UInt64 = 32 << 20

    let source: DataFile
    let target: any DiskFile
    private let writer: BulkWriter
    private var copied: UInt64 = 0

    init(of source: DataFile, in target: any DiskFile, policy: BulkWriter.Policy?) {
        writer = BulkWriter(target, policy)
        self.source = source
        self.target = target
    }

    /// Returns the copy as a data file, which shares the source's base.
    func makeDataFile() -> DataFile {
        source.thin.map { DataFile($0.table.header, local: target, base: $0.base) }
            ?? DataFile(volume: source.volume, file: target, superBlock: source.superBlock)
    }

    /// Durably copies the records below `end`, and returns the number of bytes that were new.
    @discardableResult
    mutating func advance(
        to end: UInt64, pace: (Int) throws(NeedleError) -> Void = { _ in }
    ) throws(NeedleError) -> UInt64 {
        let file = source.thin?.local ?? source.file
        let first = copied
        // The last record of a data file may lack its padding.
        let length = try disk { () throws(DiskError) in try file.length() }
        let end = min(source.thin?.localOffset(end) ?? end, length)
        while copied < end {
            let range = copied..<min(end, copied + Self.segmentBytes)
            // One pass reads the source, writes each piece to the target, and returns the checksum
            // of those bytes as `written`.
            let written = try checksum(range, of: file) { (bytes, offset) throws(NeedleError) in
                try disk { () throws(DiskError) in
                    try writer.write(bytes.readableBytesSpan, at: offset)
                }
                try pace(bytes.readableBytes)
            }
            try disk { () throws(DiskError) in
                try writer.flush()
                try target.sync()
            }
            // The copy is read back from the disk rather than the page cache. The read has no rate
            // limit (`Pacer(nil)`), and is never cancelled (`{ false }`).
            let stored = UncachedFile(target, end: range.upperBound, pacer: Pacer(nil)) { false }
            guard try checksum(range, of: stored) == written else {
                throw .io(
                    "\(target.path) does not return what was written between the offsets "
                        + "\(range.lowerBound) and \(range.upperBound): check its disk")
            }
            copied = range.upperBound
        }
        return copied - first
    }

    /// Returns the checksum of a range of a file, and passes each piece that it reads to `visit`.
    private func checksum(
        _ range: Range<UInt64>, of file: any DiskFile,
        _ visit: (ByteBuffer, UInt64) throws(NeedleError) -> Void = { _, _ in }
    ) throws(NeedleError) -> UInt32 {
        var sum: UInt32 = 0
        for start in stride(from: range.lowerBound, to: range.upperBound, by: DataFile.verifyPiece)
        {
            let count = min(DataFile.verifyPiece, Int(range.upperBound - start))
            let bytes = try readBuffer(file, at: start, count: count)
            guard bytes.readableBytes == count else {
                throw .io(
                    "\(file.path): expected \(count) bytes at \(start), found \(bytes.readableBytes)"
                )
            }
            sum = CRC32C.checksum(bytes.readableBytesSpan, continuing: sum)
            try visit(bytes, start)
        }
        return sum
    }
}
