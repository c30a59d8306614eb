import Access
import HTTPClient
import HTTPServer
import Log
import Model
import Bytes
import Sockets
import ReplicaControl

/// Authorizes and routes a master's HTTP requests, on the event loop of their connection.
struct MasterHandler: RequestHandler {
    let core: MasterCore
    let clients: MasterClients
    private let admin: any MasterAdminHandler
    /// The precomputed request for an assign without parameters.
    let plainAssign = AssignRequest(layout: RequestedLayout())

    init(core: MasterCore, clients: MasterClients, admin: any MasterAdminHandler.Type) {
        self.admin = admin.init(core: core, client: clients.leader)
        self.core = core
        self.clients = clients
    }

    func handle(_ request: HTTPRequest, _ exchange: Exchange) {
        let route = request.withPath { Route($0) }
        if route == .assign, assignDirectly(request, exchange) { return }
        authorize(route, request, exchange)
    }

    /// Serves or forwards a request if the client may make it.
    @inline(never)
    private func authorize(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange) {
        let admission = RequestAdmission(route, request, exchange, core)
        if let refusal = admission.refusal(of: route.permission) {
            if route == .filePage || route == .bucketPage {
                return admin.refuseFilePage(request, exchange, from: admission.caller)
            }
            if route == .bucket { core.noteRefusal(of: admission.caller) }
            return refusal.send(request, exchange)
        }
        if core.configuration.disableHTTP, !route.isAlwaysOn {
            return Reply.notFound.send(request, exchange)
        }
        guard route == .assign, MasterHandler.isSmallForm(request) else {
            return respond(route, request, exchange)
        }
        // Move the form's fields into the query string. The body can be read only once, and the
        // request may still have to be forwarded if the leader changes.
        readForm(request, exchange) { respond(route, request.movingToQuery(form: $0), exchange) }
    }

    /// The maximum size in bytes of a form that is moved into the query string.
    private static let smallForm: UInt64 = 2 << 10

    private static func isSmallForm(_ request: HTTPRequest) -> Bool {
        guard let length = request.contentLength, length <= smallForm else { return false }
        if case .urlencoded = Parameters.Form(request) { return true }
        return false
    }

    private func respond(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange) {
        if route.audience == .leader, !core.isLeading {
            // A form stays unread, so only the leader can log its fields.
            logChange(route, Parameters(query: request.query), request, exchange)
            return forward(route, request, exchange)
        }
        serve(route, request, exchange)
    }

    /// Serves a request locally.
    func serve(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange) {
        switch route {
        case .assign: assign(request, exchange)
        case .lookup: lookup(request, exchange)
        case .submit: submit(request, exchange)
        case .file: redirect(request, exchange)
        case .unclean: clean(request, exchange)
        case .unknown: Reply.notFound.send(request, exchange)
        case .volumeLookup:
            withParameters(request, exchange) {
                LocationLookup(core).reply($0).send(request, exchange)
            }
        case .delete:
            withParameters(request, exchange) { parameters in
                Task { await deleteFiles(parameters).sendLater(request, exchange) }
            }
        case .bucket:
            guard request.method == .post else {
                return Reply.methodNotAllowed("POST").send(request, exchange)
            }
            withParameters(request, exchange) { parameters in
                Task {
                    await BucketRequests(core: core).reply(parameters).sendLater(request, exchange)
                }
            }
        case .page, .ownPage, .volumePage, .filePage, .bucketPage, .clusterReport:
            let isAdmitted = RequestAdmission(route, request, exchange, core).isClientAdmitted
            admin.show(route, request, exchange, isAdmitted: isAdmitted)
        case .health, .favicon, .clusterStatus, .clusterHealth, .ready, .directories,
            .statsCounter, .statsMemory, .statsTLS:
            admin.serveLocal(route, request, exchange)
        case .status, .volumeStatus, .volumeGrow, .volumeVacuum, .collectionDelete, .collectionInfo,
            .replicas, .move, .moveStop, .moves, .drain, .drainStop, .drains, .balance, .job,
            .jobStop, .jobs,
            .forgetServer, .volumeAccept, .ids, .placement, .plan, .rule, .rules, .backup,
            .forgetBackup, .replication:
            withParameters(request, exchange) { parameters in
                logChange(route, parameters, request, exchange)
                admin.administer(route, parameters, request, exchange)
            }
        }
    }

    private func logChange(
        _ route: Route, _ parameters: @autoclosure () -> Parameters, _ request: HTTPRequest,
        _ exchange: Exchange
    ) {
        let isReading = request.method == .get || request.method == .head
        guard route.isAdminChange(isReading: isReading, isDryRun: parameters()["dryRun"] == "true")
        else { return }
        core.logger.adminRequest(
            request.path, parameters().items, from: exchange.remoteAddress,
            isForwarded: request.hasHeader("x-weed-forwarded"))
    }

    // MARK: Parameters

    /// Calls `body` with the query and form parameters; synchronously unless a form must be read.
    func withParameters(
        _ request: HTTPRequest, _ exchange: Exchange, _ body: @escaping (Parameters) -> Void
    ) {
        func check(_ parameters: Parameters) {
            guard let refusal = parameters.encodingError else { return body(parameters) }
            refusal.send(request, exchange)
        }
        let parameters = Parameters(query: request.query)
        guard let form = Parameters.Form(request) else { return check(parameters) }
        readForm(request, exchange) { bytes in
            var parameters = parameters
            parameters.prepend(form.items(bytes))
            check(parameters)
        }
    }

    /// Reads a form body, and responds with 400 if that fails.
    private func readForm(
        _ request: HTTPRequest, _ exchange: Exchange, _ body: @escaping (ByteBuffer) -> Void
    ) {
        exchange.readBody(limit: Parameters.formLimit) { result in
            switch result {
            case .success(let bytes): body(bytes)
            case .failure(let error):
                guard error.canRespond else { return }
                Reply.error(400, "the form could not be read: \(error)").send(request, exchange)
            }
        }
    }

    static func isBare(_ request: HTTPRequest) -> Bool {
        !request.hasQuery && !request.hasBody
    }

    // MARK: Assign

    /// The fast path: serves an assign that has no parameters, and needs no token and no wait.
    private func assignDirectly(_ request: HTTPRequest, _ exchange: Exchange) -> Bool {
        guard MasterHandler.isBare(request), !core.configuration.disableHTTP, core.isLeading,
            case let access = core.configuration.access,
            access.admitsWithoutToken(Caller(request, exchange, .writing, access.hostNames)),
            let assigned = core.assignNow(plainAssign)
        else { return false }
        sendPlain(assigned, exchange)
        return true
    }

    private func assign(_ request: HTTPRequest, _ exchange: Exchange) {
        if MasterHandler.isBare(request) {
            return assign(plainAssign, pretty: false, request, exchange)
        }
        withParameters(request, exchange) { parameters in
            let assignRequest: AssignRequest
            let limits: UploadLimits?
            do throws(ParameterError) {
                assignRequest = try parameters.assignRequest()
                limits = try UploadLimits(
                    parameters, count: assignRequest.count, keys: core.policy.writeTokens)
            } catch {
                return Reply.error(406, error.description, pretty: parameters.isPretty)
                    .send(request, exchange)
            }
            assign(assignRequest, limits: limits, pretty: parameters.isPretty, request, exchange)
        }
    }

    private func assign(
        _ assignRequest: AssignRequest, limits: UploadLimits? = nil, pretty: Bool,
        _ request: HTTPRequest, _ exchange: Exchange
    ) {
        if let assigned = core.assignNow(assignRequest) {
            return send(assigned, limits, pretty: pretty, request, exchange)
        }
        Task {
            do throws(AssignRefusal) {
                let assigned = try await core.assign(assignRequest)
                exchange.loop.execute { send(assigned, limits, pretty: pretty, request, exchange) }
            } catch {
                if case .notLeader = error, !request.hasBody {
                    return exchange.loop.execute { forward(.assign, request, exchange) }
                }
                Reply.refusal(error, pretty: pretty).sendLater(request, exchange)
            }
        }
    }

    private func send(
        _ assigned: Assigned, _ limits: UploadLimits?, pretty: Bool, _ request: HTTPRequest,
        _ exchange: Exchange
    ) {
        let keys = core.policy.writeTokens
        let token =
            if let limits { keys.sign(uploadOf: assigned.fid.description, limits) } else {
                keys.sign(assigned.fid.description, count: assigned.count)
            }
        guard !pretty, request.method != .head, token == nil else {
            var reply = Reply.json(pretty: pretty) {
                $0.object {
                    $0.field("fid", assigned.fid.description)
                    $0.field("url", assigned.target.url)
                    $0.field("publicUrl", assigned.target.publicURL)
                    $0.field("count", assigned.count)
                    if limits != nil { $0.field("uploadOnly", true) }
                }
            }
            reply.token = token
            return reply.send(request, exchange)
        }
        sendPlain(assigned, exchange)
    }

    private func sendPlain(_ assigned: Assigned, _ exchange: Exchange) {
        var buffer = exchange.takeRecordBuffer(capacity: 96 + assigned.target.fragment.count)
        buffer.write(assigned)
        sendJSON(buffer, exchange)
    }

    /// Sends JSON from a buffer that was obtained with `takeRecordBuffer`.
    func sendJSON(_ buffer: consuming ByteBuffer, _ exchange: Exchange) {
        let range = buffer.readerIndex..<buffer.writerIndex
        exchange.respond(200, record: buffer, body: range) { headers, _ in
            headers.add(lines: MasterHandler.jsonLines)
        }
    }

    private static let jsonLines = Array(
        "Content-Type: \(Reply.json)\r\nX-Content-Type-Options: nosniff\r\n\(Reply.uncached)".utf8)

    // MARK: Paths

    /// Redirects to the same path without its empty segments.
    private func clean(_ request: HTTPRequest, _ exchange: Exchange) {
        var path = ""
        for segment in request.path.split(separator: "/") { path += "/\(segment)" }
        if path.isEmpty { path = "/" }
        if request.hasQuery { path += "?\(request.rawQuery)" }
        Reply(status: 301, location: PublicURL.escaped(path)).send(request, exchange)
    }
}

extension Reply {
    /// Returns the response to a failed assign.
    static func refusal(_ refusal: AssignRefusal, pretty: Bool) -> Reply {
        var reply = Reply.error(503, refusal.description, pretty: pretty)
        switch refusal {
        case .noFreeSlots, .reserved: reply.status = 406
        case .growing, .unavailable, .overloaded, .log(.overloaded), .notLeader:
            reply.retryAfter = 1
        case .impossible:
            // The status invites a retry, because the missing servers may be starting.
            reply = Refusal(503, refusal.description, cause: .refused).reply(pretty: pretty)
        case .notPrimary:
            reply = Refusal(406, refusal.description, cause: .standby).reply(pretty: pretty)
        case .overQuota:
            reply = Refusal(406, refusal.description, cause: .quota).reply(pretty: pretty)
        case .warmingUp(let seconds): reply.retryAfter = seconds
        case .log: reply.status = 500
        }
        return reply
    }
}
