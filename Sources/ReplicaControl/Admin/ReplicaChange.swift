public import Model

/// A change of membership that a tool asked of a volume server, and that only the leader can make.
public struct ReplicaChange: Sendable, Hashable {
    /// What is to happen to the replica.
    public enum Kind: UInt32, Sendable {
        /// It was just copied, and is to become a member.
        case join = 1
        /// It is to be deleted.
        case remove = 2
    }

    /// What is to happen to the replica.
    public var kind: Kind
    /// The volume.
    public var volume: VolumeID
    /// `host:port` of the server that has the replica.
    public var url: String
    /// The id of the directory that has the replica.
    public var directoryID: String
    /// Whether a removal is refused if the volume has files.
    public var onlyEmpty: Bool

    /// A change.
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
