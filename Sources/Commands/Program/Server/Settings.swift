import Cluster
import ClusterClient
import CommandSupport
import Flags
import HTTPServer
import Model
import Needles
import Platform
import Raft
import Security
import Sockets
import Volume

/// The validated settings common to all server commands.
struct ProcessSettings: Sendable {
    var address: AdvertisedAddress
    /// Whether `-ip` was set explicitly.
    var isAddressGiven: Bool
    /// The address to listen on.
    var bind: String
    var access: AccessSettings
    /// Seconds a connection may stay idle.
    var idleSeconds: Int
    var proxies: TrustedProxies
    /// The number of event loop threads.
    var threads: Int
    var metrics: MetricsPort
    /// Whether metrics are served, at this process's port or at its parent's.
    let isMeasured: Bool
    /// The path of the access log, if there is one.
    var accessLog: String?

    init(_ flags: ProcessFlags) throws {
        let ip = flags.ip.map(AdvertisedAddress.bare)
        let listen = flags.bind.map(AdvertisedAddress.bare)
        if let listen { try HostSetting.checkListening(listen, "ip.bind") }
        if let host = flags.metricsIP {
            try HostSetting.checkListening(AdvertisedAddress.bare(host), "metricsIp")
        }
        address = try AdvertisedAddress.choose(flag: ip, bind: listen)
        isAddressGiven = flags.ip != nil
        // If neither `-ip.bind` nor `-ip` is set, listen on all addresses, so that localhost works
        // too.
        bind = listen ?? ip ?? (address.host.contains(":") ? "::" : "0.0.0.0")
        access = try AccessSettings(
            flags, ownAddress: address.host, security: SecurityFile.monitor().current)
        metrics = MetricsPort(
            host: flags.metricsIP.map(AdvertisedAddress.bare) ?? bind,
            port: try Checked.port(flags.metricsPort, "metricsPort"))
        isMeasured = metrics.port > 0
        accessLog = flags.accessLog
        try OutputPath.check(accessLog ?? "", flag: "accessLog")
        idleSeconds = try Checked.seconds(flags.idleTimeout, "idleTimeout", 1...86_400)
        proxies = TrustedProxies(
            try Checked.whiteList(flags.trustedProxies, flag: "trustedProxies").compactMap {
                IPNetwork($0)
            })
        threads = flags.threads ?? Processors.threads
        guard (1...Processors.threadLimit).contains(threads) else {
            throw UsageError("-threads=\(threads) must be from 1 to \(Processors.threadLimit)")
        }
    }

    /// Throws if the metrics would be served on one of the server's other ports.
    func checkMetricsPort(beside ports: [(flag: String, port: Int)]) throws {
        guard metrics.host == bind else { return }
        for port in ports { try Checked.distinct([port, ("metricsPort", metrics.port)]) }
    }
}

/// The validated settings of a master.
struct MasterSettings: Sendable {
    /// The directory of the master's state.
    var directory: String
    var ports: (http: Int, grpc: Int)
    /// The size in bytes above which a volume is assigned no new files.
    var volumeSizeLimit: UInt64
    /// The replication for requests that specify none.
    var defaultReplication: ReplicaPlacement?
    /// The setting that `-eachDisk` implies.
    var impliedReplication: ReplicaPlacement?
    /// The garbage ratio above which a volume is vacuumed.
    var garbageThreshold: Double
    /// The interval between vacuum checks; 0 disables them.
    var vacuumIntervalSeconds: Int
    /// How long automatic jobs keep deleted files.
    var vacuumDelaySeconds: Int
    var requiresAllReplicas: Bool
    var maintenanceEffort: MaintenanceEffort
    /// How long a replica may be missing before it is replaced; 0 disables repair.
    var repairAfterSeconds: Int
    /// The interval between balance checks; 0 disables them.
    var balanceIntervalSeconds: Int
    /// The interval between comparisons of a volume's replicas; 0 disables them.
    var auditIntervalSeconds: Int
    /// How long a full volume must be unchanged before it is erasure-coded; 0 disables that.
    var encodeAfterSeconds: Int
    var encodeRatio: ShardRatio
    /// Whether HTTP serves only the health and cluster routes.
    var isHTTPDisabled: Bool
    /// The maximum file size for `/submit`, in bytes; `nil` leaves the limit to the volume servers.
    var fileSizeLimit: UInt64?
    /// The Prometheus push gateway for the master and its volume servers.
    var metricsGateway: MetricsGateway?
    /// The masters listed in `-peers`.
    var peers: PeerList
    /// The Raft settings, including the initial election timeout and heartbeat interval.
    var raft: RaftSettings
    /// The peers whose gRPC port is not the default.
    var peersWithCustomGRPCPort: [PeerAddress]
    var founding: FoundingGuard
    /// Whether the same process runs an S3 gateway.
    var hasGateway = false

    /// The masters in `-peers`, with their gRPC ports.
    var listedMasters: [PeerAddress] {
        peers.addresses.compactMap { PeerAddress($0) }.map { peer in
            peersWithCustomGRPCPort.first { $0 == peer } ?? peer
        }
    }

    /// Validates the flags; `data` has the directories of the same process's volume server.
    init(_ flags: MasterFlags, _ process: ProcessSettings, directory: String, data: [String] = [])
        throws
    {
        let prefix = flags.prefix
        founding = FoundingGuard(
            dataDirectories: data + [directory], prefix: prefix,
            isAllowed: flags.createsCluster)
        self.directory = directory
        ports = try (
            Checked.port(flags.port, "\(prefix)port"),
            Checked.grpcPort(flags.grpcPort, "\(prefix)port.grpc", beside: flags.port)
        )
        try Checked.distinct([
            ("\(prefix)port", ports.http), ("\(prefix)port.grpc", ports.grpc),
        ])
        volumeSizeLimit = try Checked.megabytes(
            flags.volumeSizeLimitMB, "\(prefix)volumeSizeLimitMB")
        do {
            defaultReplication =
                flags.defaultReplication.isEmpty
                ? nil : try ReplicaPlacement(parsing: flags.defaultReplication)
        } catch {
            throw UsageError(
                "-\(prefix)defaultReplication: \(error.description); expected three digits, such as 001"
            )
        }
        garbageThreshold = flags.garbageThreshold
        guard (0...1).contains(garbageThreshold) else {
            throw UsageError(
                "-\(prefix)garbageThreshold=\(garbageThreshold) must be from 0 to 1")
        }
        vacuumIntervalSeconds = try Checked.seconds(
            flags.vacuumIntervalSeconds, "\(prefix)vacuumIntervalSeconds", 0...31_536_000)
        vacuumDelaySeconds = try Checked.seconds(
            flags.vacuumDelaySeconds, "\(prefix)vacuumDelaySeconds",
            0...Int(DeleteLog.reportedSeconds))
        requiresAllReplicas = flags.requiresAllReplicas
        maintenanceEffort = flags.maintenanceEffort
        repairAfterSeconds = flags.repairAfterSeconds
        if repairAfterSeconds != 0 {
            _ = try Checked.seconds(
                repairAfterSeconds, "\(prefix)repairAfterSeconds", 60...31_536_000)
        }
        auditIntervalSeconds = try Checked.seconds(
            flags.auditIntervalSeconds, "\(prefix)auditIntervalSeconds", 0...31_536_000)
        balanceIntervalSeconds = try Checked.seconds(
            flags.balanceIntervalSeconds, "\(prefix)balanceIntervalSeconds", 0...31_536_000)
        encodeAfterSeconds = try Checked.seconds(
            flags.encodeAfterSeconds, "\(prefix)encodeAfterSeconds", 0...315_360_000)
        guard let ratio = ShardRatio(parsing: flags.encodeShards.filter { $0 != " " }) else {
            throw UsageError(
                "-\(prefix)encodeShards=\(flags.encodeShards) must be the numbers of data and parity "
                    + "shards, such as 10+4, and at most \(ShardRatio.totalLimit) together")
        }
        encodeRatio = ratio
        isHTTPDisabled = flags.isHTTPDisabled
        fileSizeLimit = try flags.fileSizeLimitMB.map {
            min(try Checked.megabytes($0, "\(prefix)fileSizeLimitMB"), Checked.fileSizeLimit)
        }
        if !flags.metricsAddress.isEmpty {
            let seconds = try Checked.seconds(
                flags.metricsIntervalSeconds, "\(prefix)metrics.intervalSeconds", 1...86_400)
            metricsGateway = MetricsGateway(address: flags.metricsAddress, intervalSeconds: seconds)
            guard metricsGateway != nil else {
                throw UsageError(
                    "-\(prefix)metrics.address=\(flags.metricsAddress) is not the address of a "
                        + "push gateway: use [http[s]://]host[:port][/path]"
                )
            }
            try HostSetting.checkHost(of: flags.metricsAddress, "\(prefix)metrics.address")
        }
        raft = try RaftSettings(flags.raft)
        peers = try Checked.peers(flags.peers, "\(prefix)peers")
        peersWithCustomGRPCPort = CommaList.items(flags.peers).compactMap {
            PeerAddress(argument: $0[...])
        }
        .filter { $0.grpcPort != $0.port + PeerAddress.grpcOffset }
    }
}

/// The validated settings of a volume server.
struct VolumeSettings: Sendable {
    var directories: [Directory]
    /// The directory for indexes, or `nil` to keep them with the data files.
    var indexDirectory: String?
    /// Whether no `-dir` was given.
    var directoriesAreDefault: Bool
    var ports: VolumePorts
    /// The address given to clients, or `nil` for the advertised host and port.
    var publicURL: String?
    /// The server's id from `-id`, or `nil` for the default.
    var id: String?
    /// The maximum upload size in bytes.
    var fileSizeLimit: UInt64
    /// The rate limit for compaction; 0 is unlimited.
    var compactionBytesPerSecond: Int
    /// The combined rate limit for all maintenance; 0 is unlimited.
    var maintenanceBytesPerSecond: Int
    /// The period within which every record is verified; 0 disables the scrub.
    var scrubPeriodSeconds: Int
    var diskProbeSeconds: Int
    /// The write rate above which large uploads bypass the page cache; 0 is unlimited.
    var cachedBytesPerSecond: Int
    /// How to serve reads of volumes on other servers.
    var readMode: ReadMode
    var deletedFileReaders: DeletedFileReaders
    var offsetWidth: OffsetWidth?
    /// The fsync policy.
    var sync: SyncChoice
    var dataCenter: String
    var rack: String
    var hostID: String
    var masters: MasterList
    /// How long to keep serving after leaving the cluster at shutdown.
    var preStopSeconds: Int
    /// The free space below which writes stop; `nil` means 1% plus the room for a vacuum.
    var minFreeSpace: FreeSpaceChoice?
    var images: ImageSettings
    /// Set in the process of a ``DiskServer``.
    var role: DiskServer.Role?

    /// The data directories and the index directory.
    var allDirectories: [String] { directories.map(\.path) + (indexDirectory.map { [$0] } ?? []) }

    /// A directory of volumes.
    struct Directory: Sendable, Equatable {
        var path: String
        /// The maximum number of volumes.
        ///
        /// With 0, the limit is derived from the free space. With
        /// ``Needles/StoreConfiguration/Directory/asNeeded``, the limit is raised on demand.
        var maxVolumes: Int
        /// The disk type: `hdd`, `ssd` or a custom tag; empty means `hdd`.
        var diskType: String
        /// Why the server runs without the directory, if its disk is away.
        var absence: String?
    }

    init(_ flags: VolumeFlags, _ store: StoreFlags, masters: MasterList) throws {
        let prefix = flags.prefix
        directoriesAreDefault = store.dir == nil
        directories = try VolumeSettings.directories(flags, store)
        indexDirectory = flags.indexDirectory
        ports = try VolumePorts(
            http: Checked.port(flags.port, "\(prefix)port"),
            grpc: Checked.grpcPort(flags.grpcPort, "\(prefix)port.grpc", beside: flags.port),
            readOnly: Checked.port(flags.publicPort, "\(prefix)port.public"))
        try Checked.distinct(ports.named(prefix: prefix))
        publicURL = try Checked.publicURL(flags.publicURL ?? "", "\(prefix)publicUrl")
        id = try flags.id.flatMap { $0.isEmpty ? nil : try Checked.name($0, "\(prefix)id") }
        fileSizeLimit = min(
            try Checked.megabytes(flags.fileSizeLimitMB, "\(prefix)fileSizeLimitMB"),
            Checked.fileSizeLimit)
        compactionBytesPerSecond = try VolumeSettings.rateLimit(
            flags.compactionMBps, "\(prefix)compactionMBps")
        maintenanceBytesPerSecond = try VolumeSettings.rateLimit(
            flags.maintenanceMBps, "\(prefix)maintenanceMBps")
        scrubPeriodSeconds = try Checked.seconds(
            flags.scrubPeriodSeconds, "\(prefix)scrubPeriodSeconds", 0...31_536_000)
        diskProbeSeconds = try Checked.seconds(
            flags.diskProbeSeconds, "\(prefix)diskProbeSeconds", 0...31_536_000)
        cachedBytesPerSecond = try VolumeSettings.rateLimit(
            flags.cachedUploadMBps, "\(prefix)cachedUploadMBps")
        readMode = flags.readMode
        deletedFileReaders = flags.readDeleted
        offsetWidth = OffsetWidth(rawValue: flags.offsetBytes)
        if offsetWidth == nil, flags.offsetBytes != 0 {
            throw UsageError("-\(prefix)offsetBytes must be 4 or 5, or 0 to ask the cluster")
        }
        sync = store.sync
        dataCenter = try Checked.name(store.dataCenter, "dataCenter")
        rack = try Checked.name(store.rack, "rack")
        hostID = try Checked.name(store.hostID, "hostId")
        try HostSetting.check(masters.masters, "master")
        self.masters = masters
        preStopSeconds = try Checked.seconds(
            flags.preStopSeconds, "\(prefix)preStopSeconds", 0...3600)
        images = try ImageSettings(flags.images, prefix: prefix)
        minFreeSpace = flags.minFreeSpace ?? flags.minFreeSpacePercent
        let name = flags.minFreeSpace == nil ? "minFreeSpacePercent" : "minFreeSpace"
        try Checked.count(minFreeSpace?.values.count ?? 1, prefix + name, directories.count)
    }

    private static func rateLimit(_ megabytes: Int, _ flag: String) throws -> Int {
        guard (0...1_000_000).contains(megabytes) else {
            throw UsageError("-\(flag) must be 0 (no limit) to 1000000")
        }
        return megabytes << 20
    }

    private static func directories(
        _ flags: VolumeFlags, _ store: StoreFlags
    ) throws -> [Directory] {
        let paths = store.dir.map(CommaList.items) ?? [PosixDisk.temporaryDirectory]
        guard (1...Checked.directoryLimit).contains(paths.count) else {
            throw UsageError(
                "-dir lists \(paths.count) directories; expected 1 to \(Checked.directoryLimit)")
        }
        guard Set(paths).count == paths.count else {
            throw UsageError(
                "-dir lists a directory twice: \(paths.joined(separator: ","))")
        }
        let asNeeded = [StoreConfiguration.Directory.asNeeded]
        let counts = try flags.max.map {
            try Checked.perDirectory($0, "\(flags.prefix)max", paths.count, example: "100,0")
        }
        let limits =
            try counts?.map { text in
                guard let value = Int(text), (0...1_000_000).contains(value) else {
                    throw UsageError(
                        "-\(flags.prefix)max: \"\(text)\" is not a number of volumes, 0 or more")
                }
                return value
            } ?? asNeeded
        try Checked.count(limits.count, "\(flags.prefix)max", paths.count)
        let types = try Checked.perDirectory(
            flags.disk, "\(flags.prefix)disk", paths.count, example: "hdd,ssd"
        ).map { try Checked.name($0, "\(flags.prefix)disk") }
        if !types.isEmpty { try Checked.count(types.count, "\(flags.prefix)disk", paths.count) }
        return paths.enumerated().map { index, path in
            Directory(
                path: path, maxVolumes: limits.count == 1 ? limits[0] : limits[index],
                diskType: types.isEmpty ? "" : types.count == 1 ? types[0] : types[index])
        }
    }
}
