import Allocation
import Cluster
import HTTPClient
import HTTPServer
package import Log
import Model
import Pages
import Platform
import Raft
import RaftLog
import RaftNode
package import Sockets
import Locks
import ReplicaControl

/// A running master server.
public final class MasterService: Sendable {
    /// The grace period for in-flight gRPC calls at shutdown.
    private static let streamGrace = Duration.seconds(2)
    /// The base timeout for a leadership transfer.
    private static let handOverTime = Duration.seconds(1)
    /// The maximum extra time for a leadership transfer on slow disks and networks.
    private static let slowHandOverTime = Duration.seconds(8)

    package let core: MasterCore
    private let server: HTTPServer
    private let clients: MasterClients
    private let remote: (any RPCEndpoint)?
    private let lane: WorkerPool
    private let tasks = Mutex<[Task<Void, Never>]>([])

    private init(
        core: MasterCore, server: HTTPServer, clients: MasterClients, remote: (any RPCEndpoint)?,
        lane: WorkerPool
    ) {
        self.core = core
        self.server = server
        self.clients = clients
        self.remote = remote
        self.lane = lane
    }

    /// Opens the state directory and starts serving HTTP, without waiting for a leader.
    ///
    /// If the master must stop, `ended` is called once with the process exit code and the reason.
    ///
    /// - Throws: ``MasterError`` if the directory is in use or cannot be created or read, or the
    ///   error from binding the port.
    package static func start(
        _ configuration: MasterConfiguration, admin: any MasterAdminHandler.Type, loops: Loops,
        logger: Logger,
        ended: @escaping @Sendable (Int32, String) -> Void = { _, _ in }
    ) async throws -> MasterService {
        try await start(configuration, admin: admin, loops: loops, logger: logger, ended: ended) {
            _, _ in nil
        }
    }

    /// Starts a master; `startRemote` receives the bound HTTP port and may start a gRPC server.
    static func start(
        _ configuration: MasterConfiguration, admin: any MasterAdminHandler.Type, loops: Loops,
        logger: Logger,
        ended: @escaping @Sendable (Int32, String) -> Void,
        remote startRemote: (MasterCore, Int) async throws -> (any RPCEndpoint)?
    ) async throws -> MasterService {
        try MasterDirectory.make(configuration.directory)
        let events = EventLog()
        let logger = logger.heard { events.add($0) }
        let peers = RaftGate(configuration)
        let node = try await openNode(configuration, peers, logger: logger)
        node.onStop(ended)
        let lane = WorkerPool(name: "master-files", count: 1)
        let core = MasterCore(
            configuration: configuration, consensus: RaftConsensus(node), lane: lane,
            events: events, logger: logger)
        peers.follow(core)
        let clients = MasterClients(loops: loops)
        var server: HTTPServer?
        do {
            var limits = MasterHandler.limits
            limits.idleSeconds = configuration.idleSeconds
            let bound = try await HTTPServer.start(
                host: configuration.host, port: configuration.port, loops: loops,
                limits: limits, logger: logger,
                takeover: Takeover(
                    magic: RaftPreface.magic, tls: (.masterRaft, RaftPreface.tlsRefusal)
                ) {
                    node.accept($0, firstBytes: $1)
                }, tls: .masterHTTP, identity: core.masters.identity,
                accessLog: configuration.accessLog, proxies: configuration.proxies,
                handler: MasterHandler(core: core, clients: clients, admin: admin))
            server = bound
            let remote = try await startRemote(core, bound.port)
            core.bound(port: bound.port, grpcPort: remote?.port ?? configuration.grpcPort)
            core.start()
            node.bound(host: configuration.host, port: bound.port)
            let service = MasterService(
                core: core, server: bound, clients: clients, remote: remote, lane: lane)
            service.startPeriodicWork()
            return service
        } catch {
            await node.shutdown(grace: .zero)
            await server?.shutdown(grace: .zero)
            clients.shutdown()
            lane.shutdown()
            throw error
        }
    }

    private static func openNode(
        _ configuration: MasterConfiguration, _ peers: RaftGate, logger: Logger
    ) async throws -> RaftNode<MasterState> {
        let host = MasterGroup.bracketed(configuration.advertisedHost)
        var settings = RaftNode<MasterState>.Configuration(
            directory: configuration.directory, advertise: "\(host):\(configuration.port)",
            advertiseIsExplicit: configuration.isAdvertisedExplicitly, peers: configuration.peers
        ) { peers.admits($0) }
        settings.settings = configuration.raft
        // A flag in the id of a new cluster makes its masters enforce the access policy by default.
        // Do not set the flag when taking over from SeaweedFS, because existing callers may be
        // missing from the allow list and would be locked out.
        settings.marksCluster = !SeaweedFSMasterState.isThere(in: configuration.directory)
        settings.foundingRefusal = configuration.foundingRefusal
        settings.onlyCluster = configuration.onlyCluster
        settings.remembered = configuration.remembered
        settings.isUntouched = { $0.maxVolumeID == 0 }
        do {
            return try await RaftNode.open(settings, logger: logger)
        } catch let error as RaftLogError {
            throw MasterError.log(error)
        } catch let error as RaftNodeError {
            switch error {
            case .stop(let code, let message): throw MasterError.stop(code: code, message: message)
            }
        }
    }

    /// The bound HTTP port.
    public var port: Int { server.port }

    /// The port bound for gRPC; `nil` when it is not served.
    public var grpcPort: Int? { remote?.port }

    /// The host that this master advertises, without a port.
    public var advertisedHost: String { core.ownAddress.host }

    /// The cluster id; empty until this master belongs to a cluster.
    public var topologyID: String { core.topologyID }

    /// Waits up to `limit` for a leader, and returns whether one is known.
    public func hasLeader(within limit: Duration) async -> Bool {
        await core.masters.leader(within: limit) != nil
    }

    /// Status lines for the operator: the cluster, and its leader or the reason why there is none.
    public var report: [String] {
        let view = core.masters.view
        let raftStatus = view.raftStatus
        var lines: [String] = []
        if !raftStatus.topologyID.isEmpty {
            let count = max(raftStatus.membership.members.count, 1)
            lines.append(
                "\(raftStatus.topologyID), \(count == 1 ? "1 master" : "\(count) masters")")
        }
        if view.isOwn {
            lines.append("this master is the leader")
        } else if let leader = view.shownLeader {
            lines.append("the leader is \(leader.http)")
        } else if raftStatus.waiting.isEmpty {
            lines.append(raftStatus.whyNoLeader)
        } else {
            lines += raftStatus.waiting
        }
        return lines
    }

    /// Whether the cluster has other masters, which go on when this one stops.
    package var hasPeers: Bool { core.consensus.raftStatus.membership.members.count > 1 }

    /// Transfers leadership if this master is the leader, and then stops this master's Raft node.
    ///
    /// From then until shutdown, this master forwards requests that need the leader. This method is
    /// idempotent.
    public func handOver() async {
        // The next leader must not wait for a volume server that has just left, as this machine's has.
        if hasPeers { await core.executor?.awaitDirectoryRows(within: .milliseconds(500)) }
        await core.consensus.shutdown(
            grace: MasterService.handOverTime + min(core.extraWait, MasterService.slowHandOverTime))
    }

    /// Transfers leadership and stops the master, giving in-flight requests up to `grace` to
    /// finish.
    public func shutdown(grace: Duration) async {
        let running = tasks.withLock { tasks in
            defer { tasks = [] }
            return tasks
        }
        for task in running { task.cancel() }
        await handOver()
        core.shared.withLock { $0.watchers.leaveAll() }
        // Heartbeat streams never end by themselves, so gRPC gets a shorter grace period.
        await remote?.shutdown(grace: min(grace, MasterService.streamGrace))
        await server.shutdown(grace: grace)
        clients.shutdown()
        await remote?.close()
        lane.shutdown()
    }

    private func startPeriodicWork() {
        var started = [Task { [core, clients] in await clients.forwarded.follow(core) }]
        if let source = remote?.locations {
            started.append(Task { [core] in await core.followLocations(source) })
            started.append(Task { [core] in await core.recallLocations(source) })
        }
        started.append(core.watchDirectory(on: lane))
        if let task = core.watchOwnAddress() { started.append(task) }
        tasks.withLock { $0 = started }
    }
}

extension MasterCore {
    /// The polling interval of ``watchOwnAddress()``.
    private static let addressSeconds = 2

    /// The interval between two checks of the master's directory.
    private static let directoryInterval = Duration.seconds(2)

    /// Starts a task that keeps ``directoryProblem`` up to date, and logs its changes.
    fileprivate func watchDirectory(on lane: WorkerPool) -> Task<Void, Never> {
        let directory = StateDirectory(configuration.directory)
        return Task { [self] in
            repeat {
                let found = (try? await lane.run { directory.problem() }) ?? nil
                guard !Task.isCancelled,
                    directoryProblem.withLock({ exchange(&$0, with: found) }) != found
                else { continue }
                if let found { logger.error(found) } else { logger.notice("-mdir has recovered") }
            } while (try? await Task.sleep(for: MasterCore.directoryInterval)) != nil
        }
    }

    /// Starts a task that polls until the machine has a non-loopback address to advertise.
    ///
    /// Address detection yields loopback if the master starts before the network is up. Returns
    /// `nil` if the address was configured, or if detection has already found a non-loopback
    /// address.
    fileprivate func watchOwnAddress() -> Task<Void, Never>? {
        guard !configuration.isAdvertisedExplicitly, HostPort.isUnspecified(configuration.host),
            HostPort.isLoopback(configuration.advertisedHost)
        else { return nil }
        return Task { [self] in
            while (try? await Task.sleep(for: .seconds(MasterCore.addressSeconds))) != nil,
                HostPort.isLoopback(ownAddress.host)
            {
                guard let found = OwnAddresses.all.first else { continue }
                consensus.found(host: found.address)
            }
        }
    }
}
