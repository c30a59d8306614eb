package import Model

/// What keeps a standby from being equal to its primary, as the mirror process has found it.
package struct MirrorFindings: Sendable, Hashable {
    package struct Problem: Sendable, Hashable {
        package enum Kind: String, Sendable, CaseIterable {
            case noProcess, unreachable, otherCluster, noRoom, unavailable
        }

        package var kind: Kind
        package var text: String

        package init(_ kind: Kind, _ text: String) {
            self.kind = kind
            self.text = text
        }
    }

    /// The maximum length of each list of volumes.
    package static let volumeLimit = 100
    /// The maximum length of the list of problems.
    package static let problemLimit = 8

    /// The first of the volumes whose latest changes the standby lacks.
    package var pendingVolumes: [VolumeID] = []
    /// The number of all pending volumes, listed or not.
    package var pendingCount: UInt64 = 0
    /// About how many bytes the pending volumes lack.
    package var pendingBytes: UInt64 = 0
    /// The rate of the copies in the last minute.
    package var bytesPerSecond: UInt64 = 0
    /// The volumes that the primary has deleted, and the standby still keeps.
    package var deletedVolumes: [VolumeID] = []
    /// The number of all such deleted volumes, listed or not.
    package var deletedCount: UInt64 = 0
    /// The first collections to which the deleted volumes belong.
    package var deletedCollections: [String] = []
    /// The volumes with files that the standby keeps, because the primary may have lost rather than
    /// deleted them.
    package var disputedVolumes: [VolumeID] = []
    /// The volumes with files that cannot be copied, because they are damaged on the primary.
    package var damagedVolumes: [VolumeID] = []
    package var disputedFiles: UInt64 = 0
    package var damagedFiles: UInt64 = 0
    package var problems: [Problem] = []

    package init() {}

    /// The differences between the sites that do not raise the lag: deleted volumes and damaged
    /// files.
    package var beyondLag: MirrorFindings {
        get {
            var part = MirrorFindings()
            part.beyondLag = self
            return part
        }
        set {
            deletedVolumes = newValue.deletedVolumes
            deletedCount = newValue.deletedCount
            deletedCollections = newValue.deletedCollections
            damagedVolumes = newValue.damagedVolumes
            damagedFiles = newValue.damagedFiles
        }
    }

    /// How long the pending bytes take at the present rate; `nil` while nothing is copied.
    package var secondsLeft: UInt64? {
        bytesPerSecond == 0 ? nil : pendingBytes / bytesPerSecond + min(1, pendingBytes)
    }

    /// The pending bytes and their time, or `nil` if there are none.
    package var progressText: String? {
        guard pendingBytes > 0 else { return nil }
        let time = secondsLeft.map {
            ", which takes about \(Quantity.time(Int64(clamping: $0))) "
                + "at \(Quantity.size(bytesPerSecond))/s"
        }
        return "\(Quantity.size(pendingBytes)) left to copy\(time ?? "")"
    }
}

/// What a mirror process tells a leader in each round.
package struct MirrorReport: Sendable {
    /// How long a process has the sole right to copy after its last report.
    package static let lease = Duration.seconds(10)

    /// A random id of the process.
    package var process: UInt64
    /// The ``SiteState/pair`` for which the process asks for the lease; 0 until it has reached both
    /// sites.
    package var pair: UInt64 = 0
    /// The standby has every change that was acknowledged before this time.
    package var syncedAt: LeaderTime?
    /// The generation in which the primary is fenced, once the standby has all its changes;
    /// otherwise 0.
    ///
    /// A planned promotion waits for this.
    package var fence: UInt64 = 0
    /// Whether the standby lacks changes from before an earlier `syncedAt`, so that the lag is unknown.
    package var lacksOldFiles = false
    /// The ids that the other site has used, which this site must not assign.
    package var partnerIDs = UsedIDs()
    /// The other site's profile, if this site remembers an outdated one.
    package var partner: SiteProfile?
    package var findings = MirrorFindings()

    package init(process: UInt64) { self.process = process }

    /// Whether the last round has found one site to be the other's source, and so passes on its ids.
    package var isCopying: Bool { partnerIDs != UsedIDs() }
}

/// The state of a mirror, as one site shows it to operators.
package struct MirrorStatus: Sendable {
    package static let defaultMaxLagSeconds: UInt64 = 60

    package var state = SiteState()
    /// The standby has every change that is older than this; `nil` until it has all volumes.
    package var lag: Duration?
    package var maxLagSeconds: UInt64 = 0
    /// Whether the last promotion or fence was part of a switchover.
    package var isPlanned = false
    /// Whether the site is a primary that cannot tell if the other one has taken over.
    package var isUnconfirmed = false
    /// The other site, as last seen; `nil` until a command or mirror process reports it.
    package var partner: SiteProfile?
    package var findings = MirrorFindings()

    package init() {}

    package var isBehind: Bool { lag.map { $0 > .seconds(maxLagSeconds) } ?? true }

    /// The lag in seconds, rounded up to milliseconds.
    package var lagSeconds: Double? { lag.map { ($0 / .milliseconds(1)).rounded(.up) / 1000 } }

    package var lagText: String {
        guard let lagSeconds else { return "unknown, until all volumes have been copied" }
        return lagSeconds < 10
            ? "\((lagSeconds * 10).rounded(.up) / 10) s"
            : Quantity.time(Int64(lagSeconds.rounded(.up)))
    }

    /// What the standby may lack because of the lag, worded to follow "the standby" in a message.
    package var shortfall: String {
        lag == nil
            ? "has an unfinished copy, so it may lack any file"
            : "may lack the changes of the last \(lagText), so that such uploads are missing and "
                + "such deletes are undone"
    }

}
