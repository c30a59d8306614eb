import Bytes
import Model
import Platform

/// Joins the base and the appendix of a thin replica into the plain data file that they stand for.
///
/// Only the appendix can be written.
final class ThinFile: DiskFile {
    let table: BaseTable
    let base: BaseReader
    private let baseSize, appendixStart: UInt64

    init(_ header: ThinHeader, local: any DiskFile, base: BaseReader) {
        table = BaseTable(header, in: local)
        self.base = base
        baseSize = header.encoding.baseSize
        appendixStart = header.appendixStart
    }

    /// The replica's own file: header, table and appendix.
    var local: any DiskFile { table.file }
    var path: String { local.path }

    /// Returns where an offset of the appendix lies in ``local``.
    func localOffset(_ offset: UInt64) -> UInt64 { offset - baseSize + appendixStart }

    /// Returns the local offset for a write, or throws if the offset lies in the base.
    private func writable(_ offset: UInt64) throws(DiskError) -> UInt64 {
        guard offset >= baseSize else {
            throw DiskError(call: "write to the base of", path: path, code: DiskError.badDescriptor)
        }
        return localOffset(offset)
    }

    func length() throws(DiskError) -> UInt64 {
        try baseSize + max(local.length(), appendixStart) - appendixStart
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError)
        -> Int
    {
        guard offset < baseSize else {
            return try unsafe local.read(into: buffer, at: localOffset(offset))
        }
        let count = min(buffer.count, Int(baseSize - offset))
        if offset + UInt64(count) > SuperBlock.length {
            try unsafe base.read(into: .init(rebasing: buffer[..<count]), at: offset)
        }
        if offset < SuperBlock.length {
            // The base has the compaction revision of the replica that was encoded.
            let own = table.header.superBlock.bytes.dropFirst(Int(offset)).prefix(count)
            unsafe buffer.copyBytes(from: own)
        }
        guard count < buffer.count else { return count }
        return try unsafe count
            + local.read(into: .init(rebasing: buffer[count...]), at: appendixStart)
    }

    func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64)
        throws(DiskError) -> Int?
    {
        guard offset >= baseSize else { return nil }
        return try unsafe local.readCached(into: buffer, at: localOffset(offset))
    }

    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) {
        try local.write(bytes, at: writable(offset))
    }

    func write(_ parts: [UnsafeRawBufferPointer], at offset: UInt64) throws(DiskError) {
        try unsafe local.write(parts, at: writable(offset))
    }

    func sync() throws(DiskError) { try local.sync() }

    func truncate(to length: UInt64) throws(DiskError) { try local.truncate(to: writable(length)) }

    func reserve(at offset: UInt64, length: UInt64) throws(DiskError) {
        try local.reserve(at: writable(offset), length: length)
    }

    func startWriteback(at offset: UInt64, length: UInt64) {
        if offset >= baseSize { local.startWriteback(at: localOffset(offset), length: length) }
    }

    func copy(
        from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        try copyInPieces(from: source, at: sourceOffset, to: offset, length: length)
    }
}

extension DiskFile {
    /// Copies a range of a data file, which may be thin.
    func copy(
        from source: DataFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        guard source.thin == nil else {
            return try copyInPieces(from: source.file, at: sourceOffset, to: offset, length: length)
        }
        try copy(from: source.file, at: sourceOffset, to: offset, length: length)
    }

    /// Copies through memory, which works between any two files.
    func copyInPieces(
        from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        var memory = [UInt8](repeating: 0, count: min(Int(length), DataFile.verifyPiece))
        try unsafe memory.withUnsafeMutableBufferPointer { (all) throws(DiskError) in
            for done in stride(from: 0, to: length, by: DataFile.verifyPiece) {
                let part = unsafe UnsafeMutableRawBufferPointer(
                    start: all.baseAddress, count: min(all.count, Int(length - done)))
                guard try unsafe source.read(into: part, at: sourceOffset + done) == part.count
                else {
                    throw DiskError(call: "pread", path: source.path, code: DiskError.deviceFailed)
                }
                try unsafe write(UnsafeRawBufferPointer(part).bytes, at: offset + done)
            }
        }
    }
}
