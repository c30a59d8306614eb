import ClusterClient
import CommandSupport
import Log
import Master
import MasterAPI
import Model
import Platform
import Raft
import RaftLog
import Sockets

/// The running master of a server process, with its event loops and background tasks.
struct MasterPart: Sendable {
    let service: MasterService
    private let settings: MasterSettings
    private let process: ProcessSettings
    /// The event loops for HTTP, half as many as the process has.
    ///
    /// A master's requests take microseconds, so a few busy loops are faster than many loops that
    /// must be woken for each request.
    private let loops: Loops
    /// The task that sends metrics to a Prometheus push gateway.
    private let push: Task<Void, Never>?
    /// The task that sets the source address of outgoing connections once the names in `-peers`
    /// resolve.
    ///
    /// See ``dialFromListedAddress(_:_:)``.
    private let sourceSearch: Task<Void, Never>?

    /// Starts the master, and returns once it is serving requests.
    ///
    /// `flag` is the name of the port's flag, for error messages. `hasVolumeServer` says that this
    /// process also runs a volume server. `failed` is called if the master stops for a reason that a
    /// restart may remove; by default, that ends the process.
    static func start(
        _ settings: MasterSettings, _ process: ProcessSettings, _ context: ServerProcess.Context,
        flag: String, hasVolumeServer: Bool = false,
        failed: (@Sendable (CommandFailure) -> Void)? = nil
    ) async throws(CommandFailure) -> MasterPart {
        var configuration = MasterConfiguration(settings, process)
        configuration.accessLog = context.accessLog
        configuration.hasVolumeServer = hasVolumeServer
        if let departure = context.departure {
            try leaveOwnCluster(for: departure, &configuration, context.logger)
        }
        let hasPeers = !configuration.peers.addresses.isEmpty
        configuration.remembered = settings.founding.rememberedCluster(hasPeers: hasPeers)
        configuration.foundingRefusal = try settings.founding.refusal(
            for: settings.directory, knowsMasters: hasPeers || configuration.remembered != nil,
            logger: context.logger)
        if configuration.foundingRefusal != nil {
            configuration.onlyCluster = settings.founding.clusterOfVolumes
        }
        let sourceSearch = dialFromListedAddress(settings, process)
        let loops = Loops(count: max(1, process.threads / 2))
        do {
            let service = try await MasterService.start(
                configuration, admin: MasterAdminRoutes.self, loops: loops,
                remoteLoops: context.loops,
                logger: context.logger
            ) { code, message in
                guard code != 78 else { return context.fail(.state(message)) }
                (failed ?? context.fail)(CommandFailure(message))
            }
            service.onDeparture(context.restart)
            if let path = SecurityFile.find("master.toml") {
                context.logger.warning(
                    "\(path) is ignored: volume growth is not configurable, and maintenance "
                        + "scripts are not run"
                )
            }
            if let kind = NetworkFileSystem.name(at: settings.directory) {
                context.logger.warning(
                    "\(settings.directory) is on \(kind): \(NetworkFileSystem.danger)")
            }
            context.metrics.add("master") { await MasterMetrics(service).write(to: &$0) }
            let own = HostPort(host: service.advertisedHost, port: service.port)
            let push = settings.metricsGateway.map { gateway in
                MetricsPush(part: "master", instance: "\(own)", context).start { gateway }
            }
            return MasterPart(
                service: service, settings: settings, process: process, loops: loops, push: push,
                sourceSearch: sourceSearch)
        } catch {
            sourceSearch?.cancel()
            await loops.shutdown()
            throw StartFailure.make(error, bind: process.bind, port: settings.ports.http, flag)
        }
    }

    /// Sets aside the Raft log of this master's own, unused cluster, so that it can join another.
    private static func leaveOwnCluster(
        for departure: Departure, _ configuration: inout MasterConfiguration, _ logger: Logger
    ) throws(CommandFailure) {
        do {
            let kept = try RaftOffline.reset(configuration.directory + "/raft")
            logger.notice("starting again with an empty log; the old one is kept in \(kept)")
        } catch {
            throw CommandFailure("cannot join cluster \(departure.cluster): \(error)")
        }
        guard !departure.isListed else { return }
        let others = configuration.peers.addresses.filter { $0 != departure.address }
        configuration.peers = .list([departure.address] + others.prefix(PeerList.limit - 1))
    }

    /// Makes outgoing connections originate from the address under which `-peers` lists this
    /// master.
    ///
    /// A machine can have several addresses, and the other masters accept connections from the
    /// listed one. Does nothing if the process binds to a specific address, or if `-ip` is itself
    /// in `-peers`.
    ///
    /// - Returns: A task that keeps trying until the host names resolve, or `nil` if no DNS lookup
    ///   is needed.
    private static func dialFromListedAddress(
        _ settings: MasterSettings, _ process: ProcessSettings
    ) -> Task<Void, Never>? {
        let hosts = settings.peers.addresses.compactMap { HostPort($0) }
            .filter { $0.port == settings.ports.http }.map(\.host)
        let given = process.isAddressGiven ? process.address.host : nil
        guard HostPort.isUnspecified(process.bind), !hosts.contains(where: { $0 == given }),
            !useOwnEntry(of: hosts, unlessAt: given),
            hosts.contains(where: { IPAddress($0) == nil })
        else { return nil }
        for host in hosts { Resolver.shared.lookUp(host) }
        return Task {
            // This host's DNS record may appear late. Polling the DNS cache is enough, because
            // Raft's bootstrap keeps resolving the peers.
            var pause = Duration.milliseconds(5)
            while (try? await Task.sleep(for: pause)) != nil {
                if useOwnEntry(of: hosts, unlessAt: given) { return }
                pause = min(pause * 2, .seconds(2))
            }
        }
    }

    /// Finds this machine among `hosts`, and makes that host the source address of outgoing
    /// connections.
    ///
    /// A host matches if it resolves to a non-loopback address of this machine, and the first match
    /// is used. `given` is the value of `-ip`. If it resolves to the address of any matching host,
    /// the source address is left unchanged.
    ///
    /// - Returns: Whether any host matches.
    private static func useOwnEntry(of hosts: [String], unlessAt given: String?) -> Bool {
        func own(_ host: String) -> [String] {
            Resolver.shared.known(host).filter {
                !HostPort.isLoopback($0) && OwnAddresses.contains($0)
            }
        }
        guard let host = hosts.first(where: { !own($0).isEmpty }) else { return false }
        if Set(hosts.flatMap(own)).isDisjoint(with: given.map(own) ?? []) {
            SourceAddress.use(host)
        }
        return true
    }

    var ports: StartFacts.Ports {
        StartFacts.Ports(
            http: service.port, grpc: service.grpcPort ?? service.port + PeerAddress.grpcOffset)
    }

    /// The masters for this process's volume server to contact, the local one first.
    var masters: MasterList {
        let own = PeerAddress(
            host: process.address.host, port: ports.http, grpcPort: ports.grpc)
        let others = settings.listedMasters.filter { $0 != own }
        return MasterList(masters: [own] + others, isGiven: false)
    }

    /// Waits up to `limit` for a leader, and returns whether there is one.
    func hasLeader(within limit: Duration) async -> Bool {
        await service.hasLeader(within: limit)
    }

    /// Shuts the master down gracefully.
    func stop() async {
        push?.cancel()
        sourceSearch?.cancel()
        await service.shutdown(grace: .seconds(ServerProcess.graceSeconds))
        await loops.shutdown()
    }
}

extension MasterConfiguration {
    init(_ settings: MasterSettings, _ process: ProcessSettings) {
        self.init(directory: settings.directory)
        host = process.bind
        idleSeconds = process.idleSeconds
        proxies = process.proxies
        port = settings.ports.http
        advertisedHost = process.address.host
        isAdvertisedExplicitly = process.isAddressGiven
        peers = settings.peers
        raft = settings.raft
        unusualMasters = settings.peersWithCustomGRPCPort
        grpcPort = settings.ports.grpc
        volumeSizeLimitMB = settings.volumeSizeLimit >> 20
        defaultReplication = settings.defaultReplication
        impliedReplication = settings.impliedReplication
        garbageThreshold = settings.garbageThreshold
        vacuumIntervalSeconds = settings.vacuumIntervalSeconds
        vacuumDelaySeconds = settings.vacuumDelaySeconds
        requiresAllReplicas = settings.requiresAllReplicas
        maintenanceEffort = settings.maintenanceEffort
        repairAfterSeconds = settings.repairAfterSeconds
        balanceIntervalSeconds = settings.balanceIntervalSeconds
        auditIntervalSeconds = settings.auditIntervalSeconds
        encodeAfterSeconds = settings.encodeAfterSeconds
        encodeRatio = settings.encodeRatio
        access = process.access.control
        disableHTTP = settings.isHTTPDisabled
        fileSizeLimit = settings.fileSizeLimit
        metricsGateway = settings.metricsGateway
        hasGateway = settings.hasGateway
        version = Version.text
    }
}
