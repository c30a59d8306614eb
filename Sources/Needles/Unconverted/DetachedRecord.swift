import Bytes
package import Model
import Platform

/// A record of a data file that no ``Volume`` has open, such as one in SeaweedFS's shards.
///
/// The value remembers the checksums of a large file, so later reads fetch only what they send.
package struct DetachedRecord: Sendable {
    /// Returns exactly `count` bytes of the data file, or `nil`; may block.
    package typealias Source =
        @Sendable (_ offset: UInt64, _ count: Int) -> [UInt8]?

    /// The length of the part of a record that has its cookie, key and size.
    package static let headerLength = RecordHeader.length
    /// The size of the largest record that is read into memory as a whole.
    package static let memoryLimit = 1 << 20

    private let data: DataFile
    private let row: IndexRow

    /// Describes the record of a row that is not a delete.
    package init(_ row: IndexRow, of volume: VolumeID, version: UInt8, source: @escaping Source) {
        var superBlock = SuperBlock(replication: .single, ttl: .none)
        superBlock.version = version
        data = DataFile(volume: volume, file: SourceFile(source), superBlock: superBlock)
        self.row = row
    }

    /// Describes the record with which a source begins, or returns `nil` without a file's header.
    package init?(of volume: VolumeID, version: UInt8, source: @escaping Source) {
        guard
            let header = source(0, RecordHeader.length).flatMap({
                RecordHeader(ByteBuffer(bytes: $0), at: 0)
            }),
            header.isPlausible
        else { return nil }
        self.init(
            IndexRow(key: header.id, offset: 0, size: Int32(header.size)), of: volume,
            version: version, source: source)
    }

    /// Returns the length of a row's record in bytes.
    package static func length(of row: IndexRow, version: UInt8) -> Int {
        Int(Record.length(size: UInt32(max(0, row.size)), version: version))
    }

    /// Returns the cookie in a record's header, or `nil` if the header is not that of the row.
    package static func cookie(in header: [UInt8], of row: IndexRow) -> UInt32? {
        RecordHeader(ByteBuffer(bytes: header), at: 0).flatMap {
            $0.id == row.key && $0.size == row.size ? $0.cookie : nil
        }
    }

    /// Reads and verifies the file; a failure of the source is thrown as `.io`.
    package func read() throws(NeedleError) -> StoredNeedle {
        let entry = IndexEntry(offset: row.offset, size: UInt32(row.size))
        return try data.read(row.key, entry, inMemory: row.size <= DetachedRecord.memoryLimit)
    }
}

/// Presents a source as a read-only file of unknown length.
private final class SourceFile: DiskFile {
    private let source: DetachedRecord.Source
    let path = "the shards of the volume"

    init(_ source: @escaping DetachedRecord.Source) { self.source = source }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError)
        -> Int
    {
        guard let bytes = source(offset, buffer.count) else {
            throw DiskError(call: "read", path: path, code: DiskError.deviceFailed)
        }
        unsafe bytes.withUnsafeBytes { unsafe buffer.copyMemory(from: $0) }
        return bytes.count
    }

    func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Int? { nil }

    /// Spares a second verification before a response starts; each piece is verified when it is sent.
    func isCached(at offset: UInt64, length: UInt64) -> Bool { true }

    private var refusal: DiskError {
        DiskError(call: "access", path: path, code: DiskError.badDescriptor)
    }

    func length() throws(DiskError) -> UInt64 { throw refusal }
    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) { throw refusal }
    func sync() throws(DiskError) { throw refusal }
    func truncate(to length: UInt64) throws(DiskError) { throw refusal }
    func reserve(at offset: UInt64, length: UInt64) throws(DiskError) { throw refusal }
    func startWriteback(at offset: UInt64, length: UInt64) {}
    func copy(from: any DiskFile, at: UInt64, to: UInt64, length: UInt64) throws(DiskError) {
        throw refusal
    }
}
