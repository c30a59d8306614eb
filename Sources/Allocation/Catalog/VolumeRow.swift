package import Model
package import ReplicaControl

/// What the catalog says of one replica.
package struct CatalogReplica: Sendable, Hashable {
    package enum Role: UInt8, Sendable, CaseIterable {
        /// It has every acknowledged change.
        case member = 0
        /// It is being created or copied, and has never been a member.
        case joining = 1
        /// It was a member and may have missed changes since.
        case excluded = 2
        /// The members were verified, and its deletion has begun.
        case redundant = 3
        /// It was deleted. If it appears again, as on a restored disk, it is known to be stale.
        case retired = 4
    }

    package var directory: PlaceID
    package var role: Role

    package init(_ directory: PlaceID, _ role: Role) {
        self.directory = directory
        self.role = role
    }
}

/// What the masters agree on about one volume.
package struct VolumeRow: Sendable, Hashable {
    package enum Stage: UInt8, Sendable, CaseIterable {
        /// Its replicas are being created; it has never taken a write.
        case creating = 0
        /// It was found on servers, and every further replica that appears becomes a member.
        case adopting = 1
        case established = 2
        /// It was deleted. The row stays, so that the volume cannot come back with a server.
        case deleted = 3
    }

    /// Retired replicas that a row remembers.
    package static let retiredLimit = 4

    package var id: VolumeID
    /// Counts the writes of the row; 0 for one that is not in the catalog.
    package var revision: UInt64 = 0
    package var collection: String
    package var replication: ReplicaPlacement
    package var ttl: TimeToLive
    /// Empty for `hdd`.
    package var diskType: String
    package var stage: Stage
    package var mode: VolumeMode
    /// The newest epoch that was begun.
    package var epoch: Epoch = 0
    /// The epoch in which the members were committed.
    package var memberEpoch: Epoch = 0
    /// The replication was changed: replicas are added or removed without the repair delay.
    package var isResizing = false
    /// Its members were compared and differ, so it stays in compatibility mode until they are merged.
    package var hasDiverged = false
    /// At most one for each directory.
    package var replicas: [CatalogReplica] = []

    /// A row without replicas.
    package init(_ info: VolumeInfo, stage: Stage, mode: VolumeMode) {
        id = info.id
        collection = info.collection
        replication = info.replication
        ttl = info.ttl
        diskType = DiskTypeName.inner(info.diskType)
        self.stage = stage
        self.mode = mode
    }

    /// The directories of the members.
    package var members: [PlaceID] { directories(.member) }

    /// The directories whose replicas have a role.
    package func directories(_ role: CatalogReplica.Role) -> [PlaceID] {
        replicas.compactMap { $0.role == role ? $0.directory : nil }
    }

    /// The role of a directory's replica; `nil` if the row does not list it.
    package subscript(directory: PlaceID) -> CatalogReplica.Role? {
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

/// What the masters remember of a data directory, or of a server whose directories have no lasting ids.
package struct DirectoryRow: Sendable, Hashable {
    package var id: PlaceID
    /// The lasting id of the directory as its server gives it; `id` is its checksum.
    package var name: String
    /// The lasting id of its server.
    package var serverID: String
    /// `host:port` of its server.
    package var url: String
    /// How clients reach its server; empty and 0 in a row that was stored without.
    package var publicURL = ""
    package var grpcPort: UInt16 = 0
    package var path = ""
    package var dataCenter = ""
    package var rack = ""
    /// When a leader last saw it, unix seconds; 0 while it is connected.
    package var lastSeen: UInt64 = 0

    package init(name: String, serverID: String, url: String) {
        id = PlaceID(name)
        self.name = name
        self.serverID = serverID
        self.url = url
    }
}
