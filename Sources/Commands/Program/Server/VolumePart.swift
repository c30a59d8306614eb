import ClusterClient
import CommandSupport
import Glibc
import HTTPServer
import Log
import Metrics
import Model
import Needles
import MasterClient
import PeerCalls
import RPC
import S3Client
import Volume
import VolumeAPI

/// The running volume server of a process, with its gRPC server, master link and background tasks.
struct VolumePart: Sendable {
    let service: VolumeService
    /// Seconds that recovery of the volumes took.
    let recoverySeconds: Double
    private let settings: VolumeSettings
    private let link: MasterLink
    private let remote: RPCServer
    private let channels: PeerChannels
    /// Sends metrics to a Prometheus push gateway, once a master has announced one.
    private let push: Task<Void, Never>
    /// Finds out whether the cluster's SeaweedFS servers use 4- or 5-byte offsets, so that they can
    /// read the `.idx` files written at shutdown.
    private let offsetWidthProbe: Task<Void, Never>
    /// Asks the masters again which volumes the directories used to hold, once this server has
    /// joined.
    ///
    /// At startup, no master may have been available for that ``DirectoryHistoryQuery``.
    private let recall: Task<Void, Never>
    /// Looks out for the directories that the server has started without.
    private let lateDisks: Task<Void, Never>?
    private let isExiting: @Sendable () -> Bool

    /// The maximum number of recovery lines in the start-up report; the debug log has them all.
    static let recoveryLineLimit = 10

    /// Starts the volume server, and returns once it is serving requests.
    ///
    /// `prefix` precedes flag names in error messages. `volumeSizeLimit`, if given, overrides the
    /// store's default size of a full volume. `awaitedMaster` is the directory of the process's
    /// master, if that does not run because its disk is away.
    static func start(
        _ settings: VolumeSettings, _ process: ProcessSettings, _ context: ServerProcess.Context,
        prefix: String, volumeSizeLimit: UInt64? = nil, masterDirectory: String? = nil,
        awaitedMaster: String? = nil
    ) async throws(CommandFailure) -> VolumePart {
        let recall = DirectoryHistoryQuery(
            masters: settings.masters.addresses,
            server: HostPort(host: process.address.host, port: settings.ports.http),
            loops: context.loops)
        let recalled = await recall.records(for: settings, waitsForMaster: masterDirectory == nil)
        let wait = DiskWait(process: process, context: context)
        // A disk server has judged its one directory already.
        let directories =
            settings.role == nil
            ? ServerDirectories(
                settings, master: masterDirectory ?? awaitedMaster, recalled: recalled) : nil
        let settings = try await awaitDirectories(directories, of: settings, wait)
        let began = ContinuousClock.now
        let bucket = try TierSettings.reloadingClient { [logger = context.logger] in
            logger.warning("\($0)")
        }
        let channels = PeerChannels(loops: context.loops)
        let (link, writer) = try makeLink(settings, channels, context)
        do {
            var configuration = VolumeConfiguration(settings, process)
            configuration.accessLog = context.accessLog
            configuration.objectStore = bucket
            configuration.store.masterDirectory = masterDirectory
            configuration.site = writer.site
            configuration.saveSite = { writer.save($0) }
            if let volumeSizeLimit { configuration.store.volumeSizeLimit = volumeSizeLimit }
            if configuration.publicPort != nil, configuration.deletedFileReaders == .anyone {
                context.logger.warning(
                    "anyone can read deleted files on -\(prefix)port.public until the next vacuum: "
                        + "set -\(prefix)readDeleted=writers")
            }
            configuration.store.recalledDirectories = recalled
            let service = try await VolumeService.start(
                configuration, loops: context.loops, master: link, admin: VolumeAdminRoutes.self,
                logger: context.logger)
            if let width = settings.offsetWidth { service.store.tell(width) }
            let unused =
                settings.directories.map(\.path).filter {
                    !service.store.usableDirectories.contains($0)
                } + [awaitedMaster].compactMap(\.self)
            directories?.record(except: unused, logger: context.logger)
            let recoverySeconds = (ContinuousClock.now - began) / .seconds(1)
            for line in service.store.startReport.dropFirst() { context.logger.debug("\(line)") }
            let remote = try await serve(service, link, channels, settings, process, context)
            link.open(grpcPort: remote.port)
            service.reportSoon()
            context.metrics.add("volumeServer") { text in
                await VolumeMetrics(service).write(to: &text)
                text.counter(
                    "SeaweedFS_volumeServer_master_disconnections", "Heartbeat streams that broke."
                ) {
                    let counts = link.remote.heartbeat.disconnections
                    for (address, count) in counts { $0.add(["address": address], count) }
                }
            }
            let own = HostPort(host: process.address.host, port: service.port)
            let push = MetricsPush(part: "volumeServer", instance: "\(own)", context).start {
                let gateway = link.remote.heartbeat.membership?.metrics
                if gateway != nil { service.measure() }
                return gateway
            }
            return VolumePart(
                service: service, recoverySeconds: recoverySeconds, settings: settings, link: link,
                remote: remote, channels: channels, push: push,
                offsetWidthProbe: Task { await service.awaitOffsetWidth() },
                recall: Task {
                    while !Task.isCancelled, link.remote.heartbeat.membership == nil {
                        try? await Task.sleep(for: .milliseconds(200))
                    }
                    guard !Task.isCancelled else { return }
                    await service.recall(await recall.records())
                }, lateDisks: directories.flatMap { wait.watch(unused, of: $0) },
                isExiting: context.isExiting)
        } catch {
            await channels.close()
            let failure = StartFailure.make(
                error, bind: process.bind, port: settings.ports.http, "\(prefix)port")
            // The next start may succeed with a disk that is only late.
            let lacksDisk = settings.directories.contains { $0.absence != nil }
            throw lacksDisk ? CommandFailure(failure.description) : failure
        }
    }

    /// Waits until the server has a directory to start with, and marks those that it must not use.
    private static func awaitDirectories(
        _ directories: ServerDirectories?, of settings: VolumeSettings, _ wait: DiskWait
    ) async throws(CommandFailure) -> VolumeSettings {
        guard let directories else { return settings }
        var absences: [String: String] = [:]
        try await wait.until {
            absences = directories.absences()
            return directories.obstacle(among: absences)
        }
        var settings = settings
        for (number, directory) in settings.directories.enumerated() {
            settings.directories[number].absence = absences[directory.path]
        }
        try DiskMark.release(settings.directories.filter { $0.absence == nil }.map(\.path))
        return settings
    }

    /// Returns the link to the masters, and the writer of the `cluster.json` in which the server
    /// remembers them.
    private static func makeLink(
        _ settings: VolumeSettings, _ channels: PeerChannels, _ context: ServerProcess.Context
    ) throws(CommandFailure) -> (MasterLink, ClusterFileWriter) {
        let directories =
            settings.role?.obstacle == nil ? settings.directories.filter { $0.absence == nil } : []
        let file = ClusterFile(directories: directories.map(\.path), logger: context.logger)
        let memory = try file.load()
        let writer = ClusterFileWriter(file, memory)
        var heartbeat = HeartbeatConfiguration(
            masters: settings.masters.masters, memory: memory, remember: { writer.save($0) })
        heartbeat.isMemorySaved = file.isInEveryDirectory
        heartbeat.id = settings.id ?? ""
        if let role = settings.role {
            heartbeat.refuse = { role.refuse($0.own.topologyID) }
        } else if settings.masters.isGiven {
            heartbeat.refuse = { context.fail(.state(file.refusal(of: $0))) }
        }
        return (
            MasterLink(RemoteMaster(heartbeat, channels: channels, logger: context.logger)), writer
        )
    }

    /// Starts the gRPC server, and shuts the volume service down if that fails.
    private static func serve(
        _ service: VolumeService, _ link: MasterLink, _ channels: PeerChannels,
        _ settings: VolumeSettings, _ process: ProcessSettings, _ context: ServerProcess.Context
    ) async throws -> RPCServer {
        // An ephemeral HTTP port implies an ephemeral gRPC port.
        let usual = settings.ports.http == 0 ? 0 : service.port + PeerAddress.grpcOffset
        do {
            return try await VolumeRPC.start(
                service, host: process.bind,
                port: settings.ports.grpc > 0 ? settings.ports.grpc : usual, loops: context.loops,
                channels: channels, master: link.remote, logger: context.logger)
        } catch {
            await service.shutdown(grace: .zero)
            throw error
        }
    }

    /// Returns the data for the start-up report.
    func facts(_ process: ProcessSettings) -> StartFacts {
        StartFacts(
            process: process, volume: (settings, .init(http: service.port, grpc: remote.port)),
            recoverySeconds: recoverySeconds,
            volumeCount: service.store.volumes.count, recoveryLines: recoveryLines)
    }

    /// What the recovery of the volumes has reported, cut to ``recoveryLineLimit`` lines.
    var recoveryLines: [String] {
        let found = service.store.startReport.dropFirst()
        var lines = Array(found.prefix(VolumePart.recoveryLineLimit))
        if found.count > lines.count {
            lines.append("and \(found.count - lines.count) more lines, logged with -v=1")
        }
        return lines
    }

    /// Waits up to `limit` for a master to accept heartbeats, and returns whether one has.
    func joined(within limit: Duration) async -> Bool { await link.joined(within: limit) }

    /// Leaves the cluster and starts failing health checks, but keeps serving requests.
    ///
    /// - Returns: Whether the server had joined the cluster.
    @discardableResult
    func leave() async -> Bool {
        service.drain()
        // This is the last chance to ask the cluster which offset width the `.idx` files need.
        await service.learnOffsetWidth()
        return await link.leave()
    }

    /// Leaves the cluster, serves for `-preStopSeconds`, finishes requests and closes the volumes.
    func stop() async {
        push.cancel()
        offsetWidthProbe.cancel()
        recall.cancel()
        lateDisks?.cancel()
        let wasMember = await leave()
        // A restart within the process would only be longer for the pause.
        if wasMember, settings.preStopSeconds > 0, isExiting() {
            Terminal.error(
                "weed: left the cluster; serving for another \(settings.preStopSeconds) s "
                    + "(-preStopSeconds)"
            )
            try? await Task.sleep(for: .seconds(settings.preStopSeconds))
        }
        let grace = Duration.seconds(ServerProcess.graceSeconds)
        await service.endCalls(grace: grace) { [remote] in await remote.shutdown(grace: grace) }
        await service.shutdown(grace: grace)
        await channels.close()
        let stalled = service.store.abandonedDirectories
        guard !stalled.isEmpty else { return }
        Terminal.error(
            "weed: stopped without closing the volumes in \(stalled.joined(separator: ", ")): the disk "
                + "does not respond; the next start recovers them as after a crash", .error)
        _exit(1)
    }
}

extension StoreConfiguration {
    init(_ settings: VolumeSettings) {
        let floors = settings.minFreeSpace?.values.compactMap(FreeSpaceFloor.init) ?? []
        self.init(
            directories: settings.directories.enumerated().map { number, given in
                var directory = Directory(
                    path: given.path, maxVolumes: given.maxVolumes,
                    diskType: DiskTypeName.inner(given.diskType),
                    indexPath: settings.indexDirectory)
                directory.freeSpaceFloor = floors.count > 1 ? floors[number] : floors.first
                directory.keepsRoomToVacuum = floors.isEmpty
                directory.absence = given.absence
                return directory
            })
        sync = SyncMode(settings.sync)
        compactionBytesPerSecond = settings.compactionBytesPerSecond
        maintenanceBytesPerSecond = settings.maintenanceBytesPerSecond
        cachedBytesPerSecond = settings.cachedBytesPerSecond
        keepsReserveFile = true
        keepsInventory = true
        volumeLimits = VolumeLimit.ofThisProcess
        settingNames = .flags
        obstacle = settings.role?.obstacle
    }
}

extension VolumeConfiguration {
    init(_ settings: VolumeSettings, _ process: ProcessSettings) {
        self.init(store: StoreConfiguration(settings))
        isMeasured = process.isMeasured
        bindHost = process.bind
        port = settings.ports.http
        publicPort = settings.ports.readOnly == 0 ? nil : settings.ports.readOnly
        ip = process.address.host
        publicURL = settings.publicURL ?? ""
        grpcPort = settings.ports.grpc
        dataCenter = settings.dataCenter
        rack = settings.rack
        hostID = settings.hostID
        ownDisk = settings.role?.own
        scrubPeriodSeconds = settings.scrubPeriodSeconds
        store.probeSeconds = settings.diskProbeSeconds
        imageWorkers = settings.images.workers
        fixesOrientation = settings.images.fixesOrientation
        fileSizeLimit = settings.fileSizeLimit
        readMode = settings.readMode
        // A few fast disks need as many requests in flight as the cores can bring.
        diskThreads = max(diskThreads, 4 * process.threads / store.directories.count)
        deletedFileReaders = settings.deletedFileReaders
        access = process.access.control
        masters = settings.masters.addresses
        limits.idleSeconds = process.idleSeconds
        proxies = process.proxies
        version = Version.text
    }
}

extension SyncMode {
    fileprivate init(_ choice: SyncChoice) {
        switch choice {
        case .always: self = .always
        case .interval(let milliseconds): self = .interval(milliseconds: milliseconds)
        case .none: self = .none
        }
    }
}

extension FreeSpaceFloor {
    fileprivate init?(_ choice: FreeSpaceChoice) {
        switch choice {
        case .percent(let percent): self = .percent(percent)
        case .bytes(let bytes): self = .bytes(bytes)
        case .each: return nil
        }
    }
}
