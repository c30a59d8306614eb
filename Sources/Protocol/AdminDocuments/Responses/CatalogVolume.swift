package import Model
package import ReplicaControl

/// A volume's entry in the leader's catalog, which exists even if no replica is connected.
package struct CatalogVolume: Sendable, Codable {
    package struct Replica: Sendable, Codable {
        package var node: String
        package var grpcPort: Int?
        /// The path of the data directory on that server.
        package var directory: String?
        package var dataCenter, rack: String?
        package var role: Reported<RoleName>
        package var issues: [Reported<VolumeIssue.Kind>]
        package var state: Reported<ReplicaStateName>
        /// Whether the replica is a witness: a member activated since its server last opened it.
        package var witness: Bool?
        /// The size in bytes and the file count; `nil` unless a server has the replica open.
        package var size, files: UInt64?
        package var indexSize: UInt64?
        /// The id of a thin replica's encoding.
        package var base: String?
        package var localSize: UInt64?
        /// The number of files and deletes that the members lack, if a comparison has counted them.
        package var uniqueFiles: UInt64?

        package init(
            node: String, role: RoleName, issues: [Reported<VolumeIssue.Kind>],
            state: ReplicaStateName
        ) {
            self.node = node
            self.role = Reported(role)
            self.issues = issues
            self.state = Reported(state)
        }

        /// The size of the replica's own data file, which for a thin replica excludes the shards.
        package var diskSize: UInt64 { localSize ?? size ?? 0 }

        package var isOpen: Bool { size != nil }

        package func has(_ issue: VolumeIssue.Kind) -> Bool { issues.contains { $0 == issue } }

        package var address: PeerAddress? { PeerAddress(advertised: node, grpcPort: grpcPort) }
    }

    /// The shards that SeaweedFS wrote, and that one server has.
    package struct SeaweedFSShards: Sendable, Codable {
        package var node: String
        package var numbers: [Int]?
        package var size: UInt64?

        package init(node: String) { self.node = node }
    }

    package var volume: VolumeID
    package var collection, replication, ttl, diskType: String
    package var stage: Reported<StageName>
    package var mode: Reported<ModeName>
    package var epoch: UInt64?
    package var healthy: Bool?
    package var issues: [Reported<VolumeIssue.Kind>]
    package var seaweedFSShards: [SeaweedFSShards]?
    /// The losses that the volume survives; `nil` unless the volume is in use.
    package var survives: Protection?
    package var isFull, isNearlyFull: Bool?
    /// `true` if the volume depends on the object store.
    package var isTiered: Bool?
    /// The loss that the volume must survive; `nil` unless it is encoded.
    package var failureDomain: String?
    /// The numbers of data and parity shards, such as `10+4`; `nil` unless the volume is encoded.
    package var ratio: String?
    /// The replication setting that an encoded volume had before, and gets back when it is decoded.
    package var decodedReplication: String?
    package var encodings: [ListedEncoding]?
    /// The reason why the volume is in compatibility mode.
    package var compatibility: String?
    /// The reason why a job that the volume needs cannot start.
    package var obstacle: String?
    /// The id of the job that is working on the volume.
    package var job: Int?
    package var replicas: [Replica]
    /// The encodings whose objects are needed, and those whose objects may be deleted.
    ///
    /// The leader sends both only if the request has `objects=true`.
    package var usedEncodings, retiredEncodings: [String]?
    /// The one of ``usedEncodings`` that is kept only so that a failed upload can be resumed.
    package var resumableEncoding: String?

    package init(
        volume: VolumeID, collection: String, replication: String, ttl: String, diskType: String,
        stage: StageName, mode: ModeName, issues: [Reported<VolumeIssue.Kind>], replicas: [Replica]
    ) {
        self.volume = volume
        self.collection = collection
        self.replication = replication
        self.ttl = ttl
        self.diskType = diskType
        self.stage = Reported(stage)
        self.mode = Reported(mode)
        self.issues = issues
        self.replicas = replicas
    }

    /// Whether the volume is erasure-coded or tiered.
    package var hasBase: Bool { ratio != nil || isTiered == true }
    /// Whether all members read from the same base.
    package var hasOneBase: Bool { Set(members.map(\.base)).count == 1 && hasBase }
    package var isDeleted: Bool { stage == .deleted }
    /// Whether no up-to-date replica is connected.
    package var isUnavailable: Bool { has(.lost) || has(.onlyStale) }
    package var wanted: Int { (try? ReplicaPlacement(parsing: replication))?.copies ?? 1 }
    /// The members that are open on a connected server.
    package var members: [Replica] { replicas.filter { $0.role == .member && $0.isOpen } }
    package var missing: [Replica] { replicas.filter { $0.role == .member && !$0.isOpen } }
    /// Whether the leader is adopting the volume, and has yet to see some of its replicas.
    package var hasUnseenMembers: Bool { stage == .adopting && members.count < wanted }
    /// Whether the leader waits for a replica, until that returns or `accept` gives it up.
    package var lacksMembers: Bool { !missing.isEmpty || hasUnseenMembers }
    /// Whether the replication protocol keeps the members equal, so that they need no comparison.
    package var isInSync: Bool { mode != .compatibility && !has(.unreplicatedChanges) }

    /// A message about missing replicas, or `nil` if none is missing.
    package var absence: String? {
        guard members.count < wanted || !missing.isEmpty else { return nil }
        let all = max(wanted, members.count + missing.count)
        return "only \(members.count) of \(all) replicas are connected and current"
    }

    /// The encodings that the members read from; the ready ones if no member is connected.
    private var bases: [ListedEncoding] {
        let used = members.map(\.base)
        return (encodings ?? []).filter { used.isEmpty ? $0.state == .ready : used.contains($0.id) }
    }

    package var baseSize: UInt64 { bases.compactMap(\.baseSize).max() ?? 0 }

    /// The connected shards that hold the volume's files.
    package var shards: [ListedEncoding.Shard] { bases.flatMap { $0.shards ?? [] } }
    package var missingShards: [Int] { bases.flatMap { $0.missing ?? [] } }
    /// The bytes in the members' data files and indexes, and in ``shards``.
    package var diskSize: UInt64 {
        (members.map { $0.diskSize + ($0.indexSize ?? 0) } + shards.map(\.size)).reduce(0, +)
    }

    /// A message about missing or damaged shards or objects, or `nil` if there are none.
    package var shardProblem: String? {
        if has(.objectsLost) { return "objects missing or changed" }
        if has(.storeUnreachable) { return "object store unreachable" }
        let damaged = shards.count { $0.state != .intact }
        let parts = [(missingShards.count, "missing"), (damaged, "damaged")].filter { $0.0 > 0 }
            .map { "\(Quantity.count($0.0, "shard")) \($0.1)" }
        guard !parts.isEmpty else { return nil }
        return parts.joined(separator: ", ") + (has(.shardsLost) ? ", too few left" : "")
    }

    /// Whether the volume's files are only in SeaweedFS's shards.
    package var isUnconverted: Bool {
        stage == .converting || (members.isEmpty && seaweedFSShards?.isEmpty == false)
    }

    /// The volume's settings, without sizes or file counts.
    package var info: VolumeInfo {
        VolumeInfo(
            id: volume, collection: collection,
            replication: (try? ReplicaPlacement(parsing: replication)) ?? .single,
            ttl: (try? TimeToLive(parsing: ttl)) ?? .none, diskType: diskType)
    }

    package func has(_ issue: VolumeIssue.Kind) -> Bool { issues.contains { $0 == issue } }

    /// Returns the first replica on `node`, whatever its role.
    package func replica(on node: PeerAddress) -> Replica? {
        replicas.first { $0.node == node.http }
    }
}
