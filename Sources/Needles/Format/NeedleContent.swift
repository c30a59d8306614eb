public import Bytes
public import Model
import Platform

/// The data and metadata to store under a file id.
public struct NeedleContent: Sendable {
    /// The data to store.
    public enum Body: Sendable {
        /// In memory.
        case bytes(ByteBuffer)
        /// In a temporary file, for bodies too large for memory.
        case spool(Spool)

        /// The length in bytes.
        public var length: UInt64 {
            switch self {
            case .bytes(let buffer): UInt64(buffer.readableBytes)
            case .spool(let spool): spool.length
            }
        }

        /// The CRC-32C of the bytes, computed on each access unless the body is spooled.
        public var checksum: UInt32 {
            switch self {
            case .bytes(let buffer): CRC32C.checksum(buffer.readableBytesSpan)
            case .spool(let spool): spool.checksum
            }
        }
    }

    /// The bytes to store, already compressed if `isCompressed` is true.
    public var body: Body
    /// The precomputed ``Body/checksum``, if the caller has it.
    public var checksum: UInt32?
    /// Whether the data is gzip-compressed.
    public var isCompressed = false
    /// Whether the data is a chunk manifest.
    public var isChunkManifest = false
    /// File name, at most 255 bytes; longer ones are dropped.
    public var name: String? { didSet { verbatim = nil } }
    /// Content type, at most 255 bytes; longer ones are dropped.
    public var mime: String? { didSet { verbatim = nil } }
    /// The modification time in Unix seconds, or `nil` for the current time.
    public var lastModified: UInt64? { didSet { verbatim = nil } }
    /// The file's time to live, or `none` to inherit the volume's.
    public var ttl: TimeToLive = .none
    /// Custom metadata as a JSON object of strings; dropped if 64 KiB or larger.
    public var pairs: String? { didSet { verbatim = nil } }
    /// Whether the write may use a little of the space that the disk has to keep free.
    ///
    /// This is for a change that another replica has stored already, and whose refusal would leave
    /// its outcome open.
    package var mayOverdraw = false
    /// Whether the receipt tells of a chunk manifest that the write replaces.
    package var reportsManifest = false
    /// The raw fields of a copied record, stored instead of `name`, `mime` and `pairs` if present.
    var verbatim: VerbatimFields?

    /// A box for `RecordFields`, which keeps `NeedleContent` small in the usual case that it has no
    /// raw fields.
    final class VerbatimFields: Sendable {
        let fields: RecordFields

        init(_ fields: RecordFields) { self.fields = fields }
    }

    var storedName: String? { name.flatMap { $0.utf8.count <= Record.longestText ? $0 : nil } }
    var storedMime: String? { mime.flatMap { $0.utf8.count <= Record.longestText ? $0 : nil } }
    var storedPairs: String? {
        pairs.flatMap { !$0.isEmpty && $0.utf8.count <= Record.longestPairs ? $0 : nil }
    }

    /// Throws if the pairs have so many NUL bytes in a row that recovery could take them for a lost
    /// sector, and drop the record as torn.
    func checkPairs() throws(NeedleError) {
        guard let pairs else { return }
        var zeros: UInt64 = 0
        for byte in pairs.utf8 {
            zeros = byte == 0 ? zeros + 1 : 0
            if zeros == Record.sector / 2 {
                throw .invalid("pairs must be JSON, but have \(zeros) NUL bytes in a row")
            }
        }
    }

    /// Copies a needle's fields byte for byte, even invalid UTF-8, so that replicas compare equal.
    package init(copying needle: StoredNeedle, body: Body) {
        self.init(body: body, fields: RecordFields(of: needle))
    }

    /// Creates content with the fields of a record, byte for byte.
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

    /// Creates content with an optional file name and content type.
    public init(body: Body, name: String? = nil, mime: String? = nil) {
        self.name = name
        self.mime = mime
        self.body = body
    }
}

/// A precondition for a write or delete: returns whether the current needle may be changed.
///
/// The argument is `nil` if there is no such needle. No other change of the needle is in progress
/// during the call.
public typealias NeedleCondition = @Sendable (StoredNeedle?) -> Bool

/// A needle that was read from a volume and passed its checksum.
public struct StoredNeedle: Sendable {
    /// Where the data is.
    public enum Body: Sendable {
        /// Verified bytes in memory.
        case bytes(ByteBuffer)
        /// Verified bytes left in the data file, for bodies above ``Volume/largeBodyBytes``.
        case file(FileBody)
    }
    /// The key.
    public let id: NeedleKey
    /// The cookie.
    public let cookie: UInt32
    /// The size field of the record header; the response to a delete reports this value as the
    /// file's size.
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
    /// The modification time in Unix seconds.
    public let lastModified: UInt64?
    /// The time to live.
    public let ttl: TimeToLive
    /// Custom metadata as a JSON object of strings.
    public let pairs: ByteBuffer?
    /// CRC-32C of the stored data: the ETag.
    public let checksum: UInt32
    /// The checksum in the legacy form that SeaweedFS reports.
    public var toldChecksum: UInt32 { RecordChecksum.legacy(checksum) }
    /// The append time in Unix nanoseconds, or 0 before format version 3.
    public let appendedAtNanoseconds: UInt64
    /// Whether the TTL counts from the last-modified time instead of the append time.
    var expiresFromLastModified = false
    /// Whether the record's metadata CRC has at least two bytes and matches.
    var hasMetaCRC = false
    /// If the metadata CRC does not match the record, the cookie with which it would match.
    ///
    /// If a client requests the file with this cookie, the stored cookie must be corrupt.
    var verifiedCookie: UInt32?
    /// Whether the metadata CRC shows that cookie bytes were zeroed, so that the file id no longer
    /// matches.
    var hasZeroedCookie: Bool { MetaCRCFault.isZeroed(cookie, of: verifiedCookie ?? cookie) }

    /// The length of the stored data in bytes.
    public var length: UInt64 {
        switch body {
        case .bytes(let buffer): UInt64(buffer.readableBytes)
        case .file(let file): file.length
        }
    }
}

/// The result of a non-blocking read.
package enum ReadOutcome: Sendable {
    /// The needle.
    case found(StoredNeedle)
    /// The needle is unknown, deleted or expired, or the cookie does not match.
    case notFound
    /// Not in memory: call `read` on a thread that may block.
    case wouldBlock
}

/// The result of a write that has reached the requested durability.
public struct WriteReceipt: Sendable, Equatable {
    /// The size field of the record header.
    public let recordSize: UInt32
    /// CRC-32C of the stored data.
    public let checksum: UInt32
    /// Whether nothing was written because an identical needle already existed.
    public let isUnchanged: Bool
    /// The file that was overwritten, if it may be a manifest and the content `reportsManifest`.
    package var replaced: ReplacedManifest?
}
