import Bytes
import Glibc
import Model
import Platform
import Synchronization

/// An open `.dat` file: a superblock followed by records.
final class DataFile: Sendable {
    /// The maximum numbers of needles and of block checksums in the `verified` cache.
    ///
    /// The cache is cleared when either limit would be exceeded.
    static let rememberedLargeNeedles = 4096
    static let rememberedBlocks = 1 << 17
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
    /// The cache of verified large needles, keyed by record offset.
    ///
    /// Each entry has a checksum per block of data, so that later reads need not verify the whole
    /// needle. `blocks` is the total number of these checksums.
    private let verified = Mutex((bodies: [UInt64: VerifiedBody](), blocks: 0))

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
    func readCached(_ id: NeedleKey, _ entry: IndexEntry, for owner: Volume? = nil)
        throws(NeedleError) -> StoredNeedle?
    {
        let count = Int(length(size: entry.size))
        guard entry.size <= UInt32(Volume.largeBodyBytes) else {
            guard version > 1, verifiedBody(at: entry.offset) != nil else { return nil }
            return try readLarge(id, entry, mayBlock: false, for: owner)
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
        streamsBase: Bool = false, for owner: Volume? = nil
    ) throws(NeedleError) -> StoredNeedle {
        if isInObjects(entry), let base = thin?.base {
            return try readObject(
                id, entry, loaded: loaded, inMemory: inMemory, from: base, for: owner)
        }
        if let loaded { return try decode(loaded, id, entry) }
        if entry.size > UInt32(Volume.largeBodyBytes), version > 1, !inMemory,
            !isInBase(entry) || streamsBase || entry.size > DataFile.wholeBaseRecordBytes,
            let needle = try readLarge(id, entry, mayBlock: true, for: owner)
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
        from base: BaseReader, for owner: Volume?
    ) throws(NeedleError) -> StoredNeedle {
        let row = baseRow(id, entry)
        do throws(NeedleError) {
            let needle: StoredNeedle?
            if loaded == nil, !inMemory, entry.size > UInt32(Volume.largeBodyBytes) {
                needle = try readLarge(
                    id, entry, mayBlock: true, through: BaseWindow(on: base), for: owner)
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
        forgetVerified(at: entry.offset)
        throw base.changed(id)
    }

    /// Verifies the bytes of a whole record, and decodes them as a needle.
    func decode(
        _ record: ByteBuffer, _ id: NeedleKey, _ entry: IndexEntry
    ) throws(NeedleError) -> StoredNeedle {
        try StoredNeedle(
            record: record, volume: volume, version: version, offset: entry.offset, id: id,
            size: entry.size)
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
            head: head.readableBytesSpan, rest: rest, size: entry.size, version: version
        ).fault
    }

    /// Reads the fields of a large needle, and verifies its data unless its block checksums are known.
    ///
    /// If `mayBlock` is false, returns `nil` unless all required bytes are cached.
    private func readLarge(
        _ id: NeedleKey, _ entry: IndexEntry, mayBlock: Bool, through window: BaseWindow? = nil,
        for owner: Volume?
    ) throws(NeedleError) -> StoredNeedle? {
        let earlier = verifiedBody(at: entry.offset)
        let record = entry.offset..<entry.offset + length(size: entry.size)
        if earlier == nil, record.count <= BaseWindow.capacity { window?.expect([record]) }
        func read(_ offset: UInt64, _ count: Int) throws(NeedleError) -> ByteBuffer? {
            if let window {
                if let frame = earlier?.frame {
                    return offset == entry.offset ? frame.head : frame.rest
                }
                var buffer = ByteBuffer(capacity: count)
                try window.read(offset..<offset + UInt64(count), into: &buffer)
                return buffer
            }
            guard !mayBlock else { return try readBuffer(file, at: offset, count: count) }
            var buffer = ByteBuffer(capacity: count)
            return try readAppendingCached(&buffer, file, at: offset, count: count) ? buffer : nil
        }
        guard let head = try read(entry.offset, RecordHeader.length + 4) else { return nil }
        guard let header = RecordHeader(head, at: 0), header.id == id, header.size == entry.size,
            let dataLength = head.getInteger(at: RecordHeader.length, as: UInt32.self),
            dataLength > 0, UInt64(dataLength) + 4 <= UInt64(entry.size),
            Int(entry.size) - 4 - Int(dataLength) <= Record.longestFields
        else {
            throw .damaged(
                volume, offset: entry.offset, expected: "needle \(hex(id)) of size \(entry.size)",
                found: "another header")
        }
        let dataStart = entry.offset + UInt64(RecordHeader.length) + 4
        let fieldsLength = Int(entry.size) - 4 - Int(dataLength)
        let restLength = Int(length(size: entry.size)) - RecordHeader.length - 4 - Int(dataLength)
        guard let rest = try read(dataStart + UInt64(dataLength), restLength) else { return nil }
        guard let fields = RecordFields(rest.getSlice(at: 0, length: fieldsLength) ?? ByteBuffer()),
            let stored = rest.getInteger(at: fieldsLength, as: UInt32.self)
        else {
            throw .damaged(
                volume, offset: entry.offset, expected: "fields that fit size \(entry.size)",
                found: "fields that run past it")
        }
        // The last record may lack its padding.
        let metaCRC =
            rest.readableBytes < restLength
            ? .unknown
            : MetaCRCFault.check(
                head: head.readableBytesSpan, rest: rest, size: entry.size, version: version)
        guard metaCRC.fault?.changedByte == nil else {
            throw .damaged(
                volume, offset: entry.offset, expected: "needle \(hex(id))",
                found: MetaCRCFault.text)
        }
        let range = dataStart..<dataStart + UInt64(dataLength)
        window?.expect([range])
        var known = earlier.flatMap { $0.range == range ? $0 : nil }
        if known == nil, mayBlock {
            let body = try VerifiedBody(
                reading: range, of: self, through: window, id: id, record: entry.offset,
                frame: (head, rest))
            try body.compare(stored)
            remember(body, at: entry.offset)
            known = body
        }
        guard let body = known else { return nil }
        try body.compare(stored)
        let time = version == 3 ? rest.getInteger(at: fieldsLength + 4, as: UInt64.self) ?? 0 : 0
        var data = FileBody(body) { [cookie = header.cookie, offset = entry.offset] found in
            let damage = Recovery.DamagedFile(cookie: cookie, offset: offset, found: found)
            owner?.noteDamage(id, damage, in: self)
        }
        data.window = window
        if isInBase(entry), let owner {
            data.relocation = BodyRelocation(of: header, in: self, of: owner)
        }
        return StoredNeedle(
            header: header, body: .file(data), fields: fields, checksum: body.checksum,
            appendedAt: time, metaCRC: metaCRC)
    }

    private func verifiedBody(at record: UInt64) -> VerifiedBody? {
        verified.withLock { $0.bodies[record] }.flatMap { $0.isDamaged ? nil : $0 }
    }

    private func remember(_ body: VerifiedBody, at record: UInt64) {
        verified.withLock { known in
            if known.bodies.count >= DataFile.rememberedLargeNeedles
                || known.blocks + body.blocks > DataFile.rememberedBlocks
            {
                known = ([:], 0)
            }
            known.blocks +=
                body.blocks - (known.bodies.updateValue(body, forKey: record)?.blocks ?? 0)
        }
    }

    /// Invalidates the verification of large needles that begin in `range`, where a scrub found
    /// damage.
    func forgetVerified(in range: Range<UInt64>) {
        for (record, body) in verified.withLock({ $0.bodies }) where range.contains(record) {
            body.distrust()
        }
    }

    /// Drops a large needle's cached checksums, so that the next read verifies it in full.
    func forgetVerified(at record: UInt64) {
        verified.withLock { $0.blocks -= $0.bodies.removeValue(forKey: record)?.blocks ?? 0 }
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
