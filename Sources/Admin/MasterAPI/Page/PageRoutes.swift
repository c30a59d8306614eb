import Access
import BucketMessages
import BucketPages
import Bytes
import HTTPClient
import HTTPServer
import Master
import Model
import Pages

/// Serves the HTML pages and the health report, and hides in them what only admitted callers may see.
struct PageRoutes {
    let core: MasterCore
    /// The source of the versions in reports and pages.
    let survey: PeerSurvey
    let client: HTTPClient
    /// The lookups of file ids that the status page has in flight.
    let fileChecks = FileChecks()
    let objectCounts = ObjectCounts()

    func report(_ request: HTTPRequest, _ exchange: Exchange, isAdmitted: Bool) {
        guard request.method == .get || request.method == .head else {
            return Reply.methodNotAllowed("GET, HEAD").send(request, exchange)
        }
        Task(executorPreference: ListingExecutor.shared) {
            await MarkerSurvey(core).update()
            let peers = await survey.versions(core)
            var reply = ReportRoute(core: core).reply(
                peers, Disclosure(isAdmitted: isAdmitted, core),
                isForwarded: request.hasHeader("x-weed-forwarded"),
                pretty: !(request.query["pretty"] ?? "").isEmpty)
            if !isAdmitted {
                reply.body = ByteBuffer(bytes: PublicText.json(reply.body.readableBytesView))
            }
            reply.sendLater(request, exchange)
        }
    }

    func page(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange, isAdmitted: Bool) {
        let isReading = request.method == .get || request.method == .head
        guard isReading || route == .page || route == .ownPage else {
            return Reply.methodNotAllowed("GET, HEAD").send(request, exchange)
        }
        let isLookup = route == .filePage || route == .bucketPage
        Task(executorPreference: ListingExecutor.shared) {
            let reply: Reply
            do throws(PageFailure) {
                // The lookup masks its own texts, because its link needs the cookie, and the name of an
                // object may look like a file id.
                let page = try await html(route, request, Disclosure(isAdmitted: isAdmitted, core))
                reply = .page(200, page, isWhole: isAdmitted || isLookup)
            } catch {
                reply = .page(
                    error.status, error.html(core), isWhole: isAdmitted && !isLookup)
            }
            reply.sendLater(request, exchange)
        }
    }

    /// Responds with 401 and a page, because a browser shows nothing useful for an empty body.
    func refuseFilePage(_ request: HTTPRequest, _ exchange: Exchange, from caller: Caller) {
        let refusal = core.policy.refusal(of: caller, on: "master")
        let failure = PageFailure(401, "This address may not look up files", refusal)
        var reply = Reply.page(failure.status, failure.html(core), isWhole: false)
        reply.refusal = refusal
        reply.send(request, exchange)
    }

    private func names(_ request: HTTPRequest) async throws(PageFailure) -> HTML {
        guard let bucket = BucketName(request.query["bucket"] ?? "") else {
            throw PageFailure(400, "This is not the name of a bucket", BucketName.rule)
        }
        let names = NamesPage(
            bucket, prefix: request.query["prefix"] ?? "", after: request.query["after"] ?? "")
        var page = StatusPage.frame(core, about: "Bucket \(bucket)", verdict: "Bucket \(bucket)")
        page.summary = StatusPage.navigation(core)
        do {
            try await names.fill(&page, core, client)
        } catch {
            let status = error.kind == .noBucket ? 404 : error.kind == .tooLarge ? 400 : 503
            throw PageFailure(status, "Bucket \(bucket) cannot be listed", error.description)
        }
        return page.html
    }

    private func html(_ route: Route, _ request: HTTPRequest, _ disclosure: Disclosure)
        async throws(PageFailure) -> HTML
    {
        let address = TableQuery(prefixes: StatusPage.tables) { request.query[$0] }
        switch route {
        case .volumePage where disclosure == .withoutBuckets:
            throw PageFailure(
                401, "This caller may not see volumes", Disclosure.hint.filter { $0 != "`" })
        case .volumePage: return try VolumePage.html(core, id: request.query["id"] ?? "", address)
        case .filePage:
            return try await FilePage.html(
                core, id: request.query["fid"] ?? "", fileChecks, client, address)
        case .bucketPage: return try await names(request)
        default:
            await MarkerSurvey(core).update()
            await objectCounts.update(core, client)
            let peers = await survey.versions(core)
            return StatusPage.html(core, address, peers, objectCounts, disclosure)
        }
    }
}

extension Reply {
    fileprivate static func page(_ status: Int, _ page: HTML, isWhole: Bool) -> Reply {
        let text = isWhole ? page.markup : PublicText.text(page.markup)
        return Reply(status: status, contentType: Reply.html, body: ByteBuffer(string: text))
    }
}
