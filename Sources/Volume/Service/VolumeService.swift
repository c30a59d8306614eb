import Access
import HTTPClient
package import HTTPServer
package import Log
import Model
public import Needles
package import Pages
import PeerCalls
import Platform
import RPC
import Shards
package import Replication
package import Sockets
import Locks
package import ReplicaControl

/// A volume server: serves a ``Needles/VolumeStore`` over HTTP and sends heartbeats to the master.
///
/// One instance is shared by all event loops. Blocking disk I/O runs on worker pools, never on an
/// event loop or the cooperative pool.
public final class VolumeService: Sendable {
    /// The startup settings.
    public let configuration: VolumeConfiguration
    /// The local volumes.
    public let store: VolumeStore
    /// The worker pools of each data directory.
    package let directories: Directories
    let loops: Loops
    package let master: (any MasterPeer)?
    package let locationCache: LocationCache
    package let peers: PeerClient
    package let compatibility: CompatibilityReplicator
    package let writePath: WritePath
    package let writeHandler: WriteHandler
    let expiredVolumes: ExpiredVolumes
    let savedRecords = SavedRecords()
    let requestMeter = RequestMeter()
    package let clockWatch: ClockWatch
    /// Only the heartbeat task takes this lock, so nothing waits while an update reads an index.
    let reportedVolumes: Mutex<ReportedVolumes>
    package let instruments = Instruments()
    private let address: OwnAddress
    /// The replication layer, which handles changes, the leader's directives, and reads by other
    /// replicas.
    package let replicas: ReplicaHost
    let replicaEnvironment: ServerEnvironment
    package let sites: SiteService
    package let buckets: BucketService
    package let shards: ShardService
    package let unconverted: UnconvertedService
    /// The persistent maintenance flag.
    package let serverState: ServerState
    package let logger: Logger
    /// Recent log events, for the status page.
    package let events: EventLog
    /// Callers whose token was missing or invalid.
    let invalidTokenCallers = RecentCallers()
    package let counters = Counters()
    package let serverHeader: String
    package let reads: ReadContext
    let state = Mutex(RunState())
    /// When the cluster last answered ``learnOffsetWidth()``.
    let offsetWidthAskedAt = Mutex<ContinuousClock.Instant?>(nil)

    /// The mutable state of the service, protected by the `state` mutex.
    struct RunState {
        var server: HTTPServer?
        var publicServer: HTTPServer?
        var heartbeatSender: HeartbeatSender?
        var scrub: BackgroundScrub?
        var isStopping = false
        /// Whether a `ScrubVolume` call is running.
        var isScrubbing = false
        /// Whether health checks fail on purpose, to divert new clients.
        var isDraining = false
        var volumeSizeLimit: UInt64 = 0
        /// The cluster's masters; empty until a leader has accepted a heartbeat of this process.
        var masters: [String] = []
        /// When heartbeats began to fail, and the last error.
        var heartbeatFailure: (since: ContinuousClock.Instant, why: String)?
    }

    /// Opens the store, binds the ports, and starts sending heartbeats to `master`.
    ///
    /// Returns once requests are served. Throws ``Needles/NeedleError`` if no directory is usable,
    /// or the HTTP server's error if a port is taken.
    package static func start(
        _ configuration: VolumeConfiguration, loops: Loops, master: (any MasterPeer)?,
        admin: any VolumeAdminHandler.Type,
        logger: Logger
    ) async throws -> VolumeService {
        let events = EventLog()
        let logger = logger.heard { events.add($0) }
        let adminPool = WorkerPool(
            name: "shared",
            upTo: max(VolumeService.sharedThreads, 4 * configuration.store.directories.count))
        let bases = BaseSources()
        do {
            let store = try await adminPool.run {
                var settings = configuration.store
                settings.stallTimeout = configuration.stallTimeout
                settings.bases = bases.source
                settings.servesUnconvertedShards = true
                let store = try VolumeStore(settings, logger: logger)
                ClockWatch.resume(store, on: settings.disk)
                return store
            }
            let hintLog: HintLog
            let serverState: ServerState
            do {
                serverState = try await adminPool.run { try ServerState(configuration.store) }
                hintLog = try await adminPool.run {
                    try HintLog.open(
                        inFirstOf: store.writableDirectories, disk: configuration.store.disk,
                        pool: adminPool, logger: logger)
                }
            } catch {
                try? await adminPool.run { store.close() }
                throw error
            }
            let directories = Directories(
                all: DirectoryQueues.all(of: store, configuration), shared: adminPool, store: store)
            let service = VolumeService(
                configuration, store: store, directories: directories,
                loops: loops, master: master, hintLog: hintLog, serverState: serverState,
                bases: bases, events: events, logger: logger)
            await service.shards.start(configuration.store)
            await service.unconverted.start(configuration.store)
            do {
                try await service.bind(VolumeRoutes(service: service, admin: admin))
            } catch {
                await service.shards.stop()
                try? await adminPool.run { store.close() }
                for pool in directories.all.flatMap(\.pools) { await pool.end() }
                throw error
            }
            store.maintenance.giveWay { [counters = service.counters] in counters.requests }
            await service.clockWatch.record()
            service.beginReports()
            service.compatibility.replayer.start()
            service.beginScrub()
            return service
        } catch {
            await adminPool.end()
            throw error
        }
    }

    /// The maximum number of threads in ``Directories/shared``, unless there are many directories.
    private static let sharedThreads = 64

    private init(
        _ configuration: VolumeConfiguration, store: VolumeStore, directories: Directories,
        loops: Loops, master: (any MasterPeer)?,
        hintLog: HintLog, serverState: ServerState, bases: BaseSources, events: EventLog,
        logger: Logger
    ) {
        self.configuration = configuration
        self.store = store
        self.directories = directories
        self.loops = loops
        self.master = master
        let address = OwnAddress()
        self.address = address
        locationCache = LocationCache(master: master, ownAddress: { address.url })
        peers = PeerClient(loops: loops, access: configuration.access, directories: directories)
        instruments.isEnabled.store(configuration.isMeasured, ordering: .relaxed)
        self.serverState = serverState
        self.logger = logger
        self.events = events
        expiredVolumes = ExpiredVolumes(store: store, directories: directories, logger: logger)
        clockWatch = ClockWatch(
            store: store, directories: directories, disk: configuration.store.disk,
            source: master as? any TimeSource, logger: logger)
        serverHeader = "SeaweedFS Volume \(configuration.version)"
        replicaEnvironment = ServerEnvironment(
            store: store, hintLog: hintLog, locationCache: locationCache, directories: directories,
            loops: loops, peers: peers, address: address, leader: master as? any LeaseGrantor)
        replicas = ReplicaHost(
            replicaEnvironment, masters: master == nil ? .withoutCatalog : .unknown)
        replicas.follow(masterCount: (master as? any LeaseGrantor)?.masterCount ?? 0)
        let shardEnvironment = ServerShardEnvironment(
            server: replicaEnvironment, replicas: replicas, directories: directories,
            state: serverState, address: address, locator: master as? any ShardLocator,
            objectStore: configuration.objectStore)
        unconverted = UnconvertedService(
            UnconvertedHost(
                ServerUnconvertedEnvironment(base: shardEnvironment, master: master),
                maintenance: store.maintenance, logger: logger),
            directories: directories, locationCache: locationCache, site: replicas.site)
        shards = ShardService(
            shardEnvironment, bases: bases, unconverted: unconverted.host,
            scrubPeriod: configuration.scrubPeriodSeconds,
            logger: logger)
        reportedVolumes = Mutex(ReportedVolumes(store: store, host: replicas, hintLog: hintLog))
        let peerReader = PeerReader(
            client: peers.http, locationCache: locationCache, instruments: instruments,
            access: configuration.access)
        reads = ReadContext(
            store: store, replicas: replicas, directories: directories,
            access: configuration.access, readMode: configuration.readMode,
            serverHeader: serverHeader, locationCache: master == nil ? nil : locationCache,
            logger: logger,
            chunks: LocalChunkFetcher(
                store: store, replicas: replicas, directories: directories,
                unconverted: unconverted, remote: master == nil ? nil : peerReader),
            forwarder: peerReader, unconverted: unconverted,
            imageWorkers: configuration.imageWorkers)
        compatibility = CompatibilityReplicator(
            hintLog: hintLog, directories: directories, replicas: replicas,
            locationCache: locationCache, peers: peers, address: address, instruments: instruments,
            replaySeconds: configuration.hintReplaySeconds, logger: logger)
        let forwarder = ChangeForwarder(
            store: store, locationCache: locationCache, peers: peers, address: address,
            hasMaster: master != nil)
        writePath = WritePath(
            store: store, directories: directories, replicas: replicas,
            compatibility: compatibility, forwarder: forwarder, peers: peers,
            unconverted: unconverted, instruments: instruments, logger: logger)
        sites = SiteService(writePath, configuration)
        buckets = BucketService(writePath, replicaEnvironment)
        writeHandler = WriteHandler(
            path: writePath, configuration: configuration, counters: counters, images: reads.images,
            serverHeader: serverHeader)
    }

    private func bind(_ routes: VolumeRoutes) async throws {
        let named =
            configuration.masters.map { PeerAddress($0)?.host } + [
                PublicURL(configuration.publicURL)?.host
            ]
        configuration.access.hostNames.insert(named.compactMap(\.self))
        let server = try await HTTPServer.start(
            host: configuration.bindHost, port: configuration.port, loops: loops,
            limits: configuration.limits, logger: logger, addsRequestIDs: true,
            isMeasured: configuration.isMeasured, tls: .volumeHTTP, identity: identity,
            accessLog: configuration.accessLog, proxies: configuration.proxies, meter: requestMeter,
            handler: routes)
        state.withLock { $0.server = server }
        address.url = configuration.address(port: server.port)
        guard let publicPort = configuration.publicPort, publicPort != server.port else { return }
        do {
            let server = try await HTTPServer.start(
                host: configuration.bindHost, port: publicPort, loops: loops,
                limits: configuration.limits, logger: logger, addsRequestIDs: true,
                isMeasured: configuration.isMeasured, tls: .volumePublic,
                accessLog: configuration.accessLog, proxies: configuration.proxies,
                meter: requestMeter,
                handler: PublicRoutes(routes: routes))
            state.withLock { $0.publicServer = server }
        } catch {
            await server.shutdown(grace: .zero)
            throw error
        }
    }

    /// Shuts the server down; further calls have no effect.
    ///
    /// Fails health checks, notifies the master, gives requests in flight `grace` to finish, and
    /// closes the store.
    public func shutdown(grace: Duration) async {
        let parts = state.withLock { state -> RunState? in
            guard !state.isStopping else { return nil }
            state.isStopping = true
            return state
        }
        guard let parts else { return }
        replicaEnvironment.observe(nil)
        replicas.stopWaiting()
        parts.heartbeatSender?.stop()
        compatibility.replayer.cancel()
        await master?.disconnected(store.serverID)
        await parts.publicServer?.shutdown(grace: grace)
        await parts.server?.shutdown(grace: grace)
        peers.shutdown()
        configuration.objectStore?.close()
        await replicaEnvironment.channels.close()
        await shards.stop()
        let store = store
        let all = directories.all
        await unlessStalled(all) { [compatibility] in await compatibility.replayer.finish() }
        await unlessStalled(all) { [scrub = parts.scrub] in
            await scrub?.stop()
            await scrub?.pool.end()
        }
        await unlessStalled(all) { [buckets, shared = directories.shared] in
            try? await shared.run { buckets.stop() }
        }
        await clockWatch.record()
        for queues in all { await unlessStalled([queues]) { await queues.disk.end() } }
        try? await directories.shared.run { store.close() }
        await unlessStalled(all) { [shared = directories.shared] in
            for pool in all.flatMap(\.pools) + [shared] { await pool.end() }
        }
    }

    /// Runs `drain`, which waits for the last gRPC calls before a shutdown.
    ///
    /// A call whose thread is blocked cannot be cancelled. After `grace`, this method therefore closes
    /// the connections to peers and the bucket, which may hang, and stops waiting if a disk is stalled.
    package func endCalls(grace: Duration, _ drain: @escaping @Sendable () async -> Void) async {
        let timer = Task {
            [channels = replicaEnvironment.channels, bucket = configuration.objectStore] in
            try await Task.sleep(for: grace)
            bucket?.close()
            await channels.close()
        }
        defer { timer.cancel() }
        await unlessStalled(directories.all, grace: grace, drain)
    }

    /// The main HTTP port.
    public var port: Int { state.withLock { $0.server?.port } ?? configuration.port }

    /// `host:port` as peers reach this server.
    public var url: String { address.url }

    /// The address and the directory ids by which peers check that they have reached this server.
    package var identity: LocalIdentity {
        LocalIdentity(address: { [address] in address.url }, ids: { [store] in store.directoryIDs })
    }

    /// `host:port` as clients reach this server.
    public var publicURL: String {
        guard configuration.publicURL.isEmpty else { return configuration.publicURL }
        guard let port = state.withLock({ $0.publicServer?.port }) else { return url }
        return configuration.address(port: port)
    }

    /// Fails health checks with 503 so that load balancers divert traffic, but keeps serving.
    ///
    /// Call it before leaving the cluster. Reads of replicated volumes then go to the other members.
    public func drain() {
        replicas.leaveCluster()
        state.withLock { $0.isDraining = true }
    }

    /// Mounts volumes added to the data directories since startup, and returns a message for each.
    public func loadNewVolumes() async throws -> [String] {
        try await directories.shared.run { [store] in try store.mountNew() }
    }

    package var isHealthy: Bool {
        state.withLock { !$0.isDraining && !$0.isStopping }
            && directories.all.enumerated().contains { $1.stall == nil && store.isInService($0) }
    }

    /// Returns why to give up a request that has made no progress for `wait`, or `nil` to wait on.
    ///
    /// A stall fails the requests that are queued for the disk, but nothing can interrupt the calls
    /// that have begun. One request can need several directories, so a stall of any counts.
    package func reasonToGiveUp(after wait: Duration) -> String? {
        guard wait >= configuration.stallTimeout,
            directories.all.contains(where: { $0.stall != nil })
        else { return nil }
        return "a disk of this server does not respond, so a change may still take effect: "
            + "try again, and see `weed status`"
    }

    var isStopping: Bool { state.withLock { $0.isStopping } }

    /// The masters that the last heartbeat response named.
    package var masterAddresses: [String] { state.withLock { $0.masters } }

    package var heartbeatFailure: (since: ContinuousClock.Instant, why: String)? {
        state.withLock { $0.heartbeatFailure }
    }

    /// Enables the collection of request metrics.
    public func measure() {
        instruments.isEnabled.store(true, ordering: .relaxed)
        for server in state.withLock({ [$0.server, $0.publicServer] }) { server?.measure() }
    }

    /// Returns the request statistics of the main port and the read-only public port.
    package func traffic() async -> (main: Traffic?, public: Traffic?) {
        let (main, open) = state.withLock { ($0.server, $0.publicServer) }
        let mainTraffic = await main?.traffic()
        let publicTraffic = await open?.traffic()
        return (mainTraffic, publicTraffic)
    }
}

extension VolumeConfiguration {
    /// Returns `ip:port`, with an IPv6 address in brackets.
    fileprivate func address(port: Int) -> String {
        ip.contains(":") ? "[\(ip)]:\(port)" : "\(ip):\(port)"
    }
}

extension WorkerPool {
    /// Finishes the queued jobs and stops the threads, without blocking the cooperative pool.
    func end() async {
        await withCheckedContinuation { continuation in
            SystemThread.offload(name: "pool-end") {
                self.shutdown()
                continuation.resume()
            }
        }
    }
}
