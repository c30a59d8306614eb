public import Access
public import Model
public import Raft

/// How a master runs.
public struct MasterConfiguration: Sendable {
    /// Address to listen on.
    public var host = "0.0.0.0"
    /// Port to listen on; 0 picks a free one.
    public var port = 9333
    /// `host` that others reach this master at, without a port.
    public var advertisedHost = "127.0.0.1"
    /// Whether somebody said so; otherwise what the directory has recorded goes before it.
    public var isAdvertisedExplicitly = false
    /// The other masters to look for.
    public var peers = PeerList.absent
    /// The election timeout and heartbeat interval to start from.
    public var raft = RaftSettings()
    /// Keeps the catalog off, so that an earlier release can be installed again; no effect once it is on.
    public var holdsUpgrade: Bool {
        get { raft.holdsUpgrade }
        set { raft.holdsUpgrade = newValue }
    }
    /// Port of its gRPC service, shown to clients; 0 is `port` + 10000.
    public var grpcPort = 0
    /// Masters whose gRPC port is not their port + 10000.
    public var unusualMasters: [PeerAddress] = []
    /// Directory of the master's state; made when missing.
    public var directory: String
    /// Size from which on a volume takes no new files, in MiB.
    public var volumeSizeLimitMB: UInt64 = 30 << 10
    /// Where copies go when a request does not say.
    public var defaultReplication = ReplicaPlacement.single
    /// Share of garbage from which on a volume is vacuumed, 0 to 1.
    public var garbageThreshold = 0.3
    /// Seconds between two looks for garbage; 0 switches them off.
    public var vacuumIntervalSeconds = 15 * 60
    /// Seconds that a volume may lack a copy before another server gets one; 0 switches that off.
    ///
    /// Volume servers write to a holder for half a minute after the master has lost sight of it.
    public var repairAfterSeconds = 15 * 60
    /// Seconds between two looks whether servers use clearly different shares of their disks, whose volumes are then
    /// spread evenly; 0 switches that off.
    public var balanceIntervalSeconds = 10 * 60
    /// Seconds between comparisons of the members of each volume; 0 disables them.
    public var auditIntervalSeconds = 6 * 3600
    /// Where the cluster's servers send their metrics; volume servers are told.
    public var metricsGateway: MetricsGateway?
    /// Seconds after a start in which volume servers may still be missing.
    ///
    /// In this time a look-up miss is answered 503 and no volumes are made for layouts without one.
    /// It ends as soon as every server that was connected before has reported.
    public var warmUpSeconds = 15
    /// How long an assign waits in that time for a server with a volume that fits.
    public var warmUpTimeout = Duration.seconds(3)
    /// How long a volume server may say nothing before it counts as gone: six of its reports, which come
    /// every 5 seconds from the original's servers too.
    public var reportTimeout = Duration.seconds(30)
    /// How long a request waits for new volumes.
    var growthTimeout = Duration.seconds(10)
    /// How long servers get to make a volume before others are asked, try by try; the last one
    /// waits for a slow disk.
    var allocationTimeouts: [Duration] = [.seconds(5), .seconds(5), .seconds(60)]
    /// Who may do what.
    public var access = AccessControl()
    /// Answers only status pages and health checks.
    public var disableHTTP = false
    /// Bytes of the largest file that `/submit` passes on; `nil` leaves it to the volume servers.
    public var fileSizeLimit: UInt64?
    /// What `Version` fields say.
    public var version = "4.48"
    /// Whether a volume server runs in the same process: as far as a new cluster can know it is the only one.
    public var hasVolumeServer = false
    /// Volume ids to skip when volume servers have volumes that this cluster did not make; 0 trusts that there
    /// are no others.
    var unknownVolumeIDs = RescueMargins.unknownVolumeIDs
    /// Seed of the choice among volumes and servers; `nil` takes one from the system.
    ///
    /// Cookies never depend on it.
    public var seed: UInt64?

    /// The defaults, with the state in `directory`.
    public init(directory: String) { self.directory = directory }

    /// The master at an address, with the gRPC port that it has.
    func master(_ address: String) -> PeerAddress? {
        let found = PeerAddress(address)
        return unusualMasters.first { $0 == found } ?? found
    }

    /// Bytes from which on a volume takes no new files.
    public var volumeSizeLimit: UInt64 {
        volumeSizeLimitMB.multipliedReportingOverflow(by: 1 << 20).overflow
            ? .max : volumeSizeLimitMB << 20
    }
}
