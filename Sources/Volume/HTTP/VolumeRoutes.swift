import Access
import Bytes
import HTTPServer
import Model
import Needles
import ReplicaControl
import Replication
import Sockets

/// Routes the requests on a volume server's main port.
struct VolumeRoutes: RequestHandler {
    let service: VolumeService
    let admin: any VolumeAdminHandler.Type

    func handle(_ request: HTTPRequest, _ exchange: Exchange) {
        // File ids start with a digit, and other routes such as `/status` with a letter. Checking
        // that byte routes a file request without allocating a `String` for its path.
        let target = request.withPath { path -> Target? in
            guard path.count > 1, path[1] >= 0x30, path[1] <= 0x39 else { return nil }
            return Target(path: path)
        }
        if let target {
            route(request, exchange, target)
        } else if request.method == .get, request.path == "/" {
            // Redirect browsers only. Other clients get 400, as from SeaweedFS.
            guard request.header("accept")?.contains("text/html") == true else {
                return service.respond(
                    exchange, to: request, 400,
                    error: "this is a volume server: request a file id, /status or /ui/index.html")
            }
            service.respondEmpty(exchange, to: request, 302) { $0.add("Location", "ui/index.html") }
        } else if !admin.init(service: service).handle(request, exchange) {
            route(request, exchange, request.withPath { Target(path: $0) })
        }
    }

    func reasonToGiveUp(after wait: Duration) -> String? { service.reasonToGiveUp(after: wait) }

    private func route(_ request: HTTPRequest, _ exchange: Exchange, _ target: Target) {
        switch request.method {
        case .get, .head:
            if service.limitsDeletedRead(request), !service.mayWrite(request, exchange) {
                return service.read(request.withoutDeletedFiles, exchange, target)
            }
            service.read(request, exchange, target)
        case .post, .put, .delete:
            // A change of one replica makes the replicas differ, and can reach a bucket's volumes.
            let isForReplica =
                request.isForOneReplica || request.hasHeader(MemberMessage.epochHeader)
            let purpose = isForReplica ? Purpose.administering : .writing
            guard case .delete = request.method else {
                return write(request, exchange, target, purpose)
            }
            delete(request, exchange, target, purpose)
        case .options:
            service.options(request, exchange, methods: "PUT, POST, GET, DELETE, OPTIONS")
        case .other(let method):
            service.respond(exchange, to: request, 400, error: "unsupported method \(method)")
        }
    }

    private func write(
        _ request: HTTPRequest, _ exchange: Exchange, _ target: Target, _ purpose: Purpose
    ) {
        let limits: UploadLimits?
        switch service.checkAccess(.write, request, exchange, for: purpose, isUpload: true) {
        case .granted(let granted): limits = granted
        case .tolerated: limits = nil
        case .refused: return
        }
        if limits != nil, let excess = LimitedUpload.excess(of: request) {
            return service.respond(
                exchange, to: request, 401, error: "the token does not allow \(excess)")
        }
        switch target {
        case .file(let id, _, _) where request.hasHeader(MemberMessage.epochHeader):
            service.writeHandler.receiveFromMember(request, exchange, id)
        case .file(let id, _, isCommaForm: true):
            if limits != nil || !service.writeHandler.uploadDirectly(request, exchange, id) {
                service.writeHandler.upload(request, exchange, id, limits: limits)
            }
        case .bad(let error): service.respond(exchange, to: request, 400, error: error.description)
        case .file:
            let id = String(request.path.dropLast(8))
            service.respond(
                exchange, to: request, 400,
                error:
                    "Parse needleId error: needle id \(id) format error: strconv.ParseUint: parsing "
                    + "\"\(id)\": invalid syntax")
        case .other: service.respond(exchange, to: request, 400, error: request.pathError)
        }
    }

    private func delete(
        _ request: HTTPRequest, _ exchange: Exchange, _ target: Target, _ purpose: Purpose
    ) {
        guard service.authorize(.write, request, exchange, for: purpose) else { return }
        switch target {
        case .file(let id, _, _) where request.hasHeader(MemberMessage.epochHeader):
            service.writeHandler.receiveFromMember(request, exchange, id)
        case .file(let id, _, _): service.writeHandler.delete(request, exchange, id)
        case .bad(let error): service.respond(exchange, to: request, 400, error: error.description)
        case .other: service.respond(exchange, to: request, 400, error: request.pathError)
        }
    }
}

/// Routes the requests on the public port, which is read-only.
struct PublicRoutes: RequestHandler {
    let routes: VolumeRoutes

    func reasonToGiveUp(after wait: Duration) -> String? { routes.reasonToGiveUp(after: wait) }

    func handle(_ request: HTTPRequest, _ exchange: Exchange) {
        let service = routes.service
        switch request.method {
        case .get, .head:
            let target = request.withPath { Target(path: $0) }
            if case .other = target, ["/healthz", "/readyz"].contains(request.path) {
                return routes.handle(request, exchange)
            }
            let request = service.limitsDeletedRead(request) ? request.withoutDeletedFiles : request
            service.read(request, exchange, target)
        case .options: service.options(request, exchange, methods: "GET, OPTIONS")
        default:
            service.respondEmpty(exchange, to: request, 405) {
                $0.add("Allow", "GET, HEAD, OPTIONS")
            }
        }
    }
}

extension HTTPRequest {
    /// The same read, for which a deleted file is absent, also on a server that it is passed to.
    ///
    /// The request is not refused, because SeaweedFS's filers send `readDeleted=true` routinely.
    fileprivate var withoutDeletedFiles: HTTPRequest {
        // The first value of a parameter counts.
        movingToQuery(form: ByteBuffer(staticString: "readDeleted=false"))
    }

    /// The error message for a path that is not a file id.
    fileprivate var pathError: String {
        let text = path.dropFirst()
        guard !text.isEmpty, text.utf8.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }) else {
            return FileIDError.volume(String(text.prefix(64))).description
        }
        return FileIDError.key(String(path.prefix(64))).description
    }
}

extension VolumeService {
    /// Handles GET and HEAD of a file.
    func read(_ request: HTTPRequest, _ exchange: Exchange, _ target: Target) {
        guard case .file(let id, let name, _) = target else {
            guard let clean = request.cleanedPath else {
                return respondEmpty(exchange, to: request, 400)
            }
            return respondEmpty(exchange, to: request, 307) { $0.add("Location", clean) }
        }
        guard authorize(.read, request, exchange, for: .readingBesideFiles) else { return }
        guard !reads.replicas.site.holdsRequests else {
            let resume = exchange.loop.returning { (_: Void) in
                self.read(request, exchange, target)
            }
            return reads.replicas.afterHold { resume(()) }
        }
        guard reads.replicas.servesReads else {
            return respond(exchange, to: request, 503, error: SiteState.fenceText)
        }
        counters.count(counters.reads)
        if name == nil, ReadPath.serveDirectly(request, exchange, fileID: id, context: reads) {
            return
        }
        let urlName = name.map { range in
            request.withPath { path in
                String(decoding: PercentEncoding.decode(path.extracting(range)), as: UTF8.self)
            }
        }
        ReadPath.serve(request, exchange, fileID: id, urlName: urlName, context: reads)
    }

    /// Handles a CORS preflight request.
    func options(_ request: HTTPRequest, _ exchange: Exchange, methods: String) {
        respondEmpty(exchange, to: request, 200) {
            $0.add("Access-Control-Allow-Methods", methods)
            $0.add("Access-Control-Allow-Headers", CrossOrigin.allowedHeaders(for: request))
        }
    }
}

extension HTTPRequest {
    /// The path with empty, `.` and `..` elements resolved, plus the query; `nil` if already clean.
    var cleanedPath: String? {
        let path = self.path
        var elements: [Substring] = []
        for element in path.split(separator: "/") where element != "." {
            if element == ".." { _ = elements.popLast() } else { elements.append(element) }
        }
        let isFolder = path.hasSuffix("/") && !elements.isEmpty
        let clean = "/" + elements.joined(separator: "/") + (isFolder ? "/" : "")
        guard clean != path, path.hasPrefix("/") else { return nil }
        return PublicURL.escaped(hasQuery ? "\(clean)?\(rawQuery)" : clean)
    }
}
