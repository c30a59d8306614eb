package import Model

/// A place in the data file of an open replica.
package struct DataPosition: Sendable, Hashable {
    /// The number of the data file, which a compaction changes.
    package var file: UInt64
    package var offset: UInt64

    package init(file: UInt64 = 0, offset: UInt64 = 0) {
        self.file = file
        self.offset = offset
    }
}

/// What the mirror needs to know of an open replica.
package struct ReplicaEntry: Sendable, Hashable {
    package var volume: VolumeID
    package var directory: DirectoryID
    package var openID: OpenID
    package var epoch: Epoch = 0
    package var phase = ReplicaPhase.inactive
    /// Whether the replica has every acknowledged change, provided that it is still a member.
    package var isCurrent = false
    /// Whether the replica is still applying a mirrored change, or a client's change that was
    /// accepted before the site was fenced (stopped accepting changes).
    package var isBusy = false
    package var hasTTL = false
    package var damagedFiles: UInt32 = 0
    /// The digest of the records before ``end``; `nil` until the replica has fingerprints.
    package var digest: ReplicaDigest?
    package var end = DataPosition()
    /// The size of the records that a copy would transfer.
    package var liveBytes: UInt64 = 0
    /// The number of files, which is known even without a ``digest``.
    package var liveFiles: UInt64 = 0
    /// The Unix second of the last upload.
    package var lastWrite: UInt64 = 0
    /// An upper bound of the keys of the replica's files.
    package var maxKey: NeedleKey = 0
    package var isMarkedReadOnly = false

    package init(volume: VolumeID, directory: DirectoryID, openID: OpenID) {
        self.volume = volume
        self.directory = directory
        self.openID = openID
    }
}

/// A volume server's answer to the mirror's question of what has changed.
package struct ServerChanges: Sendable {
    /// The newest role that the server both obeys and has stored, so that a restart keeps it.
    package var site = SiteState()
    package var replicas = ChangePage<ReplicaEntry>()

    package init() {}
}
