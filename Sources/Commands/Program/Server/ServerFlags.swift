import Cluster
import CommandSupport
import Flags
import Master
import Volume

/// Flags of every server.
struct ProcessFlags {
    let ip: String?
    let bind: String?
    let whiteList: String
    let isInsecure: Bool
    let enforcesAccess: Bool?
    let threads: Int?
    let verbosity: Int
    let metricsPort: Int
    let metricsIP: String?
    let isLogJSON: Bool
    let accessLog: String?
    let idleTimeout: Int
    let trustedProxies: String
    let allowedHosts: String
    let optionsPath: String?

    init(_ flags: FlagReader) {
        flags.lists("whiteList", "trustedProxies", "allowedHosts")
        ip = flags.optional(
            "ip",
            """
            The address advertised to clients and peers. Default: the value of -ip.bind, else the \
            first non-loopback IPv4 address, else 127.0.0.1.
            """)
        // Treat an empty value as unset, or it would bind to all addresses.
        bind = flags.optional(
            "ip.bind", as: String.self,
            "The address to listen on. Default: the value of -ip, else all addresses."
        ).flatMap { $0.isEmpty ? nil : $0 }
        whiteList = flags.value(
            "whiteList", default: "",
            "Comma-separated IP addresses and networks (CIDR) that may write and look up volumes. "
                + "Default: this machine."
        )
        isInsecure = flags.isOn(
            "insecure",
            "Allow writes from any address if there is no white list. Default: this machine only.")
        enforcesAccess = flags.optional(
            "guard.enforce",
            """
            Whether a master refuses volume servers, filers and tools that may not write (true), or \
            serves them with a warning (false). Default: it refuses all but the volume servers that \
            it already knows, unless it has replaced a SeaweedFS master.
            """)
        threads = flags.optional(
            "threads",
            """
            Event loop threads; a master adds half as many for HTTP. Default: one per usable CPU \
            core, following affinity and cgroup limits.
            """)
        verbosity = flags.value("v", default: 0, "Log verbosity: 0, 1 or 2.")
        metricsPort = flags.value(
            "metricsPort", default: 0,
            "Port that serves Prometheus metrics at /metrics; 0 disables it.")
        metricsIP = flags.optional(
            "metricsIp", as: String.self,
            "Listen address of the metrics port. Default: the server's listen address."
        ).flatMap { $0.isEmpty ? nil : $0 }
        isLogJSON = flags.isOn(
            "log_json", "Log one JSON object per line, with UTC timestamps.")
        accessLog = flags.path(
            "accessLog",
            """
            File that gets a JSON line for each HTTP request, or - for standard output. SIGHUP \
            reopens it. Default: none.
            """
        ).flatMap { $0.isEmpty ? nil : $0 }
        idleTimeout = flags.value(
            "idleTimeout", default: 30,
            "Seconds that a connection may be idle, or a download paused.")
        trustedProxies = flags.value(
            "trustedProxies", default: "",
            """
            Comma-separated addresses and networks of reverse proxies. For their requests, the \
            white list and the logs use the client in X-Forwarded-For or Forwarded. Requests that \
            any other proxy has forwarded are not admitted.
            """)
        allowedHosts = flags.value(
            "allowedHosts", default: "",
            """
            Comma-separated further host names of this server, under which browsers may see its whole \
            status, and a GET may administer it.
            """)
        optionsPath = flags.optionsPath
        flags.takeForeignServerFlags()
    }
}

/// The volume server flags that have no prefix in `weed server`.
struct StoreFlags {
    let dir: String?
    let dataCenter: String
    let rack: String
    let hostID: String
    let sync: SyncChoice

    init(_ flags: FlagReader) {
        dir = flags.path(
            "dir", isList: true, for: .store, "Comma-separated data directories; required.")
        dataCenter = flags.value(
            "dataCenter", default: "", "This server's data center.")
        rack = flags.value("rack", default: "", "This server's rack.")
        hostID = flags.value(
            "hostId", default: "",
            "This server's machine, if servers that share it have different addresses. Default: -ip."
        )
        sync = flags.value(
            "sync", default: .always,
            """
            fsync policy: "always" (before a write is acknowledged), "interval:<ms>" (within that \
            time) or "none" (left to the operating system).
            """)
    }
}

/// The flags of a master.
struct MasterFlags {
    /// The prefix of the flag names: `master.` in `weed server`, otherwise empty.
    let prefix: String
    let port: Int
    let grpcPort: Int?
    let dir: String?
    let volumeSizeLimitMB: Int
    let defaultReplication: String
    let garbageThreshold: Double
    let peers: String
    let createsCluster: Bool
    let raft: RaftFlags
    let vacuumIntervalSeconds: Int
    let vacuumDelaySeconds: Int
    let requiresAllReplicas: Bool
    let maintenanceEffort: MaintenanceEffort
    let repairAfterSeconds: Int
    let balanceIntervalSeconds: Int
    let auditIntervalSeconds: Int
    let encodeAfterSeconds: Int
    let encodeShards: String
    let areShardsGiven: Bool
    let isHTTPDisabled: Bool
    let fileSizeLimitMB: Int?
    let metricsAddress: String
    let metricsIntervalSeconds: Int

    private static let balanceHelp =
        "Interval in seconds between checks that balance disk usage across servers; 0 disables them."
    private static let auditHelp =
        "Interval in seconds between comparisons of each volume's replicas; 0 disables them."

    init(_ flags: FlagReader, prefix: String) {
        self.prefix = prefix
        let isPart = !prefix.isEmpty
        let whose = isPart ? "The master's" : "The"
        port = flags.value(
            prefix + "port", default: 9333, "\(whose) HTTP port; 0 picks a free one.")
        grpcPort = flags.optional(
            prefix + "port.grpc",
            "\(whose) gRPC port. Default: port + 10000; any other must also be given in -peers.")
        dir = flags.path(
            isPart ? "master.dir" : "mdir", or: isPart ? "mdir" : nil, for: .store,
            "Directory of the master's state"
                + (isPart ? ". Default: the -dir that has it, or else the first." : "; required.")
        ).flatMap { $0.isEmpty ? nil : $0 }
        volumeSizeLimitMB = flags.value(
            prefix + "volumeSizeLimitMB", default: 30720,
            "Volume size limit in megabytes; a larger volume accepts no new files.")
        defaultReplication = flags.value(
            prefix + "defaultReplication", default: "",
            "Replication setting (xyz) for requests that specify none, which the masters store. "
                + "Default: the stored one, else 000, or 002 for a new cluster of three machines.")
        garbageThreshold = flags.value(
            prefix + "garbageThreshold", or: isPart ? "garbageThreshold" : nil, default: 0.3,
            "Garbage ratio, 0 to 1, above which a volume is vacuumed.")
        flags.lists(prefix + "peers")
        peers = flags.value(
            prefix + "peers", default: "",
            """
            Comma-separated masters of the cluster, or "none" for a single master. A new cluster \
            forms when the list includes this master and all listed masters respond; otherwise \
            this master joins their cluster.
            """)
        createsCluster = flags.isOn(
            prefix + "newCluster",
            "Create a cluster although the data beside the master belongs to one. Use it for one "
                + "start, after the state of all masters is lost.")
        raft = RaftFlags(flags, prefix: prefix)
        vacuumIntervalSeconds = flags.value(
            prefix + "vacuumIntervalSeconds", default: 840,
            "Interval in seconds between vacuum checks; 0 disables them.")
        vacuumDelaySeconds = flags.value(
            prefix + "vacuumDelaySeconds", default: MasterConfiguration.usualVacuumDelaySeconds,
            "Seconds for which automatic vacuums, encodes and tiering keep what was deleted, so that "
                + "it can be brought back.")
        requiresAllReplicas = flags.isOn(
            prefix + "requireAllReplicas",
            "Refuse uploads that would get two of three replicas until a server returns.")
        maintenanceEffort = flags.value(
            prefix + "maintenanceEffort", default: .normal,
            "How many disks repairs, moves, vacuums and encodes use at once: low, normal or high.")
        repairAfterSeconds = flags.value(
            prefix + "repairAfterSeconds", default: 900,
            """
            Seconds a volume may be under-replicated before it is repaired, at least 60; 0 \
            disables repair.
            """)
        balanceIntervalSeconds = flags.value(
            prefix + "balanceIntervalSeconds", default: 600, MasterFlags.balanceHelp)
        auditIntervalSeconds = flags.value(
            prefix + "auditIntervalSeconds", default: 21_600, MasterFlags.auditHelp)
        encodeAfterSeconds = flags.value(
            prefix + "encodeAfterSeconds", default: 0,
            "Erasure-code full volumes after this many seconds without uploads; 0 disables that."
        )
        encodeShards = flags.value(
            prefix + "encodeShards", default: "10+4",
            "Data and parity shards for that policy, and for weed volume encode without -shards.")
        areShardsGiven = flags.isSet(prefix + "encodeShards")
        isHTTPDisabled = flags.isOn(
            "disableHttp",
            "Serve only health and cluster routes over HTTP\(isPart ? " on the master" : "").")
        fileSizeLimitMB = flags.optional(
            prefix + "fileSizeLimitMB",
            "Maximum file size for /submit, in megabytes. Default: the volume servers' limit.")
        metricsAddress = flags.value(
            prefix + "metrics.address", default: "",
            "host:port or URL of a Prometheus push gateway for master and volume server metrics."
        )
        metricsIntervalSeconds = flags.value(
            prefix + "metrics.intervalSeconds", default: 15, "Metrics push interval in seconds.")
        flags.takeForeignMasterFlags(prefix: prefix)
    }
}

/// The flags of a volume server.
struct VolumeFlags {
    /// The prefix of the flag names: `volume.` in `weed server`, otherwise empty.
    let prefix: String
    let port: Int
    let grpcPort: Int?
    let publicPort: Int
    var publicURL: String?
    let id: String?
    let max: String?
    let indexDirectory: String?
    let disk: String
    let readMode: ReadMode
    let readDeleted: DeletedFileReaders
    let offsetBytes: Int
    let fileSizeLimitMB: Int
    let compactionMBps: Int
    let maintenanceMBps: Int
    let scrubPeriodSeconds: Int
    let diskProbeSeconds: Int
    let cachedUploadMBps: Int
    let preStopSeconds: Int
    let images: ImageFlags
    let minFreeSpace: FreeSpaceChoice?
    let minFreeSpacePercent: FreeSpaceChoice?

    private static let maintenanceHelp = """
        Combined rate limit in MB/s for compaction, volume copies, verification and the scrub, \
        reduced to a quarter while serving clients; 0 is unlimited.
        """
    private static let scrubHelp =
        "Seconds within which every record is read from disk and verified; 0 disables the scrub."
    private static let minFreeSpaceHelp = """
        Free space below which a directory takes no writes: percent, or 10GiB; one value, or one per \
        directory. Default: 1% plus the room to delete files and vacuum.
        """

    init(_ flags: FlagReader, prefix: String, _ store: StoreFlags) {
        self.prefix = prefix
        // These flags have an item for each directory, so with one directory they are no lists.
        if CommaList.items(store.dir ?? "").count > 1 {
            for name in ["max", "disk", "minFreeSpace", "minFreeSpacePercent"] {
                flags.lists(prefix + name)
            }
        }
        let isPart = !prefix.isEmpty
        let whose = isPart ? "The volume server's" : "The"
        port = flags.value(
            prefix + "port", default: 8080, "\(whose) HTTP port; 0 picks a free one.")
        grpcPort = flags.optional(
            prefix + "port.grpc", "\(whose) gRPC port. Default: port + 10000.")
        publicPort = flags.value(
            prefix + "port.public", default: 0, "An additional read-only HTTP port; 0 disables it.")
        publicURL = flags.optional(
            prefix + "publicUrl",
            "Public host:port or URL for clients. Default: the advertised address and port.")
        id = flags.optional(
            prefix + "id",
            "\(isPart ? whose : "The server's") id. Default: a persistent id in its directory.")
        max = flags.optional(
            prefix + "max",
            """
            Maximum number of volumes per directory, comma-separated; 0 derives it from free \
            space. Default: 8, raised on demand.
            """)
        indexDirectory = flags.path(
            prefix + "dir.idx", for: .store,
            "A separate directory for indexes. Default: the data directories.")
        disk = flags.value(
            prefix + "disk", default: "",
            "Disk type per directory, comma-separated: hdd, ssd.")
        readMode = flags.value(
            prefix + "readMode", default: .proxy,
            "How to serve reads of volumes on other servers: local, proxy or redirect.")
        readDeleted = flags.value(
            prefix + "readDeleted", default: .writers,
            "Who may read a deleted file with ?readDeleted=true: writers, or anyone.")
        offsetBytes = flags.value(
            prefix + "offsetBytes", default: 0,
            "Index format for SeaweedFS, if the volumes do not show it: 4, or 5 for its large-disk "
                + "builds; 0 asks the cluster.")
        fileSizeLimitMB = flags.value(
            prefix + "fileSizeLimitMB", default: 256,
            "Maximum file size in megabytes. Values above 2047, the most that fits, count as 2047.")
        compactionMBps = flags.value(
            prefix + "compactionMBps", default: 0,
            "Compaction rate limit in MB/s; 0 is unlimited.")
        maintenanceMBps = flags.value(
            prefix + "maintenanceMBps", default: 0, VolumeFlags.maintenanceHelp)
        scrubPeriodSeconds = flags.value(
            prefix + "scrubPeriodSeconds", default: 1_209_600, VolumeFlags.scrubHelp)
        diskProbeSeconds = flags.value(
            prefix + "diskProbeSeconds", default: 20,
            """
            Seconds between test reads of each data directory, which find a failed disk while it is \
            idle. With 0, a disk is tested only after an error, and can sleep.
            """)
        cachedUploadMBps = flags.value(
            prefix + "cachedUploadMBps", default: 200,
            """
            Write rate in MB/s above which uploads of 512 KiB to 8 MiB bypass the page cache, so \
            that they do not evict cached reads. Larger synced uploads and copies of volumes \
            always bypass it; 0 turns direct writes off.
            """)
        preStopSeconds = flags.value(
            prefix + "preStopSeconds", default: isPart ? 0 : 10,
            "Seconds to keep serving after leaving the cluster at shutdown."
                + (isPart ? " Default: 0, as the master stops too; 10 in weed volume." : ""))
        minFreeSpace = flags.optional(prefix + "minFreeSpace", VolumeFlags.minFreeSpaceHelp)
        minFreeSpacePercent = flags.optional(
            prefix + "minFreeSpacePercent",
            "Minimum free space as a percentage; see -minFreeSpace.")
        images = ImageFlags(flags, prefix: prefix)
        flags.takeForeignVolumeFlags(prefix: prefix)
    }
}
