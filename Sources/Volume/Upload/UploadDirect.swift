import Bytes
import HTTPServer
import Model
import Needles
import Replication
import Sockets

/// An upload that qualifies for the fast path: a small raw body with an incompressible content type
/// and no other metadata.
struct PlainUpload: Sendable {
    let fileID: FileID
    /// The file name, taken from the request path.
    let name: String
    let mime: String
    /// The body length in bytes.
    let length: Int

    /// Returns `nil` if the request does not qualify, or if its name or content type would need
    /// escaping in JSON.
    init?(_ request: HTTPRequest, _ fileID: FileID) {
        guard !request.hasQuery, let length = request.contentLength, length > 0,
            length <= UInt64(UploadContext.loopWorkLimit), fileID.key > 0 || fileID.cookie > 0,
            !request.hasHeader("content-md5"), !request.hasHeader("content-encoding"),
            !request.hasHeader("content-disposition"), !request.hasHeader("content-range"),
            !request.hasHeader("origin"), !request.hasHeader(prefix: "if-"),
            let mime = request.withHeader("content-type", PlainUpload.type),
            let name = request.withPath(PlainUpload.name), !request.hasHeader(prefix: "seaweed-")
        else { return nil }
        self.fileID = fileID
        self.name = name
        self.mime = mime
        self.length = Int(length)
    }

    private static func type(_ value: Span<UInt8>?) -> String? {
        guard let value, isPlain(value), !UploadHead.isForm(value),
            !UploadRules.isCompressible(mime: value)
        else { return nil }
        return text(value)
    }

    private static func name(_ path: Span<UInt8>) -> String? {
        let name = path.extracting(min(1, path.count)..<path.count)
        guard isPlain(name) else { return nil }
        for i in name.indices where name[i] == 0x2f || name[i] == 0x25 { return nil }
        return text(name)
    }

    /// Returns whether a string is short enough to store and needs no escaping in JSON.
    private static func isPlain(_ text: Span<UInt8>) -> Bool {
        guard text.count > 0, text.count <= UploadRules.textLimit else { return false }
        for i in text.indices {
            switch text[i] {
            case 0x22, 0x26, 0x3c, 0x3e, 0x5c: return false
            case 0x20...0x7e: continue
            default: return false
            }
        }
        return true
    }

    private static func text(_ bytes: Span<UInt8>) -> String {
        unsafe bytes.withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) }
    }

    func content(_ body: consuming ByteBuffer) -> NeedleContent {
        NeedleContent(body: .bytes(body), name: name, mime: mime)
    }

    /// Writes the JSON body of the response; `tag` is the ETag with its quotation marks.
    func respond(tag: Span<UInt8>, into json: inout ByteBuffer) {
        json.writeStaticString("{\"name\":\"")
        json.writeString(name)
        json.writeStaticString("\",\"size\":")
        json.writeDecimal(UInt64(length))
        json.writeStaticString(",\"eTag\":")
        unsafe json.writeBytes(tag.bytes)
        json.writeStaticString(",\"mime\":\"")
        json.writeString(mime)
        json.writeStaticString("\"}")
    }
}

extension WriteHandler {
    /// Stores a ``PlainUpload`` in an unreplicated volume by the fast path.
    ///
    /// Returns `false`, without side effects, if the caller must use ``upload(_:_:_:)`` instead.
    /// Both paths store the same content and send the same response.
    func uploadDirectly(
        _ request: HTTPRequest, _ exchange: Exchange, _ fileID: FileID
    ) -> Bool {
        guard let upload = PlainUpload(request, fileID),
            upload.length <= configuration.fileSizeLimit, let volume = store.volume(fileID.volume),
            volume.readOnlyReason == nil, volume.replication.copies == 1, volume.hold == .none,
            !configuration.fixesOrientation
                || !UploadRules.isJPEG(name: upload.name, mime: upload.mime),
            directories[volume].budget.take(upload.length)
        else { return false }
        exchange.subject = UInt64(fileID.volume)
        let direct = DirectUpload(self, upload, request, exchange, volume)
        if let body = exchange.takeArrivedBody() {
            direct.store(body)
        } else {
            exchange.readBody(limit: UInt64(upload.length)) { direct.arrived($0) }
        }
        return true
    }
}

/// The state of a ``PlainUpload`` in progress.
///
/// It is a class because a closure that captures a single reference needs no allocation.
final class DirectUpload: Sendable {
    private let handler: WriteHandler
    private let upload: PlainUpload
    private let request: HTTPRequest
    private let exchange: Exchange
    private let volume: Volume

    init(
        _ handler: WriteHandler, _ upload: PlainUpload, _ request: HTTPRequest,
        _ exchange: Exchange, _ volume: Volume
    ) {
        self.handler = handler
        self.upload = upload
        self.request = request
        self.exchange = exchange
        self.volume = volume
    }

    /// Stores a body that was read asynchronously, or reports the read error.
    func arrived(_ result: Result<ByteBuffer, BodyError>) {
        guard case .success(let body) = result else {
            context?.take(result)
            return
        }
        store(body)
    }

    func store(_ body: ByteBuffer) {
        // Fall back to the general path if the volume may be about to get a second replica.
        guard let admission = handler.replicas.admitAlone(volume) else {
            context?.take(.success(body))
            return
        }
        let id = upload.fileID
        let start = handler.path.instruments.begin(handler.path.instruments.localWrites)
        let mustCommit = volume.gather(id.key, cookie: id.cookie, upload.content(body)) { result in
            self.handler.path.instruments.endLocalWrite(start, result)
            if case .success = result {
                self.handler.path.compatibility.changedAlone(id, in: self.volume)
            }
            admission.end()
            self.finish(result)
        }
        if mustCommit { exchange.loop.later(volume.commitGathered) }
    }

    private func finish(_ result: Result<WriteReceipt, NeedleError>) {
        guard exchange.loop.isCurrent else {
            return exchange.loop.execute { self.finish(result) }
        }
        switch result {
        case .success(let receipt):
            handler.counters.count(handler.counters.writes)
            let tag = EntityTag(receipt.checksum)
            var json = exchange.takeRecordBuffer(capacity: 256)
            tag.withSpan { upload.respond(tag: $0, into: &json) }
            let body = json.readerIndex..<json.writerIndex
            exchange.respond(201, record: consume json, body: body) { headers, _ in
                headers.add(lines: handler.directLines)
                tag.withSpan { headers.add("Etag", bytes: $0) }
                headers.add("Content-Md5", "")
            }
            handler.directories[volume].budget.release(upload.length)
        case .failure(let error): context?.fail(error)
        }
    }

    /// The equivalent context for the general upload path, which handles errors and replication.
    private var context: UploadContext? {
        guard let head = try? UploadHead(request, fileID: upload.fileID) else { return nil }
        return UploadContext(
            handler: handler, request: request, exchange: exchange, head: head, volume: volume,
            reserved: upload.length)
    }
}
