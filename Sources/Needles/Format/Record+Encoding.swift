import Bytes
import Model
import Platform

extension Record {
    /// What the writer of a record has to know about it.
    struct Encoded {
        /// The size field.
        let size: UInt32
        /// The number of bytes before the data.
        let headLength: Int
        /// The append time, which is the one that was asked for or a few nanoseconds later.
        let time: UInt64
        let check: MetadataCheck
    }

    /// Appends the record of a needle to `buffer`, in format `version`.
    ///
    /// Version 1 stores no metadata, such as the name. If the body is in a temporary file (a spool)
    /// or `hasData` is false, the data is omitted, and the caller must write it after the first
    /// `headLength` bytes of the record.
    ///
    /// `offset` is the record's position in the data file. `now` is the monotonic append time,
    /// which may be ahead of the wall time `clock`.
    ///
    /// - Throws: If the record would overflow the signed size field. Nothing is appended then.
    static func encode(
        _ header: (key: NeedleKey, cookie: UInt32), _ content: NeedleContent, checksum: UInt32,
        version: UInt8, volumeTTL: TimeToLive, now: UInt64, clock: UInt64? = nil, at offset: UInt64,
        hasData: Bool = true, into buffer: inout ByteBuffer
    ) throws(NeedleError) -> Encoded {
        let dataLength = content.body.length
        guard dataLength <= largestSize else { throw tooLarge(dataLength) }
        if dataLength == 0, version >= 2 {
            return encodeEmptyFile(header, version: version, now: now, at: offset, into: &buffer)
        }
        let start = buffer.writerIndex
        let hasFields = version >= 2 && dataLength > 0
        // Separate calls avoid the runtime type lookups of a parameter pack.
        buffer.writeInteger(header.cookie)
        buffer.writeInteger(header.key)
        // One write holds the size, which is set below, and the length of the data.
        if hasFields {
            buffer.writeInteger(UInt64(dataLength))
        } else {
            buffer.writeInteger(UInt32(dataLength))
        }
        let headLength = buffer.writerIndex - start
        if hasData, case .bytes(let bytes) = content.body { buffer.writeImmutableBuffer(bytes) }
        let fields = buffer.writerIndex
        if hasFields {
            put(
                fieldsOf: content, volumeTTL: volumeTTL, now: now, clock: clock ?? now,
                into: &buffer)
        }
        let around = headLength - RecordHeader.length + buffer.writerIndex - fields
        let size = dataLength + UInt64(around)
        guard size <= largestSize else {
            buffer.moveWriterIndex(to: start)
            throw tooLarge(dataLength)
        }
        buffer.setInteger(UInt32(size), at: start + RecordHeader.length - 4)
        let parts = Parts(
            head: start..<start + headLength, fields: fields, size: UInt32(size), offset: offset)
        return put(
            footerFor: parts, checksum: checksum, version: version, now: now, isDelete: false,
            into: &buffer)
    }

    private static func encodeEmptyFile(
        _ header: (key: NeedleKey, cookie: UInt32), version: UInt8, now: UInt64,
        at offset: UInt64, into buffer: inout ByteBuffer
    ) -> Encoded {
        let start = buffer.writerIndex
        buffer.writeMultipleIntegers(
            header.cookie, header.key, emptyFileSize, UInt32(emptyFile.count))
        let headLength = buffer.writerIndex - start
        buffer.writeBytes(emptyFile)
        let fields = buffer.writerIndex
        buffer.writeInteger(Flags.compressed.rawValue)
        let parts = Parts(
            head: start..<start + headLength, fields: fields, size: emptyFileSize, offset: offset)
        return put(
            footerFor: parts, checksum: emptyFileChecksum, version: version, now: now,
            isDelete: false, into: &buffer)
    }

    private static func tooLarge(_ length: UInt64) -> NeedleError {
        .invalid("a file of \(length) bytes exceeds the maximum needle size")
    }

    /// Appends the record of a delete.
    static func encodeDelete(
        key: NeedleKey, cookie: UInt32, version: UInt8, now: UInt64, into buffer: inout ByteBuffer
    ) {
        let start = buffer.writerIndex
        buffer.writeMultipleIntegers(cookie, key, UInt32(0))
        // Any offset will do. It is used only if the padding is too short for the four-byte
        // metadata CRC, which never happens for a delete.
        let parts = Parts(
            head: start..<buffer.writerIndex, fields: buffer.writerIndex, size: 0, offset: 0)
        put(
            footerFor: parts, checksum: 0, version: version, now: now, isDelete: true,
            into: &buffer)
    }

    static func put(
        fieldsOf content: NeedleContent, volumeTTL: TimeToLive, now: UInt64, clock: UInt64,
        into buffer: inout ByteBuffer
    ) {
        var flags = Flags.lastModified
        if content.isCompressed { flags.insert(.compressed) }
        if content.isChunkManifest { flags.insert(.chunkManifest) }
        let name = content.storedName
        let mime = content.storedMime
        let pairs = content.storedPairs
        let verbatim = content.verbatim?.fields
        let ttl = content.ttl.isNone ? volumeTTL : content.ttl
        if name != nil || verbatim?.name != nil { flags.insert(.name) }
        if mime != nil || verbatim?.mime != nil { flags.insert(.mime) }
        if !ttl.isNone { flags.insert(.ttl) }
        // If a record with a TTL is copied and has no last-modified time, do not add one. The time
        // is part of that file's fingerprint, so the replicas would differ.
        if !ttl.isNone, let verbatim, verbatim.lastModified == nil { flags.remove(.lastModified) }
        let second = clock / 1_000_000_000
        let modified = content.lastModified ?? second
        // A TTL normally counts from the append time. If that time is ahead of the clock, the file
        // would expire late, so count from the last-modified time instead. Do not do so if the
        // client backdated the last-modified time, because a file must never expire early.
        if !ttl.isNone, now > clock + toleratedLead, modified < now / 1_000_000_000,
            modified + storingDelay >= second
        {
            flags.insert(.expiresFromLastModified)
        }
        if !ttl.isNone, verbatim?.flags.contains(.expiresFromLastModified) == true {
            flags.insert(.expiresFromLastModified)
        }
        if pairs != nil || verbatim?.pairs != nil { flags.insert(.pairs) }
        buffer.writeInteger(flags.rawValue)
        put(name, or: verbatim?.name, length: UInt8.self, into: &buffer)
        put(mime, or: verbatim?.mime, length: UInt8.self, into: &buffer)
        if flags.contains(.lastModified) {
            buffer.writeInteger(UInt8(truncatingIfNeeded: modified >> 32))
            buffer.writeInteger(UInt32(truncatingIfNeeded: modified))
        }
        if !ttl.isNone { buffer.writeMultipleIntegers(ttl.count, ttl.unit.rawValue) }
        put(pairs, or: verbatim?.pairs, length: UInt16.self, into: &buffer)
    }

    private static func put<Length: FixedWidthInteger>(
        _ text: String?, or verbatim: ByteBuffer?, length: Length.Type,
        into buffer: inout ByteBuffer
    ) {
        if let verbatim {
            buffer.writeInteger(Length(verbatim.readableBytes))
            buffer.writeImmutableBuffer(verbatim)
        } else if let text {
            buffer.writeInteger(Length(text.utf8.count))
            buffer.writeString(text)
        }
    }

    /// The buffer positions of the bytes that the metadata CRC covers, and the record's size and
    /// offset.
    private struct Parts {
        /// The bytes before the data.
        var head: Range<Int>
        /// Where the metadata fields after the data begin; the checksum and append time follow
        /// them.
        var fields: Int
        var size: UInt32
        var offset: UInt64
    }

    /// Writes the checksum, the append time and the padding that contains the metadata CRC.
    ///
    /// A metadata CRC that is truncated to fit the padding could still match after a torn write has
    /// zeroed the cookie. In that case the append time is incremented, which changes the metadata
    /// CRC, until the tear would be detected.
    @discardableResult
    private static func put(
        footerFor parts: Parts, checksum: UInt32, version: UInt8, now: UInt64, isDelete: Bool,
        into buffer: inout ByteBuffer
    ) -> Encoded {
        buffer.writeInteger(checksum)
        var time = now
        let place = buffer.writerIndex
        if version == 3 { buffer.writeInteger(time) }
        let padding = padding(size: parts.size, version: version)
        var covering = crc(buffer, parts)
        var metaCRC = metaCRC(crc: covering, isDelete: isDelete, room: padding)
        if version == 3, padding < 4 {
            while passesWhenTorn(buffer, parts, metaCRC: metaCRC, padding) {
                time += 1
                buffer.setInteger(time, at: place)
                covering = crc(buffer, parts)
                metaCRC = Record.metaCRC(crc: covering, isDelete: isDelete, room: padding)
            }
        }
        // The padding is the start of this word, and one write is cheaper than one for each byte.
        buffer.writeInteger(UInt64(metaCRC) << 32)
        buffer.moveWriterIndex(to: buffer.writerIndex - 8 + padding)
        return Encoded(
            size: parts.size, headLength: parts.head.count, time: time,
            check: version == 3 && parts.size > 0 ? MetadataCheck(crc: covering) : .unknown)
    }

    /// Returns whether a metadata CRC truncated to `padding` bytes could fail to detect a torn
    /// write.
    ///
    /// That is the case if the metadata CRC equals SeaweedFS's padding, or still matches after the
    /// sector with the cookie is zeroed. The loss of the size or of data is detected without the
    /// metadata CRC.
    private static func passesWhenTorn(
        _ buffer: ByteBuffer, _ parts: Parts, metaCRC: UInt32, _ padding: Int
    ) -> Bool {
        let unused = UInt32(32 - 8 * padding)
        if metaCRC >> unused == parts.size >> unused { return true }
        guard hasSectorBoundaryAfterCookie(parts.offset),
            buffer.getInteger(at: parts.head.lowerBound, as: UInt64.self) != 0
        else { return false }
        var torn =
            buffer.getSlice(at: parts.head.lowerBound, length: parts.head.count) ?? ByteBuffer()
        torn.setInteger(UInt64(0), at: torn.readerIndex)
        let rest = buffer.writerIndex - parts.fields
        torn.writeImmutableBuffer(buffer.getSlice(at: parts.fields, length: rest) ?? ByteBuffer())
        let left = Record.metaCRC(
            crc: CRC32C.checksum(torn.readableBytesSpan), isDelete: false, room: padding)
        // A tear that also takes the end of the time is left to the scanner, because no increment
        // could change its metadata CRC.
        return left >> unused == metaCRC >> unused
    }

    private static func crc(_ buffer: ByteBuffer, _ parts: Parts) -> UInt32 {
        let written = buffer.readableBytesSpan
        let base = buffer.readerIndex
        let head = written.extracting(parts.head.lowerBound - base..<parts.head.upperBound - base)
        let behind = written.extracting(parts.fields - base..<written.byteCount)
        return CRC32C.checksum(behind, continuing: CRC32C.checksum(head))
    }
}
