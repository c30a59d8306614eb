public import Access
public import HTTPServer
package import Model
public import Needles
package import ReplicaControl

/// What a volume server does with a read of a volume it does not hold.
package enum ReadMode: String, Sendable, CaseIterable {
    /// Responds with 404.
    case local
    /// Fetches the file from a server that holds the volume and passes it on.
    case proxy
    /// Sends the client to a server that holds the volume.
    case redirect
}

/// Who may read a deleted file with `?readDeleted=true`, until a vacuum removes it.
package enum DeletedFileReaders: String, Sendable, CaseIterable {
    /// Everyone who could read the file before, as in SeaweedFS.
    case anyone
    /// Only callers who may write, and nobody on the public port.
    case writers
}

/// The startup settings of a volume server.
public struct VolumeConfiguration: Sendable {
    /// Address to listen on.
    public var bindHost = "127.0.0.1"
    /// Port to listen on; 0 picks a free one.
    public var port = 8080
    /// An additional read-only port; `nil` for none.
    public var publicPort: Int?
    /// Host by which peers reach this server.
    public var ip = "127.0.0.1"
    /// The `host:port` by which clients reach this server.
    ///
    /// If empty, it defaults to `ip` with `publicPort`, or with `port` if there is no public port.
    public var publicURL = ""
    /// The gRPC port that is reported to masters; 0 means `port` + 10000.
    public var grpcPort = 0
    /// The server's data center; empty for the default.
    public var dataCenter = ""
    /// The server's rack; empty for the default.
    public var rack = ""
    /// The name of the machine, by which the leader keeps replicas apart; empty to go by the address.
    public var hostID = ""
    /// Set for a disk server, which shares its machine's memory with those of the other disks.
    package var ownDisk: OwnDisk?
    /// The bucket of tiered volumes.
    package var objectStore: (any TierStore)?
    /// The maximum size of an upload as received, in bytes.
    public var fileSizeLimit: UInt64 = 256 << 20
    /// How reads of volumes on other servers are handled.
    package var readMode = ReadMode.proxy
    package var deletedFileReaders = DeletedFileReaders.writers
    /// The access control for requests.
    public var access = AccessControl()
    /// Addresses of the masters, for messages and pages.
    public var masters: [String] = []
    /// The interval between heartbeats, in seconds.
    public var heartbeatSeconds = 5
    /// The interval between hint replays, which repair files that may differ between replicas.
    public var hintReplaySeconds = 1.0
    /// The period in seconds within which scrubbing reads and verifies every record; 0 disables
    /// scrubbing.
    public var scrubPeriodSeconds = 14 * 86_400
    /// The version shown in headers and status pages.
    public var version = "0.1"
    /// The maximum number of threads per directory for the disk I/O of reads and uploads.
    public var diskThreads = 8
    /// The number of processes that resize images; with 0, image parameters are ignored.
    package var imageWorkers = 0
    /// Whether uploaded JPEG files are rotated according to their EXIF orientation.
    package var fixesOrientation = false
    /// How long a disk operation may take before requests for that data directory are refused.
    public var stallTimeout = Duration.seconds(10)
    /// The resource limits of the HTTP server.
    public var limits = Limits()
    /// Whether request metrics are collected.
    public var isMeasured = false
    /// The log of HTTP requests, if there is one.
    public var accessLog: AccessLog?
    /// The proxies that may name the client of an HTTP request.
    public var proxies = TrustedProxies()
    /// The role in a mirror that an earlier run has stored.
    package var site = SiteState()
    /// Stores a new role, and returns whether it is durable; may block.
    package var saveSite: @Sendable (SiteState) -> Bool = { _ in false }
    /// The data directories and storage settings.
    public var store: StoreConfiguration

    /// Creates the default configuration for a store.
    public init(store: StoreConfiguration) {
        self.store = store
        // Read and discard oversized uploads, so that a client that finishes sending before it
        // reads still sees the error.
        limits.drainBytes = 1 << 30
    }
}
