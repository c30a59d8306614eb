package import ReplicaControl

/// A master's health report, from `/cluster/report`.
///
/// The fields after ``masters`` are absent without a leader.
package struct ClusterReport: Sendable, Codable {
    /// A health issue, with its remedy.
    package struct Trouble: Sendable, Codable {
        /// The effect on stored files, or `note` if the issue requires no action.
        package var effect: String?
        package var title: String
        /// How long the issue has existed.
        package var seconds: Int64?
        package var reasons: [String]
        package var remedy: String

        package init(title: String, reasons: [String], remedy: String) {
            self.title = title
            self.reasons = reasons
            self.remedy = remedy
        }

        package var isNote: Bool { effect == "note" }
    }

    package struct MasterEntry: Sendable, Codable {
        package var address: String
        /// `leader`, `voter` or `learner`.
        package var role: String
        /// The number of log entries that the master lacks.
        package var behind: UInt64?
        package var state: Reported<NodeState>?
        package var version: String?

        package init(address: String, role: String) {
            self.address = address
            self.role = role
        }

        package var isDown: Bool { state?.name?.isUp == false }
    }

    /// A connected volume server.
    package struct ServerEntry: Sendable, Codable {
        package var address, dataCenter, rack: String
        package var volumes: Int
        package var shards: Int?
        package var maxVolumes: Int
        package var diskBytes, freeBytes: UInt64
        /// When the server's least recently scrubbed volume was verified, in Unix seconds.
        package var scrubbedAt: UInt64?
        package var volumesNeverScrubbed: Int?
        /// The server's only directory, if `weed server -eachDisk` runs it.
        package var directory: String?
        package var state: Reported<NodeState>?
        package var version: String?

        package init(
            address: String, dataCenter: String, rack: String, volumes: Int, maxVolumes: Int,
            diskBytes: UInt64, freeBytes: UInt64
        ) {
            self.address = address
            self.dataCenter = dataCenter
            self.rack = rack
            self.volumes = volumes
            self.maxVolumes = maxVolumes
            self.diskBytes = diskBytes
            self.freeBytes = freeBytes
        }
    }

    /// A server in the catalog that is disconnected, or has disconnected directories.
    package struct AbsentEntry: Sendable, Codable {
        package var address: String
        package var dataCenter, rack: String?
        package var directories: [String]
        package var isRunning: Bool?
        package var replicas: Int
        /// When the server was last known to be connected, in Unix seconds.
        package var lastSeen: UInt64?

        package init(address: String, directories: [String], replicas: Int) {
            self.address = address
            self.directories = directories
            self.replicas = replicas
        }
    }

    /// An S3 gateway that is running, or has been recently.
    package struct GatewayEntry: Sendable, Codable {
        package var address: String
        /// `up`, `awaited` by a new leader, `unresponsive` or `stopped`.
        package var state: String
        package var version, tlsMode: String?
        /// When the first of its certificates expires, in Unix seconds.
        package var certificateExpires: Int64?
        /// When it last reported, in Unix seconds, if it is gone.
        package var lastSeen: UInt64?

        package init(address: String, state: String) {
            self.address = address
            self.state = state
        }

        /// The state as tables show it, which is in a server's words where those have one.
        package var label: String { NodeState(rawValue: state)?.label ?? state }
    }

    /// The runs of `weed backup` that have the same directory and selection of volumes.
    package struct BackupEntry: Sendable, Codable {
        package var directory: String
        package var volumes, collection: String?
        package var host, state: String?
        /// When the last run ended, and when the last complete one began, in Unix seconds.
        package var lastRun, lastComplete: UInt64?
        package var ageSeconds, intervalSeconds: UInt64?
        /// The number of runs that have failed in a row.
        package var failures: UInt32?
        package var error: String?

        package init(directory: String) { self.directory = directory }
    }

    /// The space that is left for uploads with one setting.
    package struct SpaceEntry: Sendable, Codable {
        package var replication, diskType: String
        package var bytes: UInt64

        package init(replication: String, diskType: String, bytes: UInt64) {
            self.replication = replication
            self.diskType = diskType
            self.bytes = bytes
        }
    }

    /// Whether the master that the client has asked is the leader.
    package var isLeader: Bool
    package var leader, topologyId, version: String?
    package var troubles: [Trouble]
    package var masters: [MasterEntry]
    package var volumes, volumesLackingCopies: Int?
    package var servers: [ServerEntry]?
    package var absentServers: [AbsentEntry]?
    package var volumesUnavailable, volumesDiverged, volumesInCompatibilityMode: Int?
    package var volumesEncoded, volumesTiered, volumesLackingShards: Int?
    /// Whether the catalog is enabled.
    ///
    /// Commands of 0.7 take a leader without this field for SeaweedFS.
    package var catalog: Bool?
    package var mirror: MirrorSummary?
    package var lastBackup: BackupEntry?
    package var backups: [BackupEntry]?
    package var serversUp, serversDown: Int?
    package var copies: [CopyCount]?
    /// The losses that every connected encoded volume survives.
    package var encodedSurvive: Protection?
    /// The losses that all data survives, in words, if `weed server -eachDisk` runs any server.
    package var survives: String?
    /// Whether the cluster consists of such servers' disks, of which just one works.
    package var hasOneDiskLeft: Bool?
    /// The number of buckets, and of those that take no writes while some server is off.
    package var buckets, bucketsWithoutSpare: Int?
    package var bucketSummary: BucketSummary?
    /// The addresses of the S3 gateways that have reported recently.
    package var gateways: [String]?
    package var gatewayServers: [GatewayEntry]?
    package var freeBytes: UInt64?
    package var usable: [SpaceEntry]?
    /// Whether gets and puts work; a master without a leader reports this too.
    package var clients: ClientService?
    package var faults: [MachineFault]?
    /// The bytes that can be read, but lack a copy or a shard.
    package var bytesAtRisk: UInt64?
    /// The number of disks of the servers that are up which have failed, hang or are read-only.
    package var disksOutOfService: Int?

    package init(isLeader: Bool, troubles: [Trouble], masters: [MasterEntry]) {
        self.isLeader = isLeader
        self.troubles = troubles
        self.masters = masters
    }

    /// Whether the leader has made the report, which a follower may have forwarded.
    package var isFromLeader: Bool { isLeader || volumes != nil }
    /// Whether the cluster is healthy, which only the leader can tell.
    package var isHealthy: Bool { isFromLeader && troubles.allSatisfy(\.isNote) }
}
