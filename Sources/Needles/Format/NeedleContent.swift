public import Bytes
public import Model
internal import Platform

/// What to store under a file id.
public struct NeedleContent: Sendable {
    /// Where the bytes to store are.
    public enum Body: Sendable {
        /// In memory.
        case bytes(ByteBuffer)
        /// In a file beside the volumes, for bodies too large to hold.
        case spool(Spool)

        /// Its length in bytes.
        public var length: UInt64 {
            switch self {
            case .bytes(let buffer): UInt64(buffer.readableBytes)
            case .spool(let spool): spool.length
            }
        }

        /// CRC-32C of the bytes; looks at all of them unless a spool has done so.
        public var checksum: UInt32 {
            switch self {
            case .bytes(let buffer): CRC32C.checksum(buffer.readableBytesSpan)
            case .spool(let spool): spool.checksum
            }
        }
    }

    /// The bytes as stored: compressed ones if `isCompressed`.
    public var body: Body
    /// ``Body/checksum`` of it, for a caller that knows: it is not computed again.
    public var checksum: UInt32?
    /// The data is gzip.
    public var isCompressed = false
    /// The data is a chunk manifest.
    public var isChunkManifest = false
    /// File name, at most 255 bytes; longer ones are dropped.
    public var name: String? { didSet { verbatim = nil } }
    /// Content type, at most 255 bytes; longer ones are dropped.
    public var mime: String? { didSet { verbatim = nil } }
    /// Unix seconds; `nil` is now.
    public var lastModified: UInt64? { didSet { verbatim = nil } }
    /// Its own time to live; `none` takes the volume's.
    public var ttl: TimeToLive = .none
    /// JSON object of strings, below 64 KiB; larger ones are dropped.
    public var pairs: String? { didSet { verbatim = nil } }
    /// Stored instead of `name`, `mime` and `pairs` until a field is changed; see ``init(copying:body:)``.
    var verbatim: VerbatimFields?

    /// The fields of another record, boxed because few contents have them.
    final class VerbatimFields: Sendable {
        let fields: RecordFields

        init(_ fields: RecordFields) { self.fields = fields }
    }

    var storedName: String? { name.flatMap { $0.utf8.count <= Record.longestText ? $0 : nil } }
    var storedMime: String? { mime.flatMap { $0.utf8.count <= Record.longestText ? $0 : nil } }
    var storedPairs: String? {
        pairs.flatMap { !$0.isEmpty && $0.utf8.count <= Record.longestPairs ? $0 : nil }
    }

    /// Content that is stored with the same fingerprint and expiry as a needle, even if its text is not UTF-8.
    package init(copying needle: StoredNeedle, body: Body) {
        self.init(body: body, fields: RecordFields(of: needle))
    }

    /// Content with the fields of a record, byte for byte.
    init(body: Body, fields: RecordFields) {
        self.init(
            body: body, name: fields.name.map { String(buffer: $0) },
            mime: fields.mime.map { String(buffer: $0) })
        isCompressed = fields.flags.contains(.compressed)
        isChunkManifest = fields.flags.contains(.chunkManifest)
        lastModified = fields.lastModified
        ttl = fields.ttl
        pairs = fields.pairs.map { String(buffer: $0) }
        verbatim = VerbatimFields(fields)
    }

    /// Content with a body, and perhaps its name and type.
    public init(body: Body, name: String? = nil, mime: String? = nil) {
        self.body = body
        self.name = name
        self.mime = mime
    }
}

/// Says of the needle that a change finds, `nil` without any, whether it may be changed.
///
/// Asked while no other change of it is under way.
public typealias NeedleCondition = @Sendable (StoredNeedle?) -> Bool

/// A needle as read back, its checksum verified.
public struct StoredNeedle: Sendable {
    /// Where the data is.
    public enum Body: Sendable {
        /// Verified bytes in memory.
        case bytes(ByteBuffer)
        /// Verified bytes in the data file; see ``Volume/largeBodyBytes``.
        case file(FileBody)
    }
    /// The key.
    public let id: NeedleKey
    /// The cookie.
    public let cookie: UInt32
    /// The size field S of the record, as deletes report it.
    public let recordSize: UInt32
    /// The data as stored.
    public let body: Body
    /// Whether the data is gzip.
    public let isCompressed: Bool
    /// Whether the data is a chunk manifest.
    public let isChunkManifest: Bool
    /// The stored file name.
    public let name: ByteBuffer?
    /// The stored content type.
    public let mime: ByteBuffer?
    /// Unix seconds.
    public let lastModified: UInt64?
    /// Its time to live.
    public let ttl: TimeToLive
    /// JSON object of strings.
    public let pairs: ByteBuffer?
    /// CRC-32C of the stored data: the ETag.
    public let checksum: UInt32
    /// The checksum in the form in which the original tells it.
    public var toldChecksum: UInt32 { Record.legacyChecksum(checksum) }
    /// When it was appended, unix nanoseconds; 0 before format version 3.
    public let appendedAtNanoseconds: UInt64
    /// See ``Record/Flags/expiresFromLastModified``.
    var expiresFromLastModified = false
    /// Whether a seal of at least two bytes confirms its header and fields.
    var isSealed = false
    /// The cookie for which a broken seal would be right: a reader who has it asks for this needle.
    var sealedCookie: UInt32?
    /// Whether the seal shows that bytes of the cookie were lost, so that its owner cannot read it.
    var hasZeroedCookie: Bool { SealFault.isZeroed(cookie, of: sealedCookie ?? cookie) }

    /// Bytes of data as stored.
    public var length: UInt64 {
        switch body {
        case .bytes(let buffer): UInt64(buffer.readableBytes)
        case .file(let file): file.length
        }
    }
}

/// What a look-up without blocking found.
public enum ReadOutcome: Sendable {
    /// The needle.
    case found(StoredNeedle)
    /// Unknown, deleted, expired, or another cookie.
    case notFound
    /// Not in memory: call `read` on a thread that may block.
    case wouldBlock
}

/// A write that is as durable as was asked.
public struct WriteReceipt: Sendable, Equatable {
    /// The size field S of the record.
    public let recordSize: UInt32
    /// CRC-32C of the stored data.
    public let checksum: UInt32
    /// The same needle was there already, nothing was written.
    public let isUnchanged: Bool
}
