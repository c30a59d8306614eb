public import Raft
import Platform

/// What a master's directory holds, as far as it can be read while no master runs there.
public struct OfflineStatus: Sendable {
    /// The directory looked at.
    public let directory: String
    /// Who lives there, 16 hexadecimal digits; from `IDENTITY` when the log cannot be read.
    public let node: String?
    /// Its cluster, or `none`.
    public let cluster: String?
    /// When the directory was made.
    public let created: String?
    /// What the log holds; `nil` when it cannot be used.
    public let log: Contents?
    /// Why the log cannot be used: the first thing that is wrong.
    public let problem: RaftLogError?

    /// A log that was read to its end, every checksum right.
    public struct Contents: Sendable {
        /// Phase, cluster, epoch.
        public let standing: Standing
        /// Term, vote, commit.
        public let hardState: HardState
        /// The first entry, or where it will be.
        public let firstIndex: LogIndex
        /// The last entry, or what the log follows on.
        public let lastIndex: LogIndex
        /// That entry's term.
        public let lastTerm: Term
        /// The last entry of the snapshot, 0 without one.
        public let snapshotIndex: LogIndex
        /// The members as of the newest entry that sets them.
        public let membership: Membership
        /// That entry's index; 0 without one.
        public let membershipIndex: LogIndex
        /// How this node wanted to be reached.
        public let advertise: AdvertiseRecord?
        /// Where nodes may be found.
        public let hints: [RecordedHint]
        /// How much room it takes.
        public let sizes: LogSizes
        /// The snapshot and the entries.
        public let image: LogImage
    }
}

extension OfflineStatus.Contents {
    init(_ log: RaftLog) throws(RaftLogError) {
        image = try log.load()
        standing = log.standing
        hardState = image.hardState
        firstIndex = try log.firstIndex
        (lastIndex, lastTerm) = try log.last
        snapshotIndex = image.snapshot?.index ?? 0
        (membership, membershipIndex) = image.newestMembership
        advertise = try log.advertise
        hints = try log.hints()
        sizes = try log.sizes()
    }
}

extension LogImage {
    /// The members the newest entry or the snapshot sets, and its index.
    var newestMembership: (Membership, LogIndex) {
        for entry in entries.reversed() where entry.index > snapshot?.index ?? 0 {
            if let members = Contents.members(entry) { return (members, entry.index) }
        }
        return (snapshot?.membership ?? Membership(), snapshot?.index ?? 0)
    }
}

extension RaftOffline {
    /// Reads everything and changes nothing.
    ///
    /// Throws `.inUse` and `.blankDirectory`; whatever else is wrong is in the answer.
    public static func status(_ directory: String) throws(RaftLogError) -> OfflineStatus {
        do throws(RaftLogError) {
            let log = try RaftLog(directory: directory, .inspection)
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

    private static func identity(_ directory: String) -> Identity? {
        (try? Identity.load(directory, PosixDisk())) ?? nil
    }
}
