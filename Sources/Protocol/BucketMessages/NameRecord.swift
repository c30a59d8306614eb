package import Bytes
package import Model

/// A file in a names volume, which describes an object, an upload, a part or the bucket itself.
package struct NameRecord: Sendable, Equatable {
    /// The raw values are stored, so they must not change.
    package enum Kind: UInt8, Sendable {
        case object, openUpload
        /// A completion has taken the upload, which can then never be aborted.
        ///
        /// A note of chunks has this kind too, because a sweep has to remove it like an ended upload.
        case closedUpload
        case part, descriptor, seal, runningSweep, finishedSweep, configuration

        /// Whether a record of this kind has ``NameRecord/properties`` instead of metadata.
        fileprivate var describesBucket: Bool {
            switch self {
            case .object, .openUpload, .closedUpload, .part: false
            case .descriptor, .seal, .runningSweep, .finishedSweep, .configuration: true
            }
        }
    }

    /// The most extents in a record, which keeps it below 3 MiB.
    package static let extentLimit = 1 << 17
    private static let format: UInt8 = 1

    /// A random number that tells this version from every other of its key.
    package var tag: UInt64
    package var kind: Kind
    /// The time of the change, in Unix milliseconds.
    package var modified: UInt64
    /// The object's name in UTF-8, which `String` would compare in a normalized form.
    package var name: [UInt8] = []
    /// The upload to which the record belongs, or which has made the object.
    package var upload: UploadID?
    package var etag = ETag(md5: [])
    package var metadata = ObjectMetadata()
    /// The named texts in a record of the bucket itself: its configuration, or a sweep's findings.
    package var properties: [ObjectHeader] = []
    /// The chunks of the content, in its order.
    package var extents: [Extent] = []
    /// The extents of a part's earlier versions, which a completion may have read, or those of a note.
    package var replaced: [Extent] = []

    package init(_ kind: Kind, tag: UInt64, modified: UInt64) {
        self.kind = kind
        self.tag = tag
        self.modified = modified
    }

    /// The number of bytes that a client gets.
    package var contentSize: UInt64 { storedSize }
    /// The number of bytes in the ``extents``.
    package var storedSize: UInt64 { extents.reduce(0) { $0 + UInt64($1.size) } }
    /// All chunks that have to stay while this record does, and that go with it.
    package var ownedChunks: [Extent] { replaced.isEmpty ? extents : extents + replaced }

    /// The tag that marks this record as a check's repair, which is no change by a client.
    ///
    /// It is as unique as a random one, because a repair stores its chunks under new ids.
    package var repairTag: UInt64? {
        extents.first.map { $0.first.key ^ UInt64($0.first.cookie) << 32 }
    }
}

extension NameRecord: FieldCodable {
    package func encode(to buffer: inout ByteBuffer) {
        buffer.writeInteger(Self.format)
        buffer.writeInteger(kind.rawValue)
        buffer.put(tag)
        buffer.put(modified)
        buffer.put(bytes: name)
        buffer.put(upload)
        buffer.put(etag)
        if kind.describesBucket { buffer.put(properties) } else { buffer.put(metadata) }
        buffer.put(extents)
        buffer.put(replaced)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        guard try buffer.integer() == Self.format, let kind = Kind(rawValue: try buffer.integer())
        else { throw .malformed }
        try self.init(kind, tag: buffer.take(), modified: buffer.take())
        name = try buffer.bytes()
        upload = try buffer.take()
        etag = try buffer.take()
        if kind.describesBucket {
            properties = try buffer.take()
        } else {
            metadata = try buffer.take()
        }
        extents = try buffer.take()
        replaced = try buffer.take()
    }

    /// Returns the name in an encoded record, without decoding the rest.
    package static func name(in encoded: ByteBuffer) -> ByteBufferView? {
        // The format, the kind, the tag and the time precede the name.
        let start = encoded.readerIndex + 18
        guard encoded.getInteger(at: encoded.readerIndex) == format,
            let length = encoded.getInteger(at: start, as: UInt16.self)
        else { return nil }
        return encoded.getSlice(at: start + 2, length: Int(length))?.readableBytesView
    }
}

/// A range of an object's bytes, in files (*chunks*) with consecutive keys and one cookie.
package struct Extent: Sendable, Hashable, FieldCodable {
    package let first: FileID
    package var size: UInt32 = 0
    /// The base-2 logarithm of the size of every chunk but the last.
    private let chunkBits: UInt8
    /// The position, from 1, of the extent's part in its object.
    package var part: UInt16 = 1

    package init(first: FileID, chunkBits: UInt8) {
        self.first = first
        self.chunkBits = chunkBits
    }

    package var chunkSize: UInt64 { 1 << UInt64(chunkBits) }

    package var keys: Range<NeedleKey> {
        first.key..<first.key + (UInt64(size) + chunkSize - 1) / chunkSize
    }

    package var chunks: [FileID] {
        keys.map { FileID(volume: first.volume, key: $0, cookie: first.cookie) }
    }

    package func encode(to buffer: inout ByteBuffer) {
        buffer.writeInteger(first.volume)
        buffer.writeInteger(first.key)
        buffer.writeInteger(first.cookie)
        buffer.writeInteger(size)
        buffer.writeInteger(chunkBits)
        buffer.writeInteger(part)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        first = try FileID(
            volume: buffer.integer(), key: buffer.integer(), cookie: buffer.integer())
        size = try buffer.integer()
        chunkBits = try buffer.integer()
        part = try buffer.integer()
        guard chunkBits < 32, first.key < 1 << 63 else { throw .malformed }
    }
}

extension [Extent] {
    package var chunkCount: Int { reduce(0) { $0 + $1.keys.count } }

    /// Returns the extents that have chunks, and that are not among `others`.
    package func subtracting(_ others: [Extent]) -> [Extent] {
        guard !isEmpty else { return [] }
        let kept = Set(others.map(\.first))
        return filter { $0.size > 0 && !kept.contains($0.first) }
    }
}

/// A header that is stored with an object, under its lowercase name.
package struct ObjectHeader: Sendable, Equatable, FieldCodable {
    package let name: String
    package let value: String

    package init(_ name: String, _ value: String) {
        self.name = name
        self.value = value
    }

    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(name)
        buffer.put(value)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        try self.init(buffer.take(), buffer.take())
    }
}

/// S3's entity tag: the MD5 digest of the content, or that of its parts' digests with their number.
package struct ETag: Sendable, Equatable, FieldCodable, CustomStringConvertible {
    package let md5: [UInt8]
    /// The number of parts, or 0 if the content was not uploaded in parts.
    package let parts: UInt16

    package init(md5: [UInt8], parts: UInt16 = 0) {
        self.md5 = md5
        self.parts = parts
    }

    /// The tag without quotes.
    package var description: String { parts == 0 ? md5.hex : "\(md5.hex)-\(parts)" }

    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(bytes: md5)
        buffer.writeInteger(parts)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        try self.init(md5: buffer.bytes(), parts: buffer.integer())
    }
}

/// The id of a multipart upload, whose text sorts by the time at which it began.
package struct UploadID: Sendable, Equatable, FieldCodable, CustomStringConvertible {
    package static let textLength = 32

    /// When the upload began, in Unix milliseconds.
    package let time: UInt64
    let random: UInt64

    package init(time: UInt64, random: UInt64) {
        self.time = time
        self.random = random
    }

    package init?(_ text: String) {
        guard text.utf8.count == Self.textLength, let time = UInt64(text.prefix(16), radix: 16),
            let random = UInt64(text.suffix(16), radix: 16)
        else { return nil }
        self.init(time: time, random: random)
    }

    package var description: String { Array(encoded.readableBytesView).hex }

    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(time)
        buffer.put(random)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        try self.init(time: buffer.take(), random: buffer.take())
    }
}
