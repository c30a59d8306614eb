package import ReplicaControl

/// The requests and the disk space of the last 24 hours, for the times when this master was the
/// leader.
///
/// The history has one entry of about 700 bytes for each minute, and is never stored.
package struct ClusterHistory: Sendable {
    /// What happened in one minute, or in several that were joined.
    package struct Period: Sendable {
        /// The number of the first minute, counted from the first sample.
        package let minute: Int
        /// The time that the samples cover.
        package fileprivate(set) var seconds = 0.0
        package fileprivate(set) var counts = RequestCounts()
        /// The requests of S3 clients.
        package fileprivate(set) var s3Counts = RequestCounts()
        package fileprivate(set) var freeBytes = 0.0
        /// The bytes by which the disks have filled, by disk type.
        fileprivate var growth: [String: Double] = [:]
        /// The part of ``growth`` that arose while volumes could change their disk type.
        fileprivate var growthDuringMoves: [String: Double] = [:]
        /// The time that ``growth`` covers.
        fileprivate var growthSeconds = 0.0
    }

    /// The disks of one type on one server.
    struct Disk: Hashable {
        let server: String
        let type: String
    }

    package static let minuteLimit = 24 * 60
    /// A longer pause between two samples means that this master did not lead, or did not run.
    private static let longestPause = Duration.seconds(60)
    /// How long after a job's end the heartbeats may still report its effect on free space.
    private static let reportDelay = Duration.seconds(15)
    /// The jobs that fill disks with stored data, but free no space that heartbeats report.
    private static let refills: Set<JobKind> = [.repair, .rejoin, .rebuild, .replication, .drain]
    /// The jobs that can take a volume to another disk type.
    private static let moves: Set<JobKind> = [.move, .migrate, .encode]

    /// When each kind of job was last seen running, within ``reportDelay``.
    private var recentJobs: [JobKind: ContinuousClock.Instant] = [:]
    private var minutes: [Period] = []
    /// The time of the first sample.
    private var origin: ContinuousClock.Instant?
    private var last: (at: ContinuousClock.Instant, disks: [Disk: DiskSpace])?
    /// The requests that heartbeats have reported since the last sample.
    private var unsampled = RequestCounts()
    /// The requests that gateways have reported since then.
    private var unsampledS3 = RequestCounts()

    static func disks(in topology: Topology) -> [Disk: DiskSpace] {
        var disks: [Disk: DiskSpace] = [:]
        for server in topology.servers.values {
            for (type, space) in server.storage.diskSpace {
                disks[Disk(server: server.id, type: type)] = space
            }
        }
        return disks
    }

    mutating func add(_ counts: RequestCounts) { unsampled.add(counts) }

    mutating func add(s3 counts: RequestCounts) { unsampledS3.add(counts) }

    /// Adds the requests and the change of space since the previous sample to the current minute.
    mutating func sample(
        _ disks: [Disk: DiskSpace], jobs: [JobKind] = [], at now: ContinuousClock.Instant
    ) {
        recentJobs = recentJobs.filter { now - $0.value <= Self.reportDelay }
        for kind in jobs { recentJobs[kind] = now }
        let origin = origin ?? now
        let counts = exchange(&unsampled, with: RequestCounts())
        let s3Counts = exchange(&unsampledS3, with: RequestCounts())
        self.origin = origin
        guard let before = exchange(&last, with: (now, disks)), before.at < now,
            now - before.at <= Self.longestPause
        else { return }
        let minute = max(minutes.last?.minute ?? 0, Int((now - origin).components.seconds / 60))
        minutes.removeFirst(minutes.prefix { $0.minute <= minute - Self.minuteLimit }.count)
        var period = minutes.last?.minute == minute ? minutes.removeLast() : Period(minute: minute)
        period.seconds += (now - before.at) / .seconds(1)
        period.counts.add(counts)
        period.s3Counts.add(s3Counts)
        period.freeBytes = disks.values.reduce(0) { $0 + Double($1.free) }
        let isRefilling = !Self.refills.isDisjoint(with: recentJobs.keys)
        let isMoving = !Self.moves.isDisjoint(with: recentJobs.keys)
        if !isRefilling { period.growthSeconds += (now - before.at) / .seconds(1) }
        for (disk, space) in disks where !isRefilling {
            // A server or disk that comes or goes is no growth, so the total size must be the same.
            // A small difference is allowed, because the size of a ZFS dataset varies.
            guard let old = before.disks[disk],
                max(old.total, space.total) - min(old.total, space.total) <= space.total / 1000
            else { continue }
            let growth = Double(old.free) - Double(space.free)
            period.growth[disk.type, default: 0] += growth
            if isMoving { period.growthDuringMoves[disk.type, default: 0] += growth }
        }
        minutes.append(period)
    }

    /// The number of minutes from the oldest entry to the newest.
    package var minuteSpan: Int { (minutes.last?.minute ?? -1) + 1 - (minutes.first?.minute ?? 0) }

    /// The time that all samples cover.
    package var seconds: Double { minutes.reduce(0) { $0 + $1.seconds } }

    /// The time in which growth was measured, which leaves out repairs and drains.
    package var growthSeconds: Double { minutes.reduce(0) { $0 + $1.growthSeconds } }

    /// Returns the bytes by which the disks of a type have filled in ``growthSeconds``.
    ///
    /// Data from another disk type counts only as far as new data has taken its place there.
    package func growth(of diskType: String) -> Double {
        let own = minutes.reduce(0.0) { $0 + ($1.growth[diskType] ?? 0) }
        let arrived = minutes.reduce(0.0) { $0 + ($1.growthDuringMoves[diskType] ?? 0) }
        let freedElsewhere = own - minutes.flatMap(\.growth.values).reduce(0, +)
        return own - max(0, min(arrived, freedElsewhere))
    }

    /// Joins the minutes into at most `limit` periods of equal length, with `nil` for each gap.
    package func periods(limit: Int) -> [Period?] {
        guard let first = minutes.first?.minute else { return [] }
        let length = (minuteSpan - 1) / limit + 1
        var periods = [Period?](repeating: nil, count: (minuteSpan - 1) / length + 1)
        for one in minutes {
            let index = (one.minute - first) / length
            var period = periods[index] ?? Period(minute: one.minute)
            period.seconds += one.seconds
            period.counts.add(one.counts)
            period.s3Counts.add(one.s3Counts)
            period.freeBytes = one.freeBytes
            periods[index] = period
        }
        return periods
    }
}
