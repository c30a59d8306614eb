import Access
import HTTPClient
import HTTPServer
public import Log
import Model
public import Needles
import Pages
import Platform
import RPC
import Replication
public import Sockets
import Synchronization
public import Wire

/// A volume server: the HTTP front of a ``Needles/VolumeStore``, and its reports to the master.
///
/// One instance answers on every event loop of the group it was started with. What may wait for the
/// disk runs on threads of its own, never on an event loop and never on the cooperative pool.
public final class VolumeService: Sendable {
    /// What the server was told at start.
    public let configuration: VolumeConfiguration
    /// The volumes.
    public let store: VolumeStore
    /// The threads that may wait for each disk.
    let directories: Directories
    /// The event loops that requests run on.
    let loops: Loops
    /// The master, when there is one.
    let master: (any MasterPeer)?
    /// What keeps copies on other servers equal.
    let copies: Copies
    /// The gate in front of every volume: changes, directives and reads between replicas pass through it.
    let replicas: ReplicaHost
    private let replicaEnvironment: ServerEnvironment
    /// Whether an operator works on this server.
    let serverState: ServerState
    let logger: Logger
    /// What the log said last.
    let events: EventLog
    /// Callers whose token was missing or invalid.
    let invalidTokenCallers = RecentCallers()
    let counters = Counters()
    /// The value of the `Server` header.
    let serverHeader: String
    /// The header lines that all direct answers to uploads begin with.
    let directLines: [UInt8]
    /// What reads need.
    let reads: ReadContext
    let state = Mutex(RunState())

    /// What changes while the service runs.
    struct RunState {
        var address = ""
        var server: HTTPServer?
        var publicServer: HTTPServer?
        var reporter: Reporter?
        var replayer: HintReplayer?
        var scrub: BackgroundScrub?
        var isStopping = false
        /// Volumes are being checked for damage.
        var isScrubbing = false
        /// Health checks fail: no more clients are to be sent here.
        var isDraining = false
        /// The newest terms in which leaders moved volumes.
        var holdTerms: [VolumeID: (term: UInt64, since: ContinuousClock.Instant)] = [:]
        /// When volumes were deleted because their TTL had run out, unix seconds.
        var expired: [VolumeID: UInt64] = [:]
        var volumeSizeLimit: UInt64 = 0
        var masters: [String] = []
        /// Since when no master takes this server's reports, and why.
        var unheard: (since: ContinuousClock.Instant, why: String)?
    }

    /// Opens the store, binds, and begins to report to `master`.
    ///
    /// Returns when requests are being answered. Throws ``Needles/NeedleError`` when no directory
    /// can be used, and what the server throws when the port is taken.
    public static func start(
        _ configuration: VolumeConfiguration, loops: Loops, master: (any MasterPeer)?,
        logger: Logger
    ) async throws -> VolumeService {
        let events = EventLog()
        let logger = logger.heard { events.add($0) }
        let adminPool = WorkerPool(name: "shared", upTo: VolumeService.sharedThreads)
        do {
            let store = try await adminPool.run {
                var settings = configuration.store
                settings.stallTimeout = configuration.stallTimeout
                return try VolumeStore(settings, logger: logger)
            }
            let copies: Copies
            let serverState: ServerState
            do {
                serverState = try await adminPool.run { try ServerState(configuration.store) }
                copies = try await adminPool.run {
                    try Copies(
                        directories: store.writableDirectories,
                        disk: configuration.store.disk, loops: loops, pool: adminPool,
                        master: master, logger: logger)
                }
            } catch {
                try? await adminPool.run { store.close() }
                throw error
            }
            let directories = Directories(
                all: DirectoryQueues.all(of: store, configuration), shared: adminPool, store: store)
            let service = VolumeService(
                configuration, store: store, directories: directories,
                loops: loops, master: master, copies: copies, serverState: serverState,
                events: events, logger: logger)
            do {
                try await service.bind()
            } catch {
                try? await adminPool.run { store.close() }
                for pool in directories.all.flatMap(\.pools) { await pool.end() }
                throw error
            }
            service.replicaEnvironment.observe { service.reportSoon() }
            store.maintenance.giveWay { [counters = service.counters] in counters.requests }
            service.beginReports()
            service.beginReplay()
            service.beginScrub()
            return service
        } catch {
            await adminPool.end()
            throw error
        }
    }

    /// The most threads of ``Directories/shared``.
    private static let sharedThreads = 64

    private init(
        _ configuration: VolumeConfiguration, store: VolumeStore, directories: Directories,
        loops: Loops, master: (any MasterPeer)?,
        copies: Copies, serverState: ServerState, events: EventLog,
        logger: Logger
    ) {
        self.configuration = configuration
        self.store = store
        self.directories = directories
        self.loops = loops
        self.master = master
        self.copies = copies
        copies.instruments.isEnabled.store(configuration.isMeasured, ordering: .relaxed)
        self.serverState = serverState
        self.logger = logger
        self.events = events
        serverHeader = "SeaweedFS Volume \(configuration.version)"
        directLines = Array(
            """
            Content-Type: application/json\r\nServer: \(serverHeader)\r\n\
            X-Content-Type-Options: nosniff\r\n
            """.utf8)
        replicaEnvironment = ServerEnvironment(
            store: store, copies: copies, directories: directories, loops: loops,
            access: configuration.access)
        replicas = ReplicaHost(
            replicaEnvironment, masters: master == nil ? .withoutCatalog : .unknown)
        let elsewhere = ElsewhereReader(
            copies: copies, access: configuration.access)
        reads = ReadContext(
            store: store, replicas: replicas, directories: directories,
            readMode: ReadMode(rawValue: configuration.readMode.rawValue) ?? .local,
            serverHeader: serverHeader, holders: master == nil ? nil : copies.holders,
            logger: logger,
            chunks: LocalChunkFetcher(
                store: store, replicas: replicas, directories: directories,
                remote: master == nil ? nil : elsewhere),
            forwarder: elsewhere, imageWorkers: configuration.imageWorkers)
    }

    private func bind() async throws {
        let server = try await HTTPServer.start(
            host: configuration.bindHost, port: configuration.port, loops: loops,
            limits: configuration.limits, logger: logger, namesAnswers: true,
            isMeasured: configuration.isMeasured, tls: .volumeHTTP,
            handler: VolumeRoutes(service: self))
        state.withLock {
            $0.server = server
            $0.address = configuration.address(port: server.port)
        }
        copies.setAddress(url)
        guard let publicPort = configuration.publicPort, publicPort != server.port else { return }
        do {
            let server = try await HTTPServer.start(
                host: configuration.bindHost, port: publicPort, loops: loops,
                limits: configuration.limits, logger: logger, namesAnswers: true,
                isMeasured: configuration.isMeasured, tls: .volumePublic,
                handler: PublicRoutes(routes: VolumeRoutes(service: self)))
            state.withLock { $0.publicServer = server }
        } catch {
            await server.shutdown(grace: .zero)
            throw error
        }
    }

    /// Stops: answers 503 to health checks, tells the master, lets requests under way finish for
    /// at most `grace`, and closes the store.
    ///
    /// Calling it twice does no harm.
    public func shutdown(grace: Duration) async {
        let parts = state.withLock { state -> RunState? in
            guard !state.isStopping else { return nil }
            state.isStopping = true
            return state
        }
        guard let parts else { return }
        replicaEnvironment.observe(nil)
        replicas.stopWaiting()
        parts.reporter?.stop()
        parts.replayer?.cancel()
        await master?.disconnected(store.serverID)
        await parts.publicServer?.shutdown(grace: grace)
        await parts.server?.shutdown(grace: grace)
        copies.client.shutdown()
        await replicaEnvironment.channels.close()
        let (store, all) = (store, directories.all)
        await unlessStalled(all) { [replayer = parts.replayer] in await replayer?.finish() }
        state.withLock { $0.replayer = nil }
        await unlessStalled(all) { [scrub = parts.scrub] in
            await scrub?.stop()
            await scrub?.pool.end()
        }
        for queues in all { await unlessStalled([queues]) { await queues.disk.end() } }
        try? await directories.shared.run { store.close() }
        await unlessStalled(all) { [shared = directories.shared] in
            for pool in all.flatMap(\.pools) + [shared] { await pool.end() }
        }
    }

    /// Connections to the gRPC ports of other volume servers.
    var peerChannels: PeerChannels { replicaEnvironment.channels }

    /// The port requests are answered on.
    public var port: Int { state.withLock { $0.server?.port } ?? configuration.port }

    /// `host:port` as peers reach this server.
    public var url: String { state.withLock { $0.address } }

    /// `host:port` as clients reach this server.
    public var publicURL: String {
        guard configuration.publicURL.isEmpty else { return configuration.publicURL }
        guard let port = state.withLock({ $0.publicServer?.port }) else { return url }
        return configuration.address(port: port)
    }

    /// Answers 503 to health checks from here on, and goes on serving: whoever spreads requests over
    /// servers sends them elsewhere.
    public func drain() { state.withLock { $0.isDraining = true } }

    /// Serves volumes that were put into its directories while it ran; one line for each.
    public func loadNewVolumes() async throws -> [String] {
        try await directories.shared.run { [store] in try store.mountNew() }
    }

    /// Whether health checks are answered with success.
    var isHealthy: Bool {
        state.withLock { !$0.isDraining && !$0.isStopping }
            && zip(directories.all, store.directoryIDs).contains { $0.stall == nil && !$1.isEmpty }
    }

    /// Whether the server is going down.
    var isStopping: Bool { state.withLock { $0.isStopping } }

}

extension VolumeConfiguration {
    /// Where others reach this server at a port; an IPv6 address stands in brackets.
    fileprivate func address(port: Int) -> String {
        ip.contains(":") ? "[\(ip)]:\(port)" : "\(ip):\(port)"
    }
}

extension WorkerPool {
    /// Runs what is queued and ends the threads; waits for that without holding one of Swift's own.
    fileprivate func end() async {
        await withCheckedContinuation { continuation in
            SystemThread.detach(name: "pool-end") {
                self.shutdown()
                continuation.resume()
            }
        }
    }
}
