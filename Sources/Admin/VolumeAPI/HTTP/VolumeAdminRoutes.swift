import Access
import Bytes
package import HTTPServer
import Needles
import Pages
import PeerCalls
import ReplicaControl
import Sockets
import Synchronization
package import Volume

/// The HTTP endpoints of a volume server other than file ids.
enum FixedRoute: String, CaseIterable {
    case status = "/status"
    case health = "/healthz"
    case ready = "/readyz"
    case overview = "/ui/index.html"
    case favicon = "/favicon.ico"
    case disks = "/stats/disk"
    case memory = "/stats/memory"
    case counters = "/stats/counter"
    case tls = "/stats/tls"
    case batchDelete = "/delete"
    case live = "/live"
    case deleted = "/deleted"
    case undelete = "/undelete"
    case confirmClock = "/clock/confirm"
    case bucket = "/bucket"

    /// The permission that a caller needs.
    var permission: Permission {
        switch self {
        case .status, .health, .ready, .overview, .favicon, .disks, .memory, .counters, .tls:
            .anyone
        // A write token is valid for one file only, so a server that requires write tokens refuses
        // batch deletes.
        case .batchDelete: .write
        case .undelete: .write
        case .live, .deleted, .confirmClock, .bucket: .admin
        }
    }

    /// Any page can read this server's responses, so the lists of file ids count as administration too.
    var purpose: Purpose { permission == .anyone ? .readingBesideFiles : .administering }
}

/// Serves each ``FixedRoute``.
package struct VolumeAdminRoutes: VolumeAdminHandler {
    let service: VolumeService

    package init(service: VolumeService) { self.service = service }

    package func handle(_ request: HTTPRequest, _ exchange: Exchange) -> Bool {
        guard let route = FixedRoute(rawValue: request.path) else {
            guard request.path.hasPrefix("/seaweedfsstatic/") else { return false }
            service.respondEmpty(exchange, to: request, 404)
            return true
        }
        let fileID = route == .undelete ? request.query["fid"] : nil
        guard
            service.authorize(
                route.permission, request, exchange, for: route.purpose, fileID: fileID)
        else {
            return true
        }
        switch route {
        case .status: status(request, exchange)
        case .health: service.respondEmpty(exchange, to: request, service.isHealthy ? 200 : 503)
        case .ready:
            let awaitsMaster = request.query["joined"] == "true" && service.masterAddresses.isEmpty
            let isWaiting =
                awaitsMaster
                || (request.query["complete"] == "true" && !service.store.missingVolumes.isEmpty)
            service.respondEmpty(exchange, to: request, service.isHealthy && !isWaiting ? 200 : 503)
        case .overview: overview(request, exchange)
        case .favicon:
            service.respond(
                exchange, to: request, 200, type: "image/svg+xml",
                body: ByteBuffer(string: Page.icon))
        case .disks: statistics(request, exchange, "DiskStatuses") { self.disks(&$0) }
        case .memory: statistics(request, exchange, "Memory") { self.memory(&$0) }
        case .counters: statistics(request, exchange, "Counters") { self.counts(&$0) }
        case .tls: statistics(request, exchange, "TLS") { TLSStatus().write(to: &$0) }
        case .batchDelete: service.writeHandler.batchDelete(request, exchange)
        case .live: LiveFilesRoute(service: service).list(request, exchange)
        case .deleted: UndeleteRoutes(service: service).listDeleted(request, exchange)
        case .undelete: UndeleteRoutes(service: service).undelete(request, exchange)
        case .bucket: BucketRoute(service: service).serve(request, exchange)
        case .confirmClock: ClockRoute(service: service).confirm(request, exchange)
        }
        return true
    }

    private func statistics(
        _ request: HTTPRequest, _ exchange: Exchange, _ name: String,
        _ body: (inout JSONWriter) -> Void
    ) {
        var json = JSONWriter(pretty: request.wantsPretty)
        json.object {
            $0.field("Version", service.configuration.version)
            $0.key(name)
            body(&$0)
        }
        service.respond(exchange, to: request, 200, json: json)
    }

    private func disks(_ json: inout JSONWriter) {
        json.array { json in
            for directory in service.store.directoryStatuses {
                json.object {
                    $0.field("Dir", directory.path)
                    $0.field("All", directory.all)
                    $0.field("Used", directory.used)
                    $0.field("Free", directory.free)
                }
            }
        }
    }

    private func memory(_ json: inout JSONWriter) {
        json.object {
            $0.field("UploadBytes", service.directories.all.reduce(0) { $0 + $1.budget.used })
            $0.field("UploadLimit", service.directories.all.reduce(0) { $0 + $1.budget.capacity })
        }
    }

    private func counts(_ json: inout JSONWriter) {
        json.object {
            $0.field("Reads", service.counters.reads.load(ordering: .relaxed))
            $0.field("Writes", service.counters.writes.load(ordering: .relaxed))
            $0.field("Deletes", service.counters.deletes.load(ordering: .relaxed))
            $0.field("Failures", service.counters.failures.load(ordering: .relaxed))
            $0.field("OwedCopies", service.compatibility.hintLog.hintCount)
        }
    }

    private func overview(_ request: HTTPRequest, _ exchange: Exchange) {
        guard !service.policy.writeTokens.isRequired || service.policy.showsPage else {
            let text =
                "This page is off because writes need tokens. To show it, set "
                + "access.ui = true in security.toml.\n"
            return service.respond(
                exchange, to: request, 404, type: "text/plain; charset=utf-8",
                body: ByteBuffer(string: text))
        }
        let access = service.configuration.access
        let isAdmitted = access.admitsReader(request, exchange)
        // The page's own refresh keeps the log, in which cookies and buckets are then hidden.
        let showsLog = access.policy.admits(Caller(request, exchange, .reading, access.hostNames))
        let address = TableQuery(prefixes: VolumeServerPage.tables) { request.query[$0] }
        // Render off the event loop, because a server may have very many volumes.
        Task {
            let markup = VolumeServerPage.html(
                service, address, isAdmitted: isAdmitted, showsLog: showsLog
            ).markup
            let html = isAdmitted ? markup : PublicText.text(markup)
            exchange.loop.execute {
                service.respond(
                    exchange, to: request, 200, type: "text/html; charset=utf-8",
                    body: ByteBuffer(string: html))
            }
        }
    }
}
