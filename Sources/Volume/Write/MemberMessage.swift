import Bytes
import HTTPClient
import HTTPServer
import Model
import Needles
import Platform
import Replication
import Sockets

/// The HTTP format in which one member of a volume replicates a write or delete to another.
///
/// The metadata ("fields") of a put precedes its data in the body, because headers cannot carry all
/// values exactly. A put is a POST without a content type, so that servers without epoch support
/// refuse it. See `docs/internals/replication.md`.
enum MemberMessage {
    /// The header with the change's epoch; a response echoes it to show that the receiver supports
    /// epochs.
    static let epochHeader: StaticString = "x-change-epoch"
    /// The header with the length of the metadata at the start of the body.
    ///
    /// A POST without this header writes nothing, and only asks whether a delete would be accepted;
    /// see ``Mutation/Kind/check``.
    static let fieldsHeader: StaticString = "x-change-fields"
    /// The header with the generation of a change that comes from the other site of a mirror.
    private static let generationHeader: StaticString = "x-change-generation"
    /// The headers with the id and length of the ``BodyPrefix`` that the request's data continues.
    private static let prefixHeader: StaticString = "x-change-prefix"
    private static let offsetHeader: StaticString = "x-change-offset"
    /// The status with which a member says that it does not have that prefix.
    static let lacksPrefix: HTTPStatus = 410
    /// The response header with the deleted size, if a delete found the file.
    static let sizeHeader: StaticString = "x-change-size"
    /// The maximum length of the fields, in bytes; a valid record needs at most 66 KiB.
    static let fieldLimit = 256 << 10

    private struct Flags: OptionSet {
        let rawValue: UInt8
        static let compressed = Flags(rawValue: 1)
        static let chunkManifest = Flags(rawValue: 2)
        static let lastModified = Flags(rawValue: 4)
        static let forcesSync = Flags(rawValue: 8)
        /// The checksum is followed by an append time, and by the fields as a record has them.
        static let copy = Flags(rawValue: 16)
    }

    /// The length that encodes a `nil` string, as opposed to an empty one.
    private static let absent = UInt32.max

    // MARK: The sender

    static func request(
        _ mutation: Mutation, _ stamp: ChangeStamp, to address: String, token: String?,
        after prefix: BodyPrefix? = nil, pool: WorkerPool, on loop: Loop
    ) -> ClientRequest {
        var fields = ByteBuffer()
        var body = ReplicaUpload.Body.bytes(ByteBuffer())
        if case .put(let content) = mutation.kind {
            fields =
                mutation.copy == nil
                ? encode(content, forcesSync: mutation.forcesSync)
                : encode(copy: content, appendTime: mutation.appendedAt ?? 0)
            body = ReplicaUpload.Body(content.body)
            if let prefix, case .spool(let spool) = body {
                body = .part(spool, prefix.length..<spool.length)
            }
        }
        var head = ByteBuffer(
            capacity: 256 + fields.readableBytes
                + (body.length <= UInt64(ReplicaUpload.inlineBodyLimit) ? Int(body.length) : 0))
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
        if let generation = stamp.generation { add(generationHeader, generation, to: &head) }
        if fields.readableBytes > 0 { add(fieldsHeader, UInt64(fields.readableBytes), to: &head) }
        if let prefix { add(prefix, to: &head) }
        if let token { ClientRequest.addLine("Authorization", "Bearer \(token)", to: &head) }
        head.writeStaticString("\r\n")
        head.writeImmutableBuffer(fields)
        return body.request(to: address, consume head, tail: ByteBuffer(), pool: pool, on: loop)
    }

    /// Returns the request that lengthens a member's prefix of an upload, or drops it if `end` adds nothing.
    ///
    /// It has an epoch but no version, so that no member takes it for a change.
    static func request(
        extending prefix: BodyPrefix, to end: UInt64, of spool: Spool, _ file: FileID,
        to address: String, token: String?, pool: WorkerPool, on loop: Loop
    ) -> ClientRequest {
        var head = ByteBuffer(
            string: "POST /\(file)?type=replicate HTTP/1.1\r\nHost: \(address)\r\n")
        add("Content-Length", end - prefix.length, to: &head)
        add(epochHeader, 0, to: &head)
        add(prefix, to: &head)
        if let token { ClientRequest.addLine("Authorization", "Bearer \(token)", to: &head) }
        head.writeStaticString("\r\n")
        return ReplicaUpload.Body.part(spool, prefix.length..<end).request(
            to: address, head, tail: ByteBuffer(), pool: pool, on: loop)
    }

    private static func add(_ prefix: BodyPrefix, to head: inout ByteBuffer) {
        add(prefixHeader, prefix.id, to: &head)
        add(offsetHeader, prefix.length, to: &head)
    }

    private static func add(_ name: StaticString, _ value: UInt64, to head: inout ByteBuffer) {
        head.writeStaticString(name)
        head.writeStaticString(": ")
        head.writeDecimal(value)
        head.writeStaticString("\r\n")
    }

    /// Decodes a member's response from its status and headers; the inverse of ``status(for:)``.
    static func outcome(of result: Result<ClientResponse, ClientError>, for mutation: Mutation)
        -> ChangeOutcome<Void>
    {
        let response: ClientResponse
        switch result {
        case .success(let received): response = received
        case .failure(let error): return .failure(.indeterminate(error.description))
        }
        let knowsEpochs = response.head.withHeader(epochHeader) { $0 != nil }
        switch (response.status, knowsEpochs) {
        case (200..<300, true):
            guard case .put(let content) = mutation.kind,
                let mismatch = ReplicaUpload.mismatch(
                    response, content.checksum ?? content.body.checksum)
            else { return .success(()) }
            return .failure(.indeterminate(mismatch))
        case (409, true): return .failure(.superseded(ChangeVersions.newest(in: response) ?? 0))
        case (421, true): return .failure(.wrongEpoch(mutation.id.volume))
        case (429, true): return .failure(.overloaded)
        case (422, true), (401, _): return .failure(.refused(ReplicaUpload.reason(response)))
        default: return .failure(.indeterminate(ReplicaUpload.reason(response)))
        }
    }

    static func deletedSize(in response: ClientResponse) -> UInt64? {
        response.head.withHeader(sizeHeader, number)
    }

    // MARK: The receiver

    /// Returns the HTTP status for an error, and whether the error counts as a failure in metrics.
    ///
    /// Every status except 500 guarantees that this request left the replica unchanged.
    static func status(for error: ChangeError) -> (status: HTTPStatus, isFailure: Bool) {
        switch error {
        case .superseded: (409, false)
        case .wrongEpoch, .local(.closed), .local(.moving): (421, false)
        case .local(.overloaded): (429, false)
        case .local(let error) where error.isRefusal: (422, true)
        default: (500, true)
        }
    }

    /// Returns a request's stamp (epoch and version), or `nil` if it is malformed or was forwarded.
    static func stamp(of request: HTTPRequest) -> ChangeStamp? {
        guard request.withQuery({ $0.equals("type=replicate") }),
            let epoch = request.withHeader(epochHeader, number),
            let version = request.withHeader(ChangeVersions.header, number)
        else { return nil }
        return ChangeStamp(
            epoch: epoch, version: version, generation: request.withHeader(generationHeader, number)
        )
    }

    static func prefix(of request: HTTPRequest) -> BodyPrefix? {
        guard let id = request.withHeader(prefixHeader, number),
            let length = request.withHeader(offsetHeader, number),
            length <= UInt32.max
        else { return nil }
        return BodyPrefix(id: id, length: length)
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

    /// Encodes flags, checksum, TTL and modification time, then the length-prefixed name, content
    /// type and custom headers (`pairs`).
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

    private static func encode(copy content: NeedleContent, appendTime: UInt64) -> ByteBuffer {
        var fields = ByteBuffer(capacity: 128)
        fields.writeInteger(Flags.copy.rawValue)
        fields.writeInteger(content.checksum ?? content.body.checksum)
        fields.writeInteger(appendTime)
        content.writeRecordFields(to: &fields, appendTime: appendTime)
        return fields
    }

    private static func write(_ text: String?, to fields: inout ByteBuffer) {
        fields.writeInteger(text.map { UInt32(clamping: $0.utf8.count) } ?? absent)
        if let text { fields.writeString(text) }
    }

    /// Decodes a put; returns `nil` if the fields are malformed or the checksum does not match.
    static func decode(_ id: FileID, fields: ByteBuffer, body: NeedleContent.Body) -> Mutation? {
        var fields = fields
        guard let bits = fields.readInteger(as: UInt8.self),
            let checksum = fields.readInteger(as: UInt32.self), checksum == body.checksum
        else { return nil }
        if bits == Flags.copy.rawValue {
            guard let time = fields.readInteger(as: UInt64.self),
                var content = NeedleContent(body: body, recordFields: fields)
            else { return nil }
            content.checksum = checksum
            var mutation = Mutation(.put(content), id)
            mutation.appendedAt = time
            return mutation
        }
        guard let count = fields.readInteger(as: UInt8.self),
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
