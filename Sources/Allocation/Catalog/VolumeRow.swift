package import Model
package import ReplicaControl

/// The catalog's entry for one replica: its directory and its role.
package struct CatalogReplica: Sendable, Hashable {
    package enum Role: UInt8, Sendable, CaseIterable {
        /// An in-sync replica, which has every acknowledged change.
        case member = 0
        /// A replica that is being created or copied, and has never been a member.
        case joining = 1
        /// A former member that may have missed changes.
        case excluded = 2
        /// A surplus replica, which is being deleted now that the members have been verified.
        case redundant = 3
        /// A deleted replica, remembered so that it is known to be stale if a restored disk has it.
        case retired = 4
    }

    package var directory: DirectoryID
    package var role: Role

    package init(_ directory: DirectoryID, _ role: Role) {
        self.directory = directory
        self.role = role
    }
}

/// The catalog's entry for one volume: its settings, epochs and replicas.
package struct VolumeRow: Sendable, Hashable {
    /// The volume's place in its life cycle.
    package enum Stage: UInt8, Sendable, CaseIterable {
        /// The replicas are being created, and have not accepted any write.
        case creating = 0
        /// The volume was discovered on servers, and every replica that appears becomes a member.
        case adopting = 1
        case established = 2
        /// The volume was deleted; the row remains so that a returning server cannot resurrect it.
        case deleted = 3
        /// The first replica is being built from SeaweedFS's shards, whose holders still serve reads.
        case converting = 4
    }

    /// The maximum number of retired replicas that a row remembers.
    package static let retiredLimit = 4

    package var id: VolumeID
    /// The version for compare-and-swap updates; 0 for a row that is not in the catalog.
    package var revision: UInt64 = 0
    package var collection: String
    package var replication: ReplicaPlacement
    package var ttl: TimeToLive
    /// The disk type, which is empty for `hdd`.
    package var diskType: String
    package var stage: Stage
    package var mode: VolumeMode
    /// The newest epoch that a leader has started.
    package var epoch: Epoch = 0
    /// The epoch in which the current set of members was committed.
    package var memberEpoch: Epoch = 0
    /// Whether the replica count is being adjusted to a new replication setting.
    ///
    /// Missing replicas are then added at once, without the delay that precedes a repair.
    package var isResizing = false
    /// Whether the members' contents differ, which forces compatibility mode until they are merged.
    package var hasDiverged = false
    /// The listed replicas, at most one per directory.
    package var replicas: [CatalogReplica] = []
    package var encodings = VolumeEncodings()

    package init(_ info: VolumeInfo, stage: Stage, mode: VolumeMode) {
        id = info.id
        collection = info.collection
        replication = info.replication
        ttl = info.ttl
        diskType = DiskTypeName.inner(info.diskType)
        self.stage = stage
        self.mode = mode
    }

    package var members: [DirectoryID] { directories(.member) }

    package func directories(_ role: CatalogReplica.Role) -> [DirectoryID] {
        replicas.compactMap { $0.role == role ? $0.directory : nil }
    }

    /// The role of a directory's replica; `nil` if the row does not list it.
    package subscript(directory: DirectoryID) -> CatalogReplica.Role? {
        get { replicas.first { $0.directory == directory }?.role }
        set {
            guard self[directory] != newValue else { return }
            replicas.removeAll { $0.directory == directory }
            guard let newValue else { return }
            replicas.append(CatalogReplica(directory, newValue))
            if replicas.count(where: { $0.role == .retired }) > VolumeRow.retiredLimit,
                let oldest = replicas.firstIndex(where: { $0.role == .retired })
            {
                replicas.remove(at: oldest)
            }
        }
    }
}

/// The catalog's entry for a data directory.
///
/// If a server reports no persistent directory ids, one entry stands for the whole server.
package struct DirectoryRow: Sendable, Hashable {
    package var id: DirectoryID
    /// The persistent id that the server reports for the directory; `id` is a hash of this string.
    package var name: String
    /// The server's persistent id.
    package var serverID: String
    /// The server's `host:port`.
    package var url: String
    /// The server's public URL and gRPC port; empty and 0 if the stored row lacks them.
    package var publicURL = ""
    package var grpcPort: UInt16 = 0
    package var path = ""
    package var dataCenter = ""
    package var rack = ""
    /// When a leader last saw the directory, in Unix seconds; 0 while it is connected.
    package var lastSeen: UInt64 = 0
    /// The volumes of which the directory has shards in SeaweedFS's format.
    ///
    /// These volumes have no row until they are converted, because release 0.2 could not read one.
    package var unconvertedVolumes: [VolumeID] = []

    package init(name: String, serverID: String, url: String) {
        id = DirectoryID(name)
        self.name = name
        self.serverID = serverID
        self.url = url
    }
}
