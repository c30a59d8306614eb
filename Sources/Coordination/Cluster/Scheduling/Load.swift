/// The cost class of a job, each with its own concurrency limits.
enum Load: Sendable, Hashable, CaseIterable {
    /// Only commits catalog changes and sends directives.
    case light
    /// Finds or transfers the differences between replicas.
    case differences
    /// Reads a whole volume.
    case scan
    /// Copies a whole volume.
    case transfer
    case compaction

    /// The number of concurrent jobs that even the smallest cluster and server allow.
    var baseLimits: (cluster: Int, server: Int) {
        switch self {
        case .light: (1024, 1024)
        case .differences: (64, 16)
        case .scan: (32, 2)
        case .transfer: (8, 2)
        case .compaction: (8, 1)
        }
    }

    /// Whether one job keeps a disk busy, so that a second one would only add seeks.
    var occupiesDisk: Bool {
        switch self {
        case .light, .differences: false
        case .scan, .transfer, .compaction: true
        }
    }
}

/// How many of the cluster's disks the jobs of one ``Load`` may use at a time.
package enum MaintenanceEffort: String, Sendable, CaseIterable {
    /// The limits do not grow with the disks, which suits a slow network.
    case low
    /// A disk runs one job, and some disks are always left to clients.
    case normal
    /// Every disk runs two jobs.
    case high

    /// Every running job wakes for every heartbeat, so the leader's processor sets this limit.
    private static let leaderLimit = 256

    func clusterLimit(of load: Load, directories: Int) -> Int {
        let scaled =
            switch self {
            case .low: 0
            case .normal: directories / 2
            case .high: directories * 2
            }
        return max(load.baseLimits.cluster, min(scaled, Self.leaderLimit))
    }

    func serverLimit(of load: Load, directories: Int) -> Int {
        let scaled =
            switch self {
            case .low: 0
            case .normal: directories * 3 / 4
            case .high: directories * 2
            }
        return max(load.baseLimits.server, scaled)
    }

    /// Returns the limit for each directory of a server that has `directories` of them.
    func directoryLimit(of load: Load, directories: Int) -> Int {
        if self == .high { return 2 }
        let isScaled = serverLimit(of: load, directories: directories) > load.baseLimits.server
        return isScaled ? 1 : load.baseLimits.server
    }
}
