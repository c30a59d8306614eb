import Bytes
import Model
package import Platform

/// The optional fields of a version 2 or 3 record, as slices of the decoded buffer.
struct RecordFields {
    var flags = Record.Flags()
    var name: ByteBuffer?
    var mime: ByteBuffer?
    var lastModified: UInt64?
    var ttl = TimeToLive.none
    var pairs: ByteBuffer?
    /// The encoded length of the fields in bytes.
    private(set) var length = 0

    init() {}

    /// Copies the fields of a needle, omitting the flags that only mark a field as present.
    init(of needle: StoredNeedle) {
        if needle.isCompressed { flags.insert(.compressed) }
        if needle.isChunkManifest { flags.insert(.chunkManifest) }
        if needle.expiresFromLastModified { flags.insert(.expiresFromLastModified) }
        name = needle.name
        mime = needle.mime
        pairs = needle.pairs
        lastModified = needle.lastModified
        ttl = needle.ttl
    }

    /// Reads the fields in `buffer`, or returns `nil` if one is truncated; see ``FieldLayout``.
    @inline(__always)
    init?(_ buffer: borrowing ByteBuffer) {
        guard let layout = FieldLayout(buffer.readableBytesSpan) else { return nil }
        flags = layout.flags
        lastModified = layout.lastModified
        ttl = layout.ttl
        length = layout.length
        name = buffer.slice(layout.name)
        mime = buffer.slice(layout.mime)
        pairs = buffer.slice(layout.pairs)
    }
}

extension ByteBuffer {
    @inline(__always)
    fileprivate func slice(_ text: FieldLayout.Text?) -> ByteBuffer? {
        text.flatMap { getSlice(at: readerIndex + Int($0.start), length: Int($0.count)) }
    }
}

extension Record {
    /// Returns whether a record's data and fields encode an empty file; see ``emptyFile``.
    static func isEmptyFile(_ data: ByteBuffer, _ fields: RecordFields) -> Bool {
        data.readableBytes == emptyFile.count && fields.length == 1 && fields.flags == .compressed
            && data.readableBytesView.elementsEqual(emptyFile)
    }
}

extension StoredNeedle {
    /// Decodes a whole record and verifies its checksum.
    ///
    /// `record` holds exactly the record at `offset`. `id`, `size` and `check` are the index's.
    init(
        record: borrowing ByteBuffer, volume: VolumeID, version: UInt8, offset: UInt64,
        id: NeedleKey, size: UInt32, check: MetadataCheck = .unknown
    ) throws(NeedleError) {
        let start = record.readerIndex
        guard let header = RecordHeader(record, at: start) else {
            throw .damaged(
                volume, offset: offset, expected: "a needle", found: "the end of the file")
        }
        guard header.size == size else {
            throw .damaged(
                volume, offset: offset, expected: "needle \(hex(id)) of size \(size)",
                found: "size \(header.size)")
        }
        guard header.id == id else {
            throw .damaged(
                volume, offset: offset, expected: "needle \(hex(id))",
                found: "needle \(hex(header.id))")
        }
        let footer = start + RecordHeader.length + Int(size)
        guard let stored = record.getInteger(at: footer, as: UInt32.self),
            record.readableBytes >= RecordHeader.length + Int(size) + Record.footerLength(version)
        else {
            let length = record.readableBytes
            throw .damaged(
                volume, offset: offset, expected: "needle \(hex(id)) of size \(size)",
                found: "the end of the file after \(length) bytes")
        }
        let time = version == 3 ? record.getInteger(at: footer + 4, as: UInt64.self) ?? 0 : 0
        let (data, fields) = try StoredNeedle.split(
            record, volume: volume, version: version, offset: offset, size: size)
        let crc = CRC32C.checksum(data.readableBytesSpan)
        guard size == 0 || Record.isRight(stored: stored, for: crc) else {
            throw .damaged(
                volume, offset: offset, expected: "checksum \(hex(stored)) of needle \(hex(id))",
                found: hex(crc))
        }
        let metaCRC = MetaCRCFault.check(
            record: record, size: size, indexed: check, dataLength: data.readableBytes,
            version: version)
        guard !metaCRC.provesDamage else {
            throw .damaged(
                volume, offset: offset, expected: "needle \(hex(id))", found: MetaCRCFault.text)
        }
        guard !Record.isEmptyFile(data, fields) else {
            var empty = header
            empty.size = 0
            self.init(
                header: empty, body: .bytes(ByteBuffer()), fields: RecordFields(), checksum: 0,
                appendedAt: time, metaCRC: metaCRC)
            return
        }
        self.init(
            header: header, body: .bytes(data), fields: fields, checksum: crc, appendedAt: time,
            metaCRC: metaCRC)
    }

    @inline(__always)
    init(
        header: RecordHeader, body: Body, fields: RecordFields, checksum: UInt32,
        appendedAt: UInt64, metaCRC: MetaCRCFault.Check = .unknown
    ) {
        id = header.id
        cookie = header.cookie
        recordSize = header.size
        self.body = body
        isCompressed = fields.flags.contains(.compressed)
        isChunkManifest = fields.flags.contains(.chunkManifest)
        name = fields.name
        mime = fields.mime
        lastModified = fields.lastModified
        ttl = fields.ttl
        pairs = fields.pairs
        self.checksum = checksum
        appendedAtNanoseconds = appendedAt
        expiresFromLastModified = fields.flags.contains(.expiresFromLastModified)
        verifiedCookie = metaCRC.fault.map { header.cookie ^ $0.cookieChange }
        if case .confirmed = metaCRC { hasMetaCRC = true }
    }

    /// Creates a needle with the metadata of `frame` and an empty body.
    ///
    /// Returns `nil` if the fields are corrupt or the record is an ``Envelope``.
    init?(withoutData frame: RecordFrame) {
        guard !frame.isEnvelope, let fields = frame.fields else { return nil }
        self.init(
            header: frame.header, body: .bytes(ByteBuffer()), fields: fields,
            checksum: frame.checksum, appendedAt: frame.appendedAt)
    }

    /// Splits a record, which must include its header, into data and fields.
    @inline(__always)
    static func split(
        _ record: ByteBuffer, volume: VolumeID, version: UInt8, offset: UInt64, size: UInt32
    ) throws(NeedleError) -> (ByteBuffer, RecordFields) {
        let start = record.readerIndex + RecordHeader.length
        guard size > 0 else { return (ByteBuffer(), RecordFields()) }
        if version == 1 {
            guard let data = record.getSlice(at: start, length: Int(size)) else {
                throw .damaged(
                    volume, offset: offset, expected: "\(size) bytes", found: "fewer")
            }
            return (data, RecordFields())
        }
        // Reject a length of 0: a zeroed record would pass, because empty data has checksum 0.
        guard let length = record.getInteger(at: start, as: UInt32.self), length > 0,
            UInt64(length) + 4 <= UInt64(size),
            let data = record.getSlice(at: start + 4, length: Int(length)),
            let rest = record.getSlice(
                at: start + 4 + Int(length), length: Int(size) - 4 - Int(length)),
            let fields = RecordFields(rest)
        else {
            throw .damaged(
                volume, offset: offset, expected: "fields that fit size \(size)",
                found: "fields that run past it")
        }
        return (data, fields)
    }

    /// Returns whether a request with this cookie may access the needle.
    ///
    /// A SeaweedFS compaction may replace an empty file's cookie with a constant. The real cookie is
    /// then unknown, so any cookie matches.
    package func accepts(_ cookie: UInt32) -> Bool {
        self.cookie == cookie || (recordSize == 0 && self.cookie == Record.replayedCookie)
    }

    /// Returns whether the needle has expired at `now` (Unix seconds).
    package func isExpired(at now: UInt64) -> Bool { now > (lastSecond ?? .max) }

    /// Returns whether the needle has certainly expired, so that it may be destroyed.
    package func isDisposable(at time: TrustedTime) -> Bool {
        lastSecond.map { time.isOver(lastSecond: $0, lifetime: ttl.seconds) } ?? false
    }

    /// The last Unix second in which the needle is served, or `nil` if it does not expire.
    var lastSecond: UInt64? {
        Record.lastSecond(
            ttl: ttl, lastModified: lastModified, fromLastModified: expiresFromLastModified,
            appendedAt: appendedAtNanoseconds)
    }
}

extension Record {
    /// Returns the last Unix second in which a file is served, or `nil` if it does not expire.
    ///
    /// The TTL counts from the append time, unless `fromLastModified` is set. Rounding to seconds
    /// never makes a needle expire early. The format specifies that a needle without a
    /// last-modified time never expires.
    static func lastSecond(
        ttl: TimeToLive, lastModified: UInt64?, fromLastModified: Bool, appendedAt: UInt64
    ) -> UInt64? {
        guard !ttl.isNone, let lastModified else { return nil }
        if fromLastModified { return lastModified + storingDelay + ttl.seconds }
        return appendedAt / 1_000_000_000 + ttl.seconds
    }
}
