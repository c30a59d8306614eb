public import Model

/// A tool's request to add or remove a replica, which a volume server forwards to the leader.
public struct ReplicaChange: Sendable, Hashable {
    /// The kinds of change.
    public enum Kind: UInt32, Sendable {
        /// Makes a newly copied replica a member.
        case join = 1
        /// Deletes the replica.
        case remove = 2
    }

    /// The requested change.
    public var kind: Kind
    /// The volume.
    public var volume: VolumeID
    /// `host:port` of the server that has the replica.
    public var url: String
    /// The id of the directory that has the replica.
    public var directoryID: String
    /// Whether a removal is refused if the volume has files.
    public var onlyEmpty: Bool

    /// Creates a request.
    public init(
        _ kind: Kind, volume: VolumeID, url: String, directoryID: String, onlyEmpty: Bool = false
    ) {
        self.kind = kind
        self.volume = volume
        self.url = url
        self.directoryID = directoryID
        self.onlyEmpty = onlyEmpty
    }
}
