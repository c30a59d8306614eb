import Bytes
import HTTPClient
import HTTPServer
import Model
import Needles
import Platform
import Replication
import Sockets

/// A change on its way between two members of an epoch; see `docs/reference/http.md`.
///
/// The stored fields of a put precede its data in the body: headers could not carry all of them
/// exactly. The request is a POST without a content type, which servers that know no epochs refuse.
enum MemberMessage {
    /// The epoch of the stamp; a reply repeats it to show that the stamp was understood.
    static let epochHeader: StaticString = "x-change-epoch"
    /// Bytes of fields at the start of the body; a POST without it is a ``Mutation/Kind/check``.
    static let fieldsHeader: StaticString = "x-change-fields"
    /// In the reply to a delete that found the file.
    static let sizeHeader: StaticString = "x-change-size"
    /// Bytes of fields that a receiver takes; those of a record are at most 66 KiB.
    static let fieldLimit = 256 << 10

    /// Statuses that say why a member changed nothing.
    enum Refusal: Int {
        case outrun = 409
        case wrongEpoch = 421
        case refused = 422
        case overloaded = 429
    }

    private struct Flags: OptionSet {
        let rawValue: UInt8
        static let compressed = Flags(rawValue: 1)
        static let chunkManifest = Flags(rawValue: 2)
        static let lastModified = Flags(rawValue: 4)
        static let forcesSync = Flags(rawValue: 8)
    }

    /// The length that stands for a text that is absent, which is not the same as an empty one.
    private static let absent = UInt32.max

    // MARK: The sender

    static func request(
        _ mutation: Mutation, _ stamp: ChangeStamp, to address: String, token: String?,
        pool: WorkerPool, on loop: Loop
    ) -> ClientRequest {
        var (fields, body) = (ByteBuffer(), CopyMessage.Body.bytes(ByteBuffer()))
        if case .put(let content) = mutation.kind {
            fields = encode(content, forcesSync: mutation.forcesSync)
            body = CopyMessage.Body(content.body)
        }
        var head = ByteBuffer(
            capacity: 256 + fields.readableBytes
                + (body.length <= UInt64(CopyMessage.joinedBytes) ? Int(body.length) : 0))
        if case .delete = mutation.kind {
            head.writeStaticString("DELETE /")
        } else {
            head.writeStaticString("POST /")
        }
        head.writeString(mutation.id.description)
        head.writeStaticString("?type=replicate HTTP/1.1\r\nHost: ")
        head.writeString(address)
        head.writeStaticString("\r\n")
        add("Content-Length", UInt64(fields.readableBytes) + body.length, to: &head)
        add(epochHeader, stamp.epoch, to: &head)
        add(ChangeVersions.header, stamp.version, to: &head)
        if fields.readableBytes > 0 { add(fieldsHeader, UInt64(fields.readableBytes), to: &head) }
        if let token { ClientRequest.addLine("Authorization", "Bearer \(token)", to: &head) }
        head.writeStaticString("\r\n")
        head.writeImmutableBuffer(fields)
        return body.request(to: address, consume head, tail: ByteBuffer(), pool: pool, on: loop)
    }

    private static func add(_ name: StaticString, _ value: UInt64, to head: inout ByteBuffer) {
        head.writeStaticString(name)
        head.writeStaticString(": ")
        head.writeDecimal(value)
        head.writeStaticString("\r\n")
    }

    /// What an answer means for the change; its text decides nothing.
    static func reply(_ answer: ClientAnswer, to mutation: Mutation) -> PeerReply {
        let knowsEpochs = answer.head.withHeader(epochHeader) { $0 != nil }
        if knowsEpochs, (200..<300).contains(answer.status) {
            guard case .put(let content) = mutation.kind else { return .applied }
            let checksum = content.checksum ?? content.body.checksum
            return CopyMessage.mismatch(answer, checksum).map { .failed($0) } ?? .applied
        }
        switch knowsEpochs ? Refusal(rawValue: answer.status) : nil {
        case .outrun: return .outrun(ChangeVersions.newest(in: answer) ?? 0)
        case .wrongEpoch: return .wrongEpoch
        case .refused: return .refused(CopyMessage.reason(answer))
        // Nothing happened there, so it is repeated after a pause, within the epoch.
        case .overloaded: return .outrun(0)
        case nil where answer.status == 401: return .refused(CopyMessage.reason(answer))
        case nil: return .failed(CopyMessage.reason(answer))
        }
    }

    static func deletedSize(in answer: ClientAnswer) -> UInt64? {
        answer.head.withHeader(sizeHeader, number)
    }

    // MARK: The receiver

    /// The stamp of a request; `nil` if it is malformed, or another server has forwarded it.
    static func stamp(of request: HTTPRequest) -> ChangeStamp? {
        guard request.withQuery({ $0.equals("type=replicate") }),
            let epoch = request.withHeader(epochHeader, number),
            let version = request.withHeader(ChangeVersions.header, number)
        else { return nil }
        return ChangeStamp(epoch: epoch, version: version)
    }

    static func number(_ digits: Span<UInt8>?) -> UInt64? {
        guard let digits, !digits.isEmpty else { return nil }
        var value: UInt64 = 0
        for i in digits.indices {
            let digit = UInt64(digits[i] &- 0x30)
            guard digit < 10, value <= (.max - digit) / 10 else { return nil }
            value = value * 10 + digit
        }
        return value
    }

    // MARK: The fields

    /// Flags, checksum, TTL and last-modified, then name, type and pairs, each after its length.
    static func encode(_ content: NeedleContent, forcesSync: Bool) -> ByteBuffer {
        var flags: Flags = []
        if content.isCompressed { flags.insert(.compressed) }
        if content.isChunkManifest { flags.insert(.chunkManifest) }
        if content.lastModified != nil { flags.insert(.lastModified) }
        if forcesSync { flags.insert(.forcesSync) }
        var fields = ByteBuffer(capacity: 128)
        fields.writeInteger(flags.rawValue)
        fields.writeInteger(content.checksum ?? content.body.checksum)
        fields.writeInteger(content.ttl.count)
        fields.writeInteger(content.ttl.unit.rawValue)
        fields.writeInteger(content.lastModified ?? 0)
        write(content.name, to: &fields)
        write(content.mime, to: &fields)
        write(content.pairs, to: &fields)
        return fields
    }

    private static func write(_ text: String?, to fields: inout ByteBuffer) {
        fields.writeInteger(text.map { UInt32(clamping: $0.utf8.count) } ?? absent)
        if let text { fields.writeString(text) }
    }

    /// The put that was sent; `nil` if the fields are malformed or the data has another checksum.
    static func decode(_ id: FileID, fields: ByteBuffer, body: NeedleContent.Body) -> Mutation? {
        var fields = fields
        guard let bits = fields.readInteger(as: UInt8.self),
            let checksum = fields.readInteger(as: UInt32.self), checksum == body.checksum,
            let count = fields.readInteger(as: UInt8.self),
            let unit = fields.readInteger(as: UInt8.self),
            let lastModified = fields.readInteger(as: UInt64.self),
            let name = text(&fields), let mime = text(&fields), let pairs = text(&fields),
            fields.readableBytes == 0
        else { return nil }
        let flags = Flags(rawValue: bits)
        var content = NeedleContent(body: body, name: name, mime: mime)
        content.checksum = checksum
        content.isCompressed = flags.contains(.compressed)
        content.isChunkManifest = flags.contains(.chunkManifest)
        content.lastModified = flags.contains(.lastModified) ? lastModified : nil
        content.ttl = TimeToLive(stored: count, unit)
        content.pairs = pairs
        var mutation = Mutation(.put(content), id)
        mutation.forcesSync = flags.contains(.forcesSync)
        return mutation
    }

    private static func text(_ fields: inout ByteBuffer) -> String?? {
        guard let length = fields.readInteger(as: UInt32.self) else { return .none }
        guard length != absent else { return .some(nil) }
        return fields.readString(length: Int(length)).map { .some($0) }
    }
}
