internal import ClusterClient
internal import Flags
internal import Model
internal import Needles
internal import Platform
internal import Raft
internal import Security

/// What every server was told, checked.
struct ProcessSettings: Sendable {
    /// The address told to clients, and why that one.
    var address: AdvertisedAddress
    /// Whether somebody said so.
    var isAddressGiven: Bool
    /// The address to listen on.
    var bind: String
    /// Who may do what.
    var access: AccessSettings
    /// Seconds a connection may stay idle.
    var idleSeconds: Int
    /// Event loops.
    var threads: Int
    /// Where `/metrics` is answered.
    var metrics: MetricsPort

    /// Checks the flags; the errors say which one and what it takes.
    init(_ flags: ProcessFlags, idleTimeout: Int) throws {
        let ip = flags.ip.map(AdvertisedAddress.bare)
        let listen = flags.bind.map(AdvertisedAddress.bare)
        address = try AdvertisedAddress.choose(flag: ip, bind: listen)
        isAddressGiven = flags.ip != nil
        // A guessed address is not all that this machine has: others say localhost.
        bind = listen ?? ip ?? (address.host.contains(":") ? "::" : "0.0.0.0")
        access = try AccessSettings(
            flags, ownAddress: address.host, security: SecurityFile.monitor().current)
        metrics = MetricsPort(
            host: flags.metricsIP.map(AdvertisedAddress.bare) ?? bind,
            port: try Checked.port(flags.metricsPort, "metricsPort"))
        idleSeconds = try Checked.seconds(idleTimeout, "idleTimeout", 1...86_400)
        threads = flags.threads ?? Processors.threads
        guard (1...Checked.threadLimit).contains(threads) else {
            throw UsageError("-threads=\(threads) must be from 1 to \(Checked.threadLimit)")
        }
    }
}

/// What a master was told, checked.
struct MasterSettings: Sendable {
    /// Where its state lives.
    var directory: String
    /// Its ports.
    var ports: (http: Int, grpc: Int)
    /// Bytes above which a volume takes no new files.
    var volumeSizeLimit: UInt64
    /// Copies when a request does not say.
    var defaultReplication: ReplicaPlacement
    /// The share of garbage from which a volume is compacted.
    var garbageThreshold: Double
    /// Seconds between two looks for garbage; 0 is never.
    var vacuumIntervalSeconds: Int
    /// Seconds that a volume may lack a copy; 0 for ever.
    var repairAfterSeconds: Int
    /// Seconds between two looks whether servers differ; 0 is never.
    var balanceIntervalSeconds: Int
    /// Seconds between comparisons of replicas; 0 is never.
    var auditIntervalSeconds: Int
    /// Whether it answers only health and cluster paths.
    var isHTTPDisabled: Bool
    /// Largest file that it passes on, in bytes; `nil` leaves it to the volume servers.
    var fileSizeLimit: UInt64?
    /// Where it and its volume servers send metrics.
    var metricsGateway: MetricsGateway?
    /// The other masters it looks for.
    var peers: PeerList
    /// The election timeout and heartbeat interval to start from.
    var raft: RaftSettings
    /// Those of them whose gRPC port is not the usual one.
    var unusualPeers: [PeerAddress]

    /// Checks the flags; the errors say which one and what it takes.
    init(_ flags: MasterFlags, _ process: ProcessSettings, directory: String) throws {
        let prefix = flags.prefix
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
            defaultReplication = try ReplicaPlacement(parsing: flags.defaultReplication)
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
        repairAfterSeconds = flags.repairAfterSeconds
        if repairAfterSeconds != 0 {
            _ = try Checked.seconds(
                repairAfterSeconds, "\(prefix)repairAfterSeconds", 60...31_536_000)
        }
        auditIntervalSeconds = try Checked.seconds(
            flags.auditIntervalSeconds, "\(prefix)auditIntervalSeconds", 0...31_536_000)
        balanceIntervalSeconds = try Checked.seconds(
            flags.balanceIntervalSeconds, "\(prefix)balanceIntervalSeconds", 0...31_536_000)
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
        }
        raft = try RaftSettings(flags.raft)
        peers = try Checked.peers(flags.peers, "\(prefix)peers")
        unusualPeers = Checked.list(flags.peers).compactMap { PeerAddress(argument: $0[...]) }
            .filter { $0.grpcPort != $0.port + PeerAddress.grpcOffset }
    }
}

/// What a volume server was told, checked.
struct VolumeSettings: Sendable {
    /// Where volumes live.
    var directories: [Directory]
    /// Where indexes live; `nil` is beside the data files.
    var indexDirectory: String?
    /// Whether no `-dir` was given.
    var directoriesAreDefault: Bool
    /// Its ports; `readOnly` 0 is none.
    var ports: (http: Int, grpc: Int, readOnly: Int)
    /// `host:port` as clients reach it; `nil` is address and port.
    var publicURL: String?
    /// Its name in the cluster; `nil` is address and port.
    var id: String?
    /// Largest file taken, in bytes.
    var fileSizeLimit: UInt64
    /// Bytes a second that compaction may copy; 0 is no limit.
    var compactionBytesPerSecond: Int
    /// The same for all maintenance together.
    var maintenanceBytesPerSecond: Int
    /// Seconds within which every record is verified; 0 is never.
    var scrubPeriodSeconds: Int
    /// Bytes a second above which large uploads are written past the page cache; 0 is no limit.
    var cachedBytesPerSecond: Int
    /// What happens to reads of volumes elsewhere.
    var readMode: ReadModeChoice
    /// When answers may leave.
    var sync: SyncChoice
    /// Where it stands.
    var dataCenter: String
    /// Where it stands.
    var rack: String
    /// The masters it joins.
    var masters: MasterList
    /// Seconds it goes on serving after it has left the cluster.
    var preStopSeconds: Int
    /// Free space below which a directory takes no writes; `nil` leaves room to vacuum.
    var minFreeSpace: FreeSpaceChoice?
    /// What it does with images.
    var images: ImageSettings

    /// A directory of volumes.
    struct Directory: Sendable, Equatable {
        /// Where it is.
        var path: String
        /// Most volumes it takes; 0 goes by the free space, ``Needles/StoreConfiguration/Directory/asNeeded``
        /// by nothing but the need.
        var maxVolumes: Int
        /// `hdd`, `ssd` or a tag; empty for `hdd`.
        var diskType: String
    }

    /// Checks the flags; the errors say which one and what it takes.
    init(_ flags: VolumeFlags, _ store: StoreFlags, masters: MasterList) throws {
        let prefix = flags.prefix
        directoriesAreDefault = store.dir == nil
        directories = try VolumeSettings.directories(flags, store)
        indexDirectory = flags.indexDirectory
        ports = try (
            Checked.port(flags.port, "\(prefix)port"),
            Checked.grpcPort(flags.grpcPort, "\(prefix)port.grpc", beside: flags.port),
            Checked.port(flags.publicPort, "\(prefix)port.public")
        )
        try Checked.distinct([
            ("\(prefix)port", ports.http), ("\(prefix)port.grpc", ports.grpc),
            ("\(prefix)port.public", ports.readOnly == ports.http ? 0 : ports.readOnly),
        ])
        publicURL = try Checked.publicURL(flags.publicURL ?? "", "\(prefix)publicUrl")
        id = flags.id.flatMap { $0.isEmpty ? nil : $0 }
        fileSizeLimit = min(
            try Checked.megabytes(flags.fileSizeLimitMB, "\(prefix)fileSizeLimitMB"),
            Checked.fileSizeLimit)
        compactionBytesPerSecond = try VolumeSettings.pace(
            flags.compactionMBps, "\(prefix)compactionMBps")
        maintenanceBytesPerSecond = try VolumeSettings.pace(
            flags.maintenanceMBps, "\(prefix)maintenanceMBps")
        scrubPeriodSeconds = try Checked.seconds(
            flags.scrubPeriodSeconds, "\(prefix)scrubPeriodSeconds", 0...31_536_000)
        cachedBytesPerSecond = try VolumeSettings.pace(
            flags.cachedUploadMBps, "\(prefix)cachedUploadMBps")
        readMode = flags.readMode
        sync = store.sync
        dataCenter = store.dataCenter
        rack = store.rack
        self.masters = masters
        preStopSeconds = try Checked.seconds(
            flags.preStopSeconds, "\(prefix)preStopSeconds", 0...3600)
        images = try ImageSettings(flags.images, prefix: prefix)
        minFreeSpace = flags.minFreeSpace ?? flags.minFreeSpacePercent
        let name = flags.minFreeSpace == nil ? "minFreeSpacePercent" : "minFreeSpace"
        try Checked.count(minFreeSpace?.values.count ?? 1, prefix + name, directories.count)
    }

    private static func pace(_ megabytes: Int, _ flag: String) throws -> Int {
        guard (0...1_000_000).contains(megabytes) else {
            throw UsageError("-\(flag) must be 0 (no limit) to 1000000")
        }
        return megabytes << 20
    }

    private static func directories(
        _ flags: VolumeFlags, _ store: StoreFlags
    ) throws -> [Directory] {
        let paths = store.dir.map(Checked.list) ?? [PosixDisk.temporaryDirectory]
        guard (1...Checked.directoryLimit).contains(paths.count) else {
            throw UsageError(
                "-dir lists \(paths.count) directories; expected 1 to \(Checked.directoryLimit)")
        }
        guard Set(paths).count == paths.count else {
            throw UsageError(
                "-dir lists a directory twice: \(paths.joined(separator: ","))")
        }
        let asNeeded = [StoreConfiguration.Directory.asNeeded]
        let limits =
            try flags.max.map(Checked.list)?.map { text in
                guard let value = Int(text), (0...1_000_000).contains(value) else {
                    throw UsageError(
                        "-\(flags.prefix)max: \"\(text)\" is not a number of volumes, 0 or more")
                }
                return value
            } ?? asNeeded
        try Checked.count(limits.count, "\(flags.prefix)max", paths.count)
        let types = Checked.list(flags.disk)
        if !types.isEmpty { try Checked.count(types.count, "\(flags.prefix)disk", paths.count) }
        return paths.enumerated().map { index, path in
            Directory(
                path: path, maxVolumes: limits.count == 1 ? limits[0] : limits[index],
                diskType: types.isEmpty ? "" : types.count == 1 ? types[0] : types[index])
        }
    }
}
