package import Cluster
public import Access
public import HTTPServer
public import Model
public import Raft

/// The settings of a master server.
public struct MasterConfiguration: Sendable {
    /// Address to listen on.
    public var host = "0.0.0.0"
    /// Port to listen on; 0 picks a free one.
    public var port = 9333
    /// The host name or IP address that this master advertises, without a port.
    public var advertisedHost = "127.0.0.1"
    /// Whether the operator set ``advertisedHost``; if not, the last run's address is preferred.
    public var isAdvertisedExplicitly = false
    /// The other masters of the cluster.
    public var peers = PeerList.absent
    /// If set, this master joins a cluster but creates none, and gives this reason.
    public var foundingRefusal: String?
    /// If set, the id of the only cluster that this master joins.
    public var onlyCluster: String?
    /// The cluster of the data beside this master, which it looks for if `-peers` leads to none.
    public var remembered: RememberedCluster?
    /// The initial election timeout and Raft heartbeat interval.
    public var raft = RaftSettings()
    /// The gRPC port; 0 means `port` + 10000.
    public var grpcPort = 0
    /// Masters whose gRPC port is not their port + 10000.
    public var unusualMasters: [PeerAddress] = []
    /// The directory for the master's state, which is created if it is missing.
    public var directory: String
    /// The size in MiB at which a volume stops accepting new files.
    public var volumeSizeLimitMB: UInt64 = 30 << 10
    /// The replication setting for requests that specify none; `nil` leaves it to the cluster.
    public var defaultReplication: ReplicaPlacement?
    /// The setting that applies while the cluster has chosen none, if the disks imply one.
    public var impliedReplication: ReplicaPlacement?
    /// The garbage ratio, from 0 to 1, at which a volume is vacuumed.
    public var garbageThreshold = 0.3
    /// Seconds between garbage checks; 0 disables them.
    public var vacuumIntervalSeconds = 15 * 60
    /// Seconds for which automatic jobs keep deleted files, so that a mistake can be undone.
    package var vacuumDelaySeconds = MasterConfiguration.usualVacuumDelaySeconds
    package static let usualVacuumDelaySeconds = 86_400
    /// Whether an upload is refused instead of getting one replica fewer while a server is away.
    package var requiresAllReplicas = false
    package var maintenanceEffort = MaintenanceEffort.normal
    /// Seconds that a volume may be under-replicated before it is repaired; 0 disables automatic
    /// repair.
    ///
    /// When choosing a short delay, note that volume servers keep sending writes to a replica for
    /// 30 seconds after the master has lost contact with that replica.
    public var repairAfterSeconds = 15 * 60
    /// Seconds between checks for uneven disk usage, which trigger balancing; 0 disables them.
    public var balanceIntervalSeconds = 10 * 60
    /// Seconds between comparisons of the members of each volume; 0 disables them.
    public var auditIntervalSeconds = 6 * 3600
    /// Seconds without a change after which a full volume is erasure-coded; 0 disables that.
    package var encodeAfterSeconds = 0
    /// The ratio for that policy, and for requests that specify none.
    package var encodeRatio = ShardRatio.standard
    /// The push gateway for metrics, which is also announced to volume servers and gateways.
    public var metricsGateway: MetricsGateway?
    /// The maximum length of warm-up, in which a new leader waits for volume servers to reconnect.
    ///
    /// During warm-up, a lookup miss returns 503, and assigns create no volumes. Each server that
    /// reconnects can extend it by a few seconds, and it ends once all known servers are back.
    public var warmUpSeconds = 15
    /// How long an assign waits during warm-up for a server with a suitable volume.
    public var warmUpTimeout = Duration.seconds(3)
    /// The time without a heartbeat after which a volume server is disconnected.
    ///
    /// The default is six heartbeat intervals of 5 seconds, the interval that SeaweedFS also uses.
    public var reportTimeout = Duration.seconds(30)
    /// How long a request waits for new volumes.
    var growthTimeout = Duration.seconds(10)
    /// The timeout of each attempt to create a volume, after which other servers are tried.
    ///
    /// The last timeout is long enough for a slow disk.
    var allocationTimeouts: [Duration] = [.seconds(5), .seconds(5), .seconds(60)]
    /// The limits on the readers of long listings.
    package internal(set) var listingLimits = ListingLimits()
    /// The access control settings.
    public var access = AccessControl()
    /// Whether HTTP serves only status pages and health checks.
    public var disableHTTP = false
    /// The log of HTTP requests, if there is one.
    public var accessLog: AccessLog?
    /// The proxies that may name the client of an HTTP request.
    public var proxies = TrustedProxies()
    /// The time for which an HTTP connection may be idle.
    public var idleSeconds = Limits().idleSeconds
    /// The maximum file size in bytes for `/submit`; `nil` leaves the limit to the volume servers.
    public var fileSizeLimit: UInt64?
    /// The value of the `Version` field in responses.
    public var version = "4.48"
    /// Whether a volume server runs in this process, as with `weed server`.
    ///
    /// If so, a new cluster that finds existing volumes does not wait for more volume servers to
    /// connect.
    public var hasVolumeServer = false
    /// Whether an S3 gateway runs in this process, so that no unadmitted server joins before its first report.
    package var hasGateway = false
    /// The minimum and maximum number of volume ids that the leader skips as a safety margin.
    ///
    /// The leader skips ids when servers report volumes that this cluster did not create, because
    /// offline servers may hold further volumes with higher ids.
    var unknownVolumeIDs = RescueMargins.unknownVolumeIDs
    /// The range from which a new cluster draws the key after which it begins to assign.
    var firstKeys = RescueMargins.firstKeys
    /// The seed for choosing volumes and servers; `nil` uses a random seed.
    ///
    /// Cookies never depend on this seed.
    public var seed: UInt64?

    /// Creates the default configuration, with the state in `directory`.
    public init(directory: String) { self.directory = directory }

    /// Parses a master's address, applying its non-default gRPC port if one is configured.
    func master(_ address: String) -> PeerAddress? {
        let found = PeerAddress(address)
        return unusualMasters.first { $0 == found } ?? found
    }

    /// The size in bytes at which a volume stops accepting new files.
    public var volumeSizeLimit: UInt64 {
        volumeSizeLimitMB.multipliedReportingOverflow(by: 1 << 20).overflow
            ? .max : volumeSizeLimitMB << 20
    }
}
