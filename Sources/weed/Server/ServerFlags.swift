internal import Flags

/// Flags of every server.
struct ProcessFlags {
    let ip: String?
    let bind: String?
    let whiteList: String
    let isInsecure: Bool
    let threads: Int?
    let verbosity: Int
    let metricsPort: Int
    let metricsIP: String?
    let isLogJSON: Bool

    init(_ flags: FlagReader) {
        ip = flags.optional(
            "ip",
            """
            The address told to clients. Default: that of -ip.bind, else the first IPv4 address that \
            is not loopback, else 127.0.0.1.
            """)
        // an empty address would mean every address
        bind = flags.optional(
            "ip.bind", as: String.self,
            "The address to listen on. Default: the value of -ip, else every address."
        ).flatMap { $0.isEmpty ? nil : $0 }
        whiteList = flags.value(
            "whiteList", default: "",
            "Addresses and networks (CIDR), separated by commas, that may write. Default: this machine."
        )
        isInsecure = flags.isOn(
            "insecure",
            "Let everybody write when there is no white list. Default: this machine only.")
        threads = flags.optional(
            "threads",
            """
            Event loop threads; a master has half as many more for HTTP. Default: one per processor \
            core.
            """)
        verbosity = flags.value("v", default: 0, "How much to log: 0, 1 or 2.")
        metricsPort = flags.value(
            "metricsPort", default: 0,
            "A port that answers /metrics for Prometheus. Default: none.")
        metricsIP = flags.optional(
            "metricsIp", as: String.self, "The address of that port. Default: the one listened on."
        ).flatMap { $0.isEmpty ? nil : $0 }
        isLogJSON = flags.isOn(
            "log_json", "Log a JSON object on each line, with the time in UTC.")
        flags.takeForeignServerFlags()
    }
}

/// Flags of everything that keeps volumes.
struct StoreFlags {
    let dir: String?
    let dataCenter: String
    let rack: String
    let idleTimeout: Int
    let sync: SyncChoice

    init(_ flags: FlagReader) {
        dir = flags.optional(
            "dir",
            "Directories for volumes, separated by commas. Default: the temporary directory.")
        dataCenter = flags.value(
            "dataCenter", default: "", "The data center this server stands in.")
        rack = flags.value("rack", default: "", "The rack this server stands in.")
        idleTimeout = flags.value(
            "idleTimeout", default: 30, "Seconds a connection may stay idle.")
        sync = flags.value(
            "sync", default: .always,
            """
            When an answer to a write may leave: "always" (on disk first), "interval:<ms>" \
            (on disk within that time), "none" (the system decides).
            """)
    }
}

/// Flags of a master, which `weed server` has with a prefix.
struct MasterFlags {
    /// What stands before their names, `master.` or nothing.
    let prefix: String
    let port: Int
    let grpcPort: Int?
    let dir: String?
    let volumeSizeLimitMB: Int
    let defaultReplication: String
    let garbageThreshold: Double
    let peers: String
    let raft: RaftFlags
    let vacuumIntervalSeconds: Int
    let repairAfterSeconds: Int
    let balanceIntervalSeconds: Int
    let isHTTPDisabled: Bool
    let fileSizeLimitMB: Int?
    let metricsAddress: String
    let metricsIntervalSeconds: Int

    init(_ flags: FlagReader, prefix: String) {
        self.prefix = prefix
        let isPart = !prefix.isEmpty
        let whose = isPart ? "The master's" : "The"
        port = flags.value(
            prefix + "port", default: 9333, "\(whose) HTTP port; 0 picks a free one.")
        grpcPort = flags.optional(
            prefix + "port.grpc",
            "\(whose) gRPC port; only for a single master. Default: port + 10000.")
        dir = flags.optional(
            isPart ? "master.dir" : "mdir", or: isPart ? "mdir" : nil,
            "Directory of the master's state. Default: "
                + (isPart ? "the first -dir." : "the temporary directory."))
        volumeSizeLimitMB = flags.value(
            prefix + "volumeSizeLimitMB", default: 30720,
            "Megabytes above which a volume takes no new files.")
        defaultReplication = flags.value(
            prefix + "defaultReplication", default: "",
            "Copies of a file when the request does not say: xyz, 000 is one copy.")
        garbageThreshold = flags.value(
            prefix + "garbageThreshold", or: isPart ? "garbageThreshold" : nil, default: 0.3,
            "The share of deleted bytes, 0 to 1, from which a volume is compacted.")
        peers = flags.value(
            prefix + "peers", default: "",
            """
            The masters of the cluster, separated by commas; "none" for a single one. A new cluster \
            is formed when all are named, this one too, and answer; else it joins theirs.
            """)
        raft = RaftFlags(flags, prefix: prefix)
        vacuumIntervalSeconds = flags.value(
            prefix + "vacuumIntervalSeconds", default: 840,
            "Seconds between two looks for volumes to compact; 0 is never.")
        repairAfterSeconds = flags.value(
            prefix + "repairAfterSeconds", default: 900,
            """
            Seconds that a volume may lack a copy before another server gets one, 60 at least; 0 \
            is never.
            """)
        balanceIntervalSeconds = flags.value(
            prefix + "balanceIntervalSeconds", default: 600,
            """
            Seconds between two looks whether servers use clearly different shares of their disks, whose \
            volumes are then spread evenly; 0 is never.
            """)
        isHTTPDisabled = flags.isOn(
            "disableHttp",
            "Answer only health and cluster paths\(isPart ? " on the master" : "").")
        fileSizeLimitMB = flags.optional(
            prefix + "fileSizeLimitMB",
            "Largest file that /submit takes, in megabytes. Default: what volume servers take.")
        metricsAddress = flags.value(
            prefix + "metrics.address", default: "",
            "host:port of a Prometheus push gateway that masters and volume servers send metrics to."
        )
        metricsIntervalSeconds = flags.value(
            prefix + "metrics.intervalSeconds", default: 15, "Seconds from one time to the next.")
        flags.takeForeignMasterFlags(prefix: prefix)
    }
}

/// Flags of a volume server, which `weed server` has with a prefix.
struct VolumeFlags {
    /// What stands before their names, `volume.` or nothing.
    let prefix: String
    let port: Int
    let grpcPort: Int?
    let publicPort: Int
    let publicURL: String?
    let id: String?
    let max: String?
    let indexDirectory: String?
    let disk: String
    let readMode: ReadModeChoice
    let fileSizeLimitMB: Int
    let compactionMBps: Int
    let maintenanceMBps: Int
    let cachedUploadMBps: Int
    let preStopSeconds: Int
    let minFreeSpace: FreeSpaceChoice?
    let minFreeSpacePercent: FreeSpaceChoice?

    private static let minFreeSpaceHelp = """
        Free space below which a directory takes no writes: percent, or 10GiB; one value, or one per \
        directory. Default: 1% plus the room to vacuum the largest volume.
        """

    init(_ flags: FlagReader, prefix: String) {
        self.prefix = prefix
        let isPart = !prefix.isEmpty
        let whose = isPart ? "The volume server's" : "The"
        port = flags.value(
            prefix + "port", default: 8080, "\(whose) HTTP port; 0 picks a free one.")
        grpcPort = flags.optional(
            prefix + "port.grpc", "\(whose) gRPC port. Default: port + 10000.")
        publicPort = flags.value(
            prefix + "port.public", default: 0, "A second port for reads only. Default: none.")
        publicURL = flags.optional(
            prefix + "publicUrl",
            "host:port or URL as clients reach it. Default: the address and port.")
        id = flags.optional(
            prefix + "id",
            "\(isPart ? whose : "The server's") name in the cluster. Default: a lasting id kept in "
                + "its directory.")
        max = flags.optional(
            prefix + "max",
            """
            Most volumes per directory, separated by commas; 0 goes by the free space. Default: 8 and \
            more as they are needed.
            """)
        indexDirectory = flags.optional(
            prefix + "dir.idx",
            "A separate directory for indexes. Default: beside the data files.")
        disk = flags.value(
            prefix + "disk", default: "",
            "Disk types per directory, separated by commas: hdd, ssd.")
        readMode = flags.value(
            prefix + "readMode", default: .proxy,
            "What to do with reads of volumes elsewhere: local, proxy or redirect.")
        fileSizeLimitMB = flags.value(
            prefix + "fileSizeLimitMB", default: 256, "Largest file taken, in megabytes.")
        compactionMBps = flags.value(
            prefix + "compactionMBps", default: 0,
            "Megabytes a second that compaction may copy; 0 is no limit.")
        maintenanceMBps = flags.value(
            prefix + "maintenanceMBps", default: 0,
            """
            Megabytes a second for compaction, copies of volumes to and from other servers and checks for \
            damage together, a quarter of it while clients are served; 0 is no limit.
            """)
        cachedUploadMBps = flags.value(
            prefix + "cachedUploadMBps", default: 200,
            """
            Megabytes a second above which uploads of 512 KiB to 8 MiB are written past the page cache, \
            where they would take the place of what is read; 0 is no limit.
            """)
        preStopSeconds = flags.value(
            prefix + "preStopSeconds", default: isPart ? 0 : 10,
            "Seconds to go on serving after leaving the cluster."
                + (isPart ? " Default: 0, it is one process." : ""))
        minFreeSpace = flags.optional(prefix + "minFreeSpace", VolumeFlags.minFreeSpaceHelp)
        minFreeSpacePercent = flags.optional(prefix + "minFreeSpacePercent", "The same in percent.")
        flags.takeForeignVolumeFlags(prefix: prefix)
    }
}
