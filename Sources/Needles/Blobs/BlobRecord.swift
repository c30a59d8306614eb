import Bytes
import Model
import Platform

/// How a needle holds a value of a ``BlobStore`` together with its key.
///
/// The needles are numbered in the order of their puts, and never overwritten, so no two keys
/// collide. The cookie is the key's checksum, and the key precedes the attributes in the pairs.
enum BlobRecord {
    static let keyLengths = 1...1024
    /// The limit of the attributes, which leaves room for the longest key.
    static let longestAttributes = 60 << 10
    static let largestValue = Int(Record.largestSize) - Record.longestFields - 4

    private static let escape: UInt8 = 1
    /// The first byte of the pairs, which says whether the data is the value or only a filler.
    private static let filled = UInt8(ascii: "v")
    private static let empty = UInt8(ascii: "e")

    static func cookie(of key: [UInt8]) -> UInt32 { unsafe CRC32C.checksum(key.span.bytes) }

    static func check(_ key: [UInt8]) throws(BlobError) {
        guard keyLengths.contains(key.count) else {
            throw .invalid(
                "a key has \(key.count) bytes, but must have 1 to \(keyLengths.upperBound)")
        }
    }

    static func check(length: Int) throws(BlobError) {
        guard length <= largestValue else {
            throw .invalid(
                "a value of \(length) bytes exceeds the limit of \(largestValue): split it")
        }
    }

    /// Returns the content of a put, with its checksum.
    static func content(_ body: NeedleContent.Body, key: [UInt8], _ metadata: Volume.Metadata)
        throws(BlobError) -> NeedleContent
    {
        try check(length: Int(body.length))
        // A record without data cannot have fields.
        let data = body.length == 0 ? .bytes(ByteBuffer(integer: empty)) : body
        var content: NeedleContent
        do { content = try metadata.content(data) } catch { throw BlobError(error, key: key) }
        let attributes = content.pairs ?? ""
        guard attributes.utf8.count <= longestAttributes else {
            throw .invalid(
                "metadata: \(attributes.utf8.count) bytes of attributes exceed the limit of \(longestAttributes)"
            )
        }
        var pairs = ByteBuffer(capacity: key.count + attributes.utf8.count + 8)
        pairs.writeInteger(body.length == 0 ? empty : filled)
        // Recovery would take a run of zeros for a lost sector.
        if key.allSatisfy({ $0 > escape }) {
            pairs.writeBytes(key)
        } else {
            pairs.writeBytes(key.flatMap { $0 > escape ? [$0] : [escape, $0 + 1] })
        }
        pairs.writeInteger(UInt8(0))
        pairs.writeString(attributes)
        // Spaces make the padding long enough for the whole metadata CRC, which protects the key.
        let texts =
            (content.name.map { $0.utf8.count + 1 } ?? 0)
            + (content.mime.map { $0.utf8.count + 1 } ?? 0)
        let others = 4 + Int(data.length) + 1 + texts + 5 + (content.ttl.isNone ? 0 : 2) + 2
        let padding = Record.padding(size: UInt32(others + pairs.readableBytes), version: 3)
        if padding < 4 { pairs.writeRepeatingByte(UInt8(ascii: " "), count: padding) }
        var fields = RecordFields()
        fields.pairs = pairs
        fields.lastModified = content.lastModified ?? 0
        content.verbatim = .init(fields)
        content.checksum = data.checksum
        return content
    }

    /// Returns the length of the value that a record's data stands for.
    static func size(ofData length: UInt64, pairs: ByteBuffer?) -> Int {
        pairs?.readableBytesView.first == empty ? 0 : Int(length)
    }

    /// Returns the key of a record, or `nil` unless its cookie confirms that.
    static func key(in pairs: ByteBuffer?, cookie stored: UInt32) -> [UInt8]? {
        guard let pairs else { return nil }
        var key: [UInt8] = []
        key.reserveCapacity(min(pairs.readableBytes, keyLengths.upperBound))
        var isEscaped = false
        for byte in pairs.readableBytesView.dropFirst() {
            guard byte != 0 else { break }
            if isEscaped || byte != escape { key.append(isEscaped ? byte - 1 : byte) }
            isEscaped = !isEscaped && byte == escape
        }
        return !key.isEmpty && cookie(of: key) == stored ? key : nil
    }

    /// Returns a needle as its put has given it, without the key and the filler.
    static func value(in needle: StoredNeedle) -> StoredNeedle {
        var fields = RecordFields(of: needle)
        let attributes = needle.pairs?.readableBytesView.drop { $0 != 0 }.dropFirst()
        fields.pairs =
            attributes?.first == UInt8(ascii: "{") ? attributes.map { ByteBuffer(bytes: $0) } : nil
        let isEmpty = size(ofData: needle.length, pairs: needle.pairs) == 0
        return StoredNeedle(
            header: RecordHeader(buffer: needle.id, size: needle.recordSize),
            body: isEmpty ? .bytes(ByteBuffer()) : needle.body, fields: fields,
            checksum: needle.checksum, appendedAt: needle.appendedAtNanoseconds)
    }
}

/// What the index by name says about a key's value.
struct BlobRow: Sendable {
    /// The key of the needle.
    let id: NeedleKey
    let size: Int
    let lifetime: Lifetime?

    /// Returns a number that tells a needle from one with the same key in another data file.
    static func fingerprint(_ id: NeedleKey, _ entry: IndexEntry) -> UInt64 {
        NeedleIndex.hash(id, (UInt64(entry.check.bits) << 40, UInt64(entry.size)))
    }

    func row(named key: [UInt8], _ entry: IndexEntry) -> OrderedIndex.Row {
        var value: [UInt8] = []
        value.reserveCapacity(lifetime == nil ? 20 : 36)
        func append(_ number: some FixedWidthInteger) {
            unsafe withUnsafeBytes(of: number.bigEndian) { unsafe value.append(contentsOf: $0) }
        }
        append(id)
        append(Self.fingerprint(id, entry))
        append(UInt32(size))
        if let lifetime {
            append(lifetime.lastSecond)
            append(lifetime.seconds)
        }
        return OrderedIndex.Row(name: key, value: value)
    }
}

extension BlobRow {
    /// Decodes the verified value of a row.
    init(_ value: [UInt8]) {
        let bytes = unsafe value.span.bytes
        id = bytes.bigEndianNumber(in: 0..<8)
        size = Int(bytes.bigEndianWord(at: 16))
        lifetime =
            bytes.byteCount < 36
            ? nil
            : Lifetime(
                lastSecond: bytes.bigEndianNumber(in: 20..<28),
                seconds: bytes.bigEndianNumber(in: 28..<36))
    }
}
