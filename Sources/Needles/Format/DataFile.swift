import Bytes
import Glibc
import Model
import Platform
import Synchronization

/// An open `.dat` file: a superblock followed by records.
final class DataFile: Sendable {
    /// The read size for verifying large needles.
    static let verifyPiece = 1 << 20

    let volume: VolumeID
    let file: any DiskFile
    let superBlock: SuperBlock
    /// The same as `file` in a thin replica, and `nil` in a full one.
    let thin: ThinFile?
    /// The number of bytes that are stored elsewhere; 0 in a full replica.
    let baseSize: UInt64
    /// The preallocated zeros after the last record.
    let preallocation = Preallocation()
    /// Notices writes by other programs.
    let watch: WriteWatch
    let verified = VerifiedBodies()
    /// The file's identity, once ``SyncedRanges`` has asked for it.
    let identity = Atomic<UInt64>(0)
    /// The mapping that a ``ValueSource`` creates, if the store asks for one.
    let mapping = AtomicLazyReference<FileMapping>()

    init(volume: VolumeID, file: any DiskFile, superBlock: SuperBlock) {
        self.volume = volume
        self.file = file
        self.superBlock = superBlock
        thin = file as? ThinFile
        baseSize = thin?.base.encoding.baseSize ?? 0
        watch = WriteWatch(file)
        // Every read would otherwise check the access time, and rewrite it after each append. Only
        // the file's owner may turn that off, so a failure is ignored.
        if let descriptor = file.systemDescriptor {
            _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | __O_NOATIME)
        }
    }

    /// Reads the superblock of an open file, which must not be thin.
    convenience init(volume: VolumeID, opening file: any DiskFile) throws(NeedleError) {
        let start = try readBuffer(file, at: 0, count: ThinHeader.signatureLength)
        let bytes = Array(start.readableBytesView)
        guard !ThinHeader.begins(bytes) else { throw DataFile.thinRefusal(volume) }
        let superBlock = try SuperBlock(bytes, volume: volume)
        self.init(volume: volume, file: file, superBlock: superBlock)
    }

    var version: UInt8 { superBlock.version }

    func length(size: UInt32) -> UInt64 { Record.length(size: size, version: version) }

    /// Reads and verifies a needle from the page cache.
    ///
    /// Returns `nil` if the read would block, or if the needle is large and not yet verified.
    func readCached(
        _ id: NeedleKey, _ entry: IndexEntry, extent: ReadExtent = .whole, for owner: Volume? = nil
    )
        throws(NeedleError) -> StoredNeedle?
    {
        let count = Int(length(size: entry.size))
        guard entry.size <= UInt32(Volume.largeBodyBytes) else {
            return try LargeRead(id: id, entry: entry, data: self, extent: extent, owner: owner)
                .cached()
        }
        var buffer = ByteBuffer(capacity: count)
        guard try readAppendingCached(&buffer, file, at: entry.offset, count: count) else {
            return nil
        }
        return try decode(buffer, id, entry)
    }

    /// Reads and verifies a needle.
    ///
    /// Blocks. The data of a large needle stays in the file unless `inMemory` is true. If that data
    /// later fails verification, the needle is added to the damage list of `owner`. `loaded` is the
    /// whole record, if the caller has read it.
    func read(
        _ id: NeedleKey, _ entry: IndexEntry, loaded: ByteBuffer? = nil, inMemory: Bool = false,
        streamsBase: Bool = false, extent: ReadExtent = .whole, for owner: Volume? = nil
    ) throws(NeedleError) -> StoredNeedle {
        if isInObjects(entry), let base = thin?.base {
            return try readObject(
                id, entry, loaded: loaded, inMemory: inMemory, extent: extent, from: base,
                for: owner)
        }
        if let loaded { return try decode(loaded, id, entry) }
        if entry.size > UInt32(Volume.largeBodyBytes), version > 1, !inMemory,
            !isInBase(entry) || streamsBase || entry.size > DataFile.wholeBaseRecordBytes,
            let needle = try LargeRead(
                id: id, entry: entry, data: self, extent: extent, owner: owner
            ).run()
        {
            return needle
        }
        // A short read is accepted if only the padding of the last record is missing.
        let count = Int(length(size: entry.size))
        return try decode(try readBuffer(file, at: entry.offset, count: count), id, entry)
    }

    /// Reads a record from the object store, and checks it against its row in the table.
    private func readObject(
        _ id: NeedleKey, _ entry: IndexEntry, loaded: ByteBuffer?, inMemory: Bool,
        extent: ReadExtent, from base: BaseReader, for owner: Volume?
    ) throws(NeedleError) -> StoredNeedle {
        let row = baseRow(id, entry)
        do throws(NeedleError) {
            let needle: StoredNeedle?
            if loaded == nil, !inMemory, entry.size > UInt32(Volume.largeBodyBytes) {
                needle = try LargeRead(
                    id: id, entry: entry, data: self, extent: extent, owner: owner,
                    window: BaseWindow(on: base)
                ).run()
            } else if let loaded {
                needle = try decode(loaded, id, entry)
            } else {
                needle = try decode(
                    readBuffer(file, at: entry.offset, count: Int(length(size: entry.size))), id,
                    entry)
            }
            if let needle, row.map({ $0.isDamaged || $0.summary == summary(of: needle) }) ?? true {
                return needle
            }
        } catch {
            guard case .damaged = error, row?.isDamaged != true else { throw error }
        }
        verified.forget(at: entry.offset)
        throw base.changed(id)
    }

    /// Verifies the bytes of a whole record, and decodes them as a needle.
    func decode(
        _ record: ByteBuffer, _ id: NeedleKey, _ entry: IndexEntry
    ) throws(NeedleError) -> StoredNeedle {
        try StoredNeedle(
            record: record, volume: volume, version: version, offset: entry.offset, id: id,
            size: entry.size, check: entry.check)
    }

    /// The header of a record; `nil` past the end of the file.
    func header(at offset: UInt64) throws(NeedleError) -> RecordHeader? {
        RecordHeader(try readBuffer(file, at: offset, count: RecordHeader.length), at: 0)
    }

    /// Returns the cookie of a needle, or `nil` if it is unknown.
    ///
    /// The cookie is unknown if the header is corrupt, or if a SeaweedFS compaction replaced it
    /// with a constant. A write with any cookie may then replace the needle.
    func cookie(_ id: NeedleKey, _ entry: IndexEntry) throws(NeedleError) -> UInt32? {
        guard let header = try header(id, entry), header.id == id else { return nil }
        return header.knownCookie
    }

    func isZero(from start: UInt64, to end: UInt64) throws(NeedleError) -> Bool {
        var position = start
        while position < end {
            let count = Int(min(64 << 10, end - position))
            let piece = try readBuffer(file, at: position, count: count)
            guard piece.readableBytes > 0 else { return true }
            guard piece.readableBytesView.isAllZero else { return false }
            position += UInt64(piece.readableBytes)
        }
        return true
    }

    /// Checks a record against its metadata CRC, and returns the mismatch.
    ///
    /// Returns `nil` if the metadata CRC matches or the check is inconclusive.
    func metaCRCFault(_ entry: IndexEntry) throws(NeedleError) -> MetaCRCFault? {
        let headLength = RecordHeader.length + (entry.size > 0 ? 4 : 0)
        let head = try readBuffer(file, at: entry.offset, count: headLength)
        guard head.readableBytes == headLength else { return nil }
        let dataLength = head.getInteger(at: RecordHeader.length, as: UInt32.self) ?? 0
        let start = UInt64(headLength) + UInt64(dataLength)
        let count = Int(length(size: entry.size)) - Int(start)
        guard count > 0, count <= Record.longestFields + 20 else { return nil }
        let rest = try readBuffer(file, at: entry.offset + start, count: count)
        guard rest.readableBytes == count else { return nil }
        return MetaCRCFault.check(
            head: head.readableBytesSpan, rest: rest.readableBytesSpan, size: entry.size,
            indexed: .unknown, version: version
        ).fault
    }

    /// Returns the CRC-32C of a byte range, clamped to the end of the file.
    ///
    /// To extend the checksum of preceding bytes, pass that checksum as `before`.
    func checksum(
        at start: UInt64, length: UInt64, continuing before: UInt32 = 0
    ) throws(NeedleError) -> UInt32 {
        var crc = before
        var done: UInt64 = 0
        var buffer = ByteBuffer(capacity: DataFile.verifyPiece)
        while done < length {
            let count = Int(min(UInt64(DataFile.verifyPiece), length - done))
            buffer.clear()
            try readAppending(&buffer, file, at: start + done, count: count)
            guard buffer.readableBytes > 0 else { break }
            crc = CRC32C.checksum(buffer.readableBytesSpan, continuing: crc)
            done += UInt64(buffer.readableBytes)
        }
        return crc
    }
}
