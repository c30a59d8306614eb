public import Raft
import Platform

/// The readable state of a master's directory.
public struct OfflineStatus: Sendable {
    /// The inspected directory.
    public let directory: String
    /// The node id in hexadecimal, taken from `IDENTITY` if the log is unreadable.
    public let node: String?
    /// The cluster id, or `none`.
    public let cluster: String?
    /// When the directory was made.
    public let created: String?
    /// The log's contents, or `nil` if the log is unusable.
    public let log: Contents?
    /// The first error found, if the log is unusable.
    public let problem: RaftLogError?

    /// The contents of a fully verified log.
    public struct Contents: Sendable {
        /// The node's cluster and its progress towards Raft membership.
        public let nodeState: StoredNodeState
        /// The term, vote and commit index.
        public let hardState: HardState
        /// The index of the first entry, or of the next one if the log is empty.
        public let firstIndex: LogIndex
        /// The index of the last entry, even if it was compacted.
        public let lastIndex: LogIndex
        /// The term at ``lastIndex``.
        public let lastTerm: Term
        /// The snapshot's index, or 0 if there is no snapshot.
        public let snapshotIndex: LogIndex
        /// The latest membership.
        public let membership: Membership
        /// The index at which ``membership`` was set, or 0.
        public let membershipIndex: LogIndex
        /// The address that this node last advertised.
        public let advertise: AdvertiseRecord?
        /// The stored addresses at which masters may be reachable.
        public let hints: [RecordedHint]
        /// The log's disk usage.
        public let sizes: LogSizes
        /// The snapshot and the entries.
        public let image: LogImage
    }
}

extension OfflineStatus.Contents {
    init(_ log: RaftLog) throws(RaftLogError) {
        image = try log.load()
        nodeState = log.nodeState
        hardState = image.hardState
        snapshotIndex = image.snapshot?.index ?? 0
        // The image comes from one transaction, so these agree with it even while the master runs.
        if let first = image.entries.first, let last = image.entries.last {
            firstIndex = first.index
            lastIndex = last.index
            lastTerm = last.term
        } else {
            firstIndex = snapshotIndex + 1
            lastIndex = snapshotIndex
            lastTerm = image.snapshot?.term ?? 0
        }
        (membership, membershipIndex) = image.newestMembership
        advertise = try log.advertise
        hints = try log.hints()
        sizes = try log.sizes()
    }
}

extension LogImage {
    /// The latest membership, and the index of the entry or snapshot that set it.
    var newestMembership: (Membership, LogIndex) {
        for entry in entries.reversed() where entry.index > (snapshot?.index ?? 0) {
            if let members = Contents.members(entry) { return (members, entry.index) }
        }
        return (snapshot?.membership ?? Membership(), snapshot?.index ?? 0)
    }
}

extension RaftOffline {
    /// Inspects a directory without modifying it.
    ///
    /// Throws `.inUse` or `.blankDirectory`. Other errors are returned in
    /// ``OfflineStatus/problem``.
    public static func status(_ directory: String) throws(RaftLogError) -> OfflineStatus {
        try status(directory, .inspection)
    }

    /// Inspects a directory like ``status(_:)``, but takes no lock, so its master may run or start meanwhile.
    package static func observe(_ directory: String) throws(RaftLogError) -> OfflineStatus {
        try status(directory, .observation)
    }

    private static func status(_ directory: String, _ opening: RaftLog.Opening) throws(RaftLogError)
        -> OfflineStatus
    {
        do throws(RaftLogError) {
            let log = try RaftLog(directory: directory, opening)
            defer { log.close() }
            return OfflineStatus(
                directory: directory, node: log.nodeName,
                cluster: log.clusterID?.description ?? "none",
                created: identity(directory)?.created, log: try OfflineStatus.Contents(log),
                problem: nil)
        } catch {
            switch error {
            case .inUse, .blankDirectory: throw error
            default: break
            }
            let identity = identity(directory)
            return OfflineStatus(
                directory: directory, node: identity.map { Hexadecimal.text($0.node) },
                cluster: identity?.clusterText, created: identity?.created, log: nil,
                problem: error)
        }
    }

    /// Returns when the state in a directory was created, as `Timestamp.utcText` writes it.
    package static func created(_ directory: String) -> String? { identity(directory)?.created }

    private static func identity(_ directory: String) -> Identity? {
        (try? Identity.load(directory, PosixDisk())) ?? nil
    }
}
