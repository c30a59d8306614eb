package import Model

/// A gateway's request to the masters' leader, which is always safe to repeat.
package struct LeaderRequest: Sendable {
    package enum Action: String, Sendable {
        /// Lists the buckets.
        case list
        /// Replaces a bucket's `finding`. Without a bucket, it announces a `gateway`, and returns the
        /// buckets that have findings, with a `key` that changes with each election.
        case report
        /// Puts the ``KeyQuestion``s in `details` to the gateways, and returns their answers so far.
        case askGateways
        /// Returns a few volume servers that are up.
        case sample
        /// Returns a bucket's names volume with its servers.
        case find
        /// Like `find`, but first creates the names volume if there is none.
        case create
        /// Fails as `create` would, and returns volume 0 if there is none yet.
        case preview
        /// Deletes the volumes of a bucket that is sealed and empty.
        case delete
        /// Returns the first of `count` ids for files of about `bytes` each, with their servers.
        case assign
        /// Returns the servers of the data volume `volume`.
        case locate
        /// Lists a bucket's data volumes, unless its state rules out a sweep.
        case survey
        /// Lists a bucket's data volumes, whatever their state, with the room for its uploads.
        case describe
    }

    package let action: Action
    package let bucket: BucketName?
    /// Except for `locate`, the names volume, which tells the bucket from a later one of its name.
    package let volume: VolumeID
    package var count: UInt64 = 0
    package var bytes: UInt64 = 0
    package var finding: SweepFinding?
    /// Whether the answer is for S3 clients, and not for a command, which also sees what a mirror keeps.
    package var isForClients = false
    package var gateway = ""
    /// Whether the `gateway` runs on earlier keys or certificates, because its files are invalid.
    package var hasFailedReload = false
    /// The `gateway`'s ``GatewayReport``, or the questions of `askGateways`, as JSON.
    package var details = ""

    package init(_ action: Action, _ bucket: BucketName? = nil, volume: VolumeID = 0) {
        self.action = action
        self.bucket = bucket
        self.volume = volume
    }

    /// Reads the parameters of a ``target``.
    package init?(parameters: (String) -> String) {
        guard let action = Action(rawValue: parameters("action")) else { return nil }
        self.init(
            action, BucketName(parameters("bucket")), volume: VolumeID(parameters("volume")) ?? 0)
        count = UInt64(UInt16(parameters("count")) ?? 1)
        bytes = UInt64(UInt32(parameters("bytes")) ?? 0)
        finding = SweepFinding(rawValue: parameters("finding"))
        isForClients = parameters("forClients") == "true"
        gateway = parameters("gateway")
        hasFailedReload = parameters("failedReload") == "true"
        details = parameters("details")
    }

    /// The path and query of the request.
    package var target: String {
        func parameter(_ name: String, _ text: String) -> String {
            text.isEmpty
                ? "" : "&\(name)=" + PercentEncoding.encode(text.utf8) { $0.isAlphanumeric }
        }
        return "\(HostRequest.path)?action=\(action.rawValue)&bucket=\(bucket?.description ?? "")"
            + "&volume=\(volume)&count=\(count)&bytes=\(bytes)"
            + (finding.map { "&finding=\($0.rawValue)" } ?? "")
            + (isForClients ? "&forClients=true" : "")
            + (hasFailedReload ? "&failedReload=true" : "")
            + parameter("gateway", gateway) + parameter("details", details)
    }
}

/// The response to a ``LeaderRequest``, in which only the fields of its action are filled.
package struct LeaderReply: Sendable, Codable {
    /// An estimate of the bytes that a bucket can still take.
    package struct Room: Sendable, Codable {
        package let usable: UInt64
        /// The bytes after which vacuums no longer wait for a delete to be undone; 0 if that is so already.
        package let beforeFilling: UInt64

        package init(usable: UInt64, beforeFilling: UInt64) {
            self.usable = usable
            self.beforeFilling = beforeFilling
        }
    }

    package var failure: BucketError?
    package var volume: VolumeID
    /// The servers of the volume, in the same order for all gateways.
    package var servers: [String]
    /// In the response to `find`, the servers of the excluded and unlisted replicas, if there are any.
    package var formerMembers: [String]?
    /// A Unix second that the leader's trusted clock has reached.
    package var time: UInt64?
    package var key: NeedleKey = 0
    package var cookie: UInt32 = 0
    package var buckets: [String] = []
    package var dataVolumes: [VolumeID] = []
    /// The response to `describe`, beside the ``dataVolumes``.
    package var room: Room?
    /// The response to a ``GatewayReport``.
    package var gateway: GatewayReport.Reply?
    /// The response to `askGateways`, with an entry for each gateway.
    package var keyAnswers: [KeyAnswers]?

    package init(volume: VolumeID = 0, servers: [String] = []) {
        self.volume = volume
        self.servers = servers.sorted()
    }
}
