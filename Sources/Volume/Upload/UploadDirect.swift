import Bytes
import HTTPServer
import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Sockets

extension WriteHandler {
    /// Starts a ``DirectUpload`` if the request and its volume qualify.
    ///
    /// Returns `false`, without side effects, if the caller must use ``upload(_:_:_:)`` instead.
    func uploadDirectly(
        _ request: HTTPRequest, _ exchange: Exchange, _ fileID: FileID
    ) -> Bool {
        guard let length = request.contentLength, length > 0,
            length <= min(UInt64(UploadContext.loopWorkLimit), configuration.fileSizeLimit),
            fileID.key > 0 || fileID.cookie > 0, let form = DirectUpload.Form(request),
            let volume = store.volume(fileID.volume), volume.readOnlyReason == nil,
            volume.hold == .none, case .files = volume.kind,
            volume.replication.copies == 1 || replicas.phase(of: volume) != .compatibility,
            case let budget = directories[volume].budget,
            budget.take(Int(length), leaving: budget.headroom)
        else { return false }
        let upload = DirectUpload(
            self, request, exchange, fileID, volume, budget, reserved: Int(length))
        if let body = exchange.takeArrivedBody() {
            upload.take(body, form)
        } else {
            exchange.readBody(
                limit: length, onPiece: nil, whenSlow: { upload.general.continueAsStream() },
                completion: { upload.take($0, form) })
        }
        return true
    }
}

/// The fast path for a small upload that is stored as sent, with only a name and a content type.
///
/// It stores the same content and sends the same response as ``UploadContext``, to which it hands
/// over whatever turns out to need more: compression, an MD5 check, rotation or an error response.
/// Its methods are called on the request's event loop.
final class DirectUpload: Sendable {
    /// The format of the request body.
    enum Form {
        /// The body is the file, which is named after the request path.
        case raw(name: String, mime: String)
        case multipart(boundary: String)

        /// Flags the bytes of a path that make the file's name differ from that path.
        private static let special = ByteFlags { "%/\\".utf8.contains($0) ? 1 : 0 }

        /// Returns `nil` if the request has a query or a header that affects the stored file.
        init?(_ request: HTTPRequest) {
            guard !request.hasQuery, !request.hasHeader("content-md5"),
                !request.hasHeader("content-encoding"), !request.hasHeader("content-disposition"),
                !request.hasHeader("content-range"), !request.hasHeader(prefix: "if-"),
                !request.hasHeader(prefix: "seaweed-"),
                let form = request.withHeader("content-type", { Form.of($0, request) })
            else { return nil }
            self = form
        }

        private static func of(_ type: Span<UInt8>?, _ request: HTTPRequest) -> Form? {
            guard let type, !type.isEmpty else { return nil }
            if MultipartParser.isForm(type) {
                return MultipartParser.boundary(in: type).map(multipart)
            }
            guard !UploadRules.isCompressible(mime: type) else { return nil }
            let mime = text(type, type.indices)
            return request.withPath { path in
                guard special.union(of: path.extracting(1..<path.count)) == 0 else { return nil }
                return .raw(name: text(path, 1..<path.count), mime: mime)
            }
        }
    }

    private let handler: WriteHandler
    private let request: HTTPRequest
    private let exchange: Exchange
    private let fileID: FileID
    private let volume: Volume
    private let budget: MemoryBudget
    /// The bytes reserved from `budget` until the response is sent.
    private let reserved: Int

    init(
        _ handler: WriteHandler, _ request: HTTPRequest, _ exchange: Exchange, _ fileID: FileID,
        _ volume: Volume, _ budget: MemoryBudget, reserved: Int
    ) {
        self.handler = handler
        self.request = request
        self.exchange = exchange
        self.fileID = fileID
        self.volume = volume
        self.budget = budget
        self.reserved = reserved
    }

    /// Stores a body that was read asynchronously, or reports the read error.
    func take(_ result: Result<ByteBuffer, BodyError>, _ form: Form) {
        switch result {
        case .success(let body): take(body, form)
        case .failure(let error): general.bodyFailed(error)
        }
    }

    /// Stores the file in a complete body.
    func take(_ body: ByteBuffer, _ form: Form) {
        switch form {
        case .raw(let name, let mime) where isStoredAsSent(name: name, mime: mime):
            store(body, name: name, mime: mime)
        case .raw: general.take(.success(body))
        case .multipart(let boundary):
            do {
                take(try WholePart.find(in: body, boundary: boundary))
            } catch {
                general.refuse(.multipart(error))
            }
        }
    }

    /// Stores the file of a multipart form, or hands it to the general path.
    private func take(_ part: WholePart) {
        let name = UploadRules.baseName(part.headers.filename)
        let mime = UploadRules.mime(sent: part.headers.contentType, name: name, isRaw: false)
        if part.headers.coding == ContentCoding(), part.headers.contentMD5.isEmpty,
            part.headers.doubt == nil, part.ignored.isEmpty,
            !ToolGuard.refusesNewFile(part.headers, in: volume),
            isStoredAsSent(name: name, mime: mime),
            !PreparedUpload.isCompressible(part.data, mime: mime)
        {
            store(part.data, name: name, mime: mime)
        } else {
            general.store(
                UploadedFile(headers: part.headers, body: .bytes(part.data), ignored: part.ignored))
        }
    }

    /// Returns whether the name and the type need no truncation, and the file needs no rotation.
    private func isStoredAsSent(name: String, mime: String) -> Bool {
        max(name.utf8.count, mime.utf8.count) <= UploadRules.textLimit
            && !(handler.configuration.fixesOrientation
                && UploadRules.isJPEG(name: name, mime: mime))
    }

    /// Writes the file and responds.
    ///
    /// A volume without other replicas is written directly, and any other through the
    /// ``WritePath``.
    private func store(_ data: ByteBuffer, name: String, mime: String) {
        let size = UInt64(data.readableBytes)
        guard let admission = handler.replicas.admitAlone(volume) else {
            var mutation = Mutation(
                .put(NeedleContent(body: .bytes(data), name: name, mime: mime)), fileID,
                of: ChangeClient(exchange))
            mutation.sentName = name
            mutation.sentMime = mime
            return handler.path.submit(mutation, to: volume, on: exchange.loop) { [self] outcome in
                switch outcome {
                case .success(let receipt):
                    send(.init(name: name, mime: mime, size: size, checksum: receipt.checksum))
                case .failure(let error): general.fail(error)
                }
            }
        }
        let start = handler.path.instruments.begin(handler.path.instruments.localWrites)
        var content = NeedleContent(body: .bytes(data), name: name, mime: mime)
        content.reportsManifest = true
        let mustCommit = volume.gather(fileID.key, cookie: fileID.cookie, content) {
            [self] result in
            if start != nil { handler.path.instruments.endLocalWrite(start, result) }
            if case .success = result {
                handler.path.compatibility.changedAlone(fileID, in: volume)
            }
            admission.end()
            switch result {
            case .success(let receipt):
                let response = UploadResponse(
                    name: name, mime: mime, size: size, checksum: receipt.checksum)
                if let replaced = receipt.replaced {
                    return handler.path.deleteChunks(of: replaced) {
                        self.exchange.loop.execute { self.send(response) }
                    }
                }
                if exchange.loop.isCurrent { return send(response) }
                exchange.loop.execute { self.send(response) }
            case .failure(let error): exchange.hop { self.general.fail(error) }
            }
        }
        if mustCommit { exchange.loop.later(volume.commitGathered) }
    }

    private func send(_ response: UploadResponse) {
        response.send(to: request, exchange, from: handler)
        budget.release(reserved)
    }

    /// The equivalent context of the general path, which takes over the reserved memory.
    fileprivate var general: UploadContext {
        guard let head = try? UploadHead(request, fileID: fileID) else {
            preconditionFailure(
                "the fast path has accepted an upload that the general path refuses")
        }
        return UploadContext(
            handler: handler, request: request, exchange: exchange, head: head, volume: volume,
            reserved: reserved)
    }
}
