package import Access
import Bytes
import Glibc
package import HTTPClient
package import HTTPServer
import Log
package import Master
import Model
import Pages
import PeerCalls
import ReplicaControl
import Sockets
import Synchronization

/// Serves the HTTP routes for health checks, status and the administration of volumes.
package final class MasterAdminRoutes: MasterAdminHandler {
    private let core: MasterCore
    private let pages: PageRoutes

    package init(core: MasterCore, client: HTTPClient) {
        self.core = core
        pages = PageRoutes(core: core, survey: PeerSurvey(client: client), client: client)
    }

    package func show(
        _ route: Route, _ request: HTTPRequest, _ exchange: Exchange, isAdmitted: Bool
    ) {
        if route == .clusterReport {
            return pages.report(request, exchange, isAdmitted: isAdmitted)
        }
        pages.page(route, request, exchange, isAdmitted: isAdmitted)
    }

    package func refuseFilePage(_ request: HTTPRequest, _ exchange: Exchange, from caller: Caller) {
        pages.refuseFilePage(request, exchange, from: caller)
    }

    /// Builds a response off the event loop and sends it; for routes that scan all volumes.
    private func sendListing(
        _ request: HTTPRequest, _ exchange: Exchange, _ reply: @escaping @Sendable () -> Reply
    ) {
        Task(executorPreference: ListingExecutor.shared) { reply().sendLater(request, exchange) }
    }

    // MARK: Health and status of this master

    package func serveLocal(_ route: Route, _ request: HTTPRequest, _ exchange: Exchange) {
        guard route == .directories else {
            return simpleReply(route, request).send(request, exchange)
        }
        sendListing(request, exchange) { self.simpleReply(route, request) }
    }

    private func simpleReply(_ route: Route, _ request: HTTPRequest) -> Reply {
        let isReading = request.method == .get || request.method == .head
        switch route {
        case .health: return .empty(200)
        case .ready, .clusterHealth:
            guard isReading else { return .methodNotAllowed("GET, HEAD") }
            let isWell =
                route == .ready ? core.currentMasters.whyNotReady == nil : core.leader != nil
            return .empty(isWell ? 200 : 503)
        case .clusterStatus:
            let pretty = !(request.query["pretty"] ?? "").isEmpty
            return isReading
                ? ClusterStatus(core: core).reply(pretty: pretty) : .methodNotAllowed("GET, HEAD")
        case .directories:
            guard isReading else { return .methodNotAllowed("GET, HEAD") }
            let records = core.newestCatalog.directoryRecords(of: request.query["node"] ?? "")
            // A master that has just started has not applied its log yet.
            if records.isEmpty, core.leader == nil, request.query["settled"] != nil {
                return .empty(503)
            }
            return Reply(
                status: 200, contentType: Reply.plain,
                body: ByteBuffer(bytes: DirectoryRecord.text(records)))
        case .favicon:
            return Reply(
                status: 200, contentType: "image/svg+xml", body: ByteBuffer(string: Page.icon))
        case .statsCounter: return counters(pretty: !(request.query["pretty"] ?? "").isEmpty)
        case .statsMemory: return memory(pretty: !(request.query["pretty"] ?? "").isEmpty)
        case .statsTLS: return tlsStatus(pretty: !(request.query["pretty"] ?? "").isEmpty)
        default: return .notFound
        }
    }

    private func counters(pretty: Bool) -> Reply {
        let (assigned, lookedUp) = core.requestCounts
        return .json(pretty: pretty) {
            $0.object {
                $0.object("Counters") {
                    $0.field("Assigned", assigned)
                    $0.field("LookedUp", lookedUp)
                }
                $0.field("Version", core.configuration.version)
            }
        }
    }

    private func tlsStatus(pretty: Bool) -> Reply {
        .json(pretty: pretty) {
            $0.object {
                $0.key("TLS")
                TLSStatus().write(to: &$0)
                $0.field("Version", core.configuration.version)
            }
        }
    }

    private func memory(pretty: Bool) -> Reply {
        var usage = rusage()
        unsafe getrusage(RUSAGE_SELF.rawValue, &usage)
        return .json(pretty: pretty) {
            $0.object {
                $0.object("Memory") { $0.field("Self", UInt64(max(0, usage.ru_maxrss)) << 10) }
                $0.field("Version", core.configuration.version)
            }
        }
    }

    // MARK: Administration on the leader

    package func administer(
        _ route: Route, _ parameters: Parameters, _ request: HTTPRequest, _ exchange: Exchange
    ) {
        switch route {
        case .status: sendDirectoryStatus(parameters, request, exchange)
        case .volumeStatus: sendVolumeStatus(parameters, request, exchange)
        case .replicas: sendReplicas(parameters, request, exchange)
        case .volumeVacuum:
            Task {
                guard let refusal = await vacuumVolumes(parameters) else {
                    return sendDirectoryStatus(parameters, request, exchange, kind: .result)
                }
                refusal.sendLater(request, exchange)
            }
        case .collectionInfo:
            sendListing(request, exchange) { self.collectionInfo(parameters, request) }
        case .volumeGrow: Task { await growVolumes(parameters).sendLater(request, exchange) }
        case .collectionDelete:
            Task { await deleteCollection(parameters).sendLater(request, exchange) }
        default:
            Task(executorPreference: ListingExecutor.shared) { [core] in
                let reply = await JobRoutes(core: core).operate(route, parameters, request.method)
                reply.sendLater(request, exchange)
            }
        }
    }

    private func sendDirectoryStatus(
        _ parameters: Parameters, _ request: HTTPRequest, _ exchange: Exchange,
        kind: Listing.Kind = .http
    ) {
        let pretty = parameters.isPretty
        ListingResponse.start(request, exchange, on: core, pretty: pretty, kind: kind) {
            [core] stream in
            let topology = try stream.listing.snapshot().topology
            try await stream.object {
                try await TopologyJSON(topology: topology, stream: stream).write()
                stream.json.field("TopologyId", core.topologyID)
                stream.json.field("Version", core.configuration.version)
            }
        }
    }

    private func sendVolumeStatus(
        _ parameters: Parameters, _ request: HTTPRequest, _ exchange: Exchange
    ) {
        ListingResponse.start(request, exchange, on: core, pretty: parameters.isPretty) {
            [core] stream in
            try await stream.object {
                stream.json.field("Version", core.configuration.version)
                try await VolumeStatus(stream).write()
            }
        }
    }

    private func sendReplicas(
        _ parameters: Parameters, _ request: HTTPRequest, _ exchange: Exchange
    ) {
        guard request.method == .get || request.method == .head else {
            return Reply.methodNotAllowed("GET, HEAD").send(request, exchange)
        }
        let limit = parameters["volumeId"].isEmpty ? Int(parameters["limit"]) ?? Int.max : 1
        ListingResponse.start(
            request, exchange, on: core, pretty: parameters.isPretty,
            kind: limit <= core.configuration.listingLimits.smallPage ? .narrow : .http
        ) { try await $0.listing.snapshot().writeReplicas(parameters, to: $0) }
    }

    private func collectionInfo(_ parameters: Parameters, _ request: HTTPRequest) -> Reply {
        let name = parameters["collection"]
        let pretty = parameters.isPretty
        if name.isEmpty { return .error(400, "collection is required", pretty: pretty) }
        let version = core.configuration.version
        guard let topology = try? core.leaderTopology() else {
            return .lostLeadership(request, pretty: pretty)
        }
        let layouts = topology.shownLayouts.filter { $0.key.collection.isExactly(name) }
        guard !layouts.isEmpty else {
            return .error(400, "collection \(name) does not exist", pretty: pretty)
        }
        return .json(pretty: pretty) { json in
            guard parameters["detail"] == "true" else {
                return topology.writeCollection(
                    name, layouts, counted: true, version: version, to: &json)
            }
            json.array {
                for layout in layouts {
                    topology.writeCollection(
                        name, [layout], counted: false, version: version, to: &$0)
                }
            }
        }
    }

    private func growVolumes(_ parameters: Parameters) async -> Reply {
        let pretty = parameters.isPretty
        let requested: RequestedLayout
        do {
            requested = try parameters.layout()
        } catch {
            return .error(406, error.description, pretty: pretty)
        }
        let layout = core.layout(for: requested)
        let text = parameters["count"]
        guard let count = UInt32(text) else {
            return .error(406, "can not parse parameter count \(text)", pretty: pretty)
        }
        let (wanted, overflow) = Int(count).multipliedReportingOverflow(
            by: layout.replication.copies)
        let shortage = core.shortage(for: overflow ? .max : wanted, layout.diskType)
        func refusal(_ text: String) -> Reply {
            Refusal(core.isShortagePassing(in: layout) ? 503 : 406, text).reply(pretty: pretty)
        }
        if let shortage { return refusal(shortage) }
        let report = await core.volumeCreator.grow(
            GrowthPlan(
                layout: layout, constraint: parameters.constraint, volumes: Int(count),
                preallocate: UInt64(parameters["preallocate"]) ?? 0,
                isReplicationNamed: requested.namesReplication)
        ) {}
        if let failure = report.failure {
            // A repeated request would add to the volumes that this one has created.
            return report.copies == 0 ? refusal(failure) : .error(406, failure, pretty: pretty)
        }
        return .json(pretty: pretty) { $0.object { $0.field("count", report.copies) } }
    }

    /// Compacts the volumes, and returns an error response if that fails.
    private func vacuumVolumes(_ parameters: Parameters) async -> Reply? {
        let text = parameters["garbageThreshold"]
        var threshold = core.configuration.garbageThreshold
        if !text.isEmpty {
            guard let value = Double(text), value.isFinite else {
                return .error(
                    406, "garbageThreshold \(text) is not a valid float number",
                    pretty: parameters.isPretty)
            }
            threshold = value
        }
        if let refusal = await core.vacuum(threshold: threshold) {
            var reply = Reply.error(503, refusal, pretty: parameters.isPretty)
            reply.retryAfter = 60
            return reply
        }
        return nil
    }

    private func deleteCollection(_ parameters: Parameters) async -> Reply {
        let name = parameters["collection"]
        let pretty = parameters.isPretty
        if name.isEmpty { return .error(400, "collection is required", pretty: pretty) }
        do {
            guard try await core.deleteCollection(name) else {
                return .error(400, "collection \(name) does not exist", pretty: pretty)
            }
            return .empty(204)
        } catch {
            return .error(error.kind == .refused ? 406 : 500, error.description, pretty: pretty)
        }
    }
}
