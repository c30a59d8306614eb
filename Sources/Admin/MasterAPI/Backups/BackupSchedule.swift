import Model

/// The recent runs of `weed backup` with one directory and one selection of volumes.
///
/// Operators do not declare schedules. The leader recognizes one by its regular runs, and then
/// reports if they stop, which it does not for a backup that was made once. All times are Unix
/// seconds on the leader.
struct BackupSchedule: Codable, Sendable, Equatable {
    /// What identifies a schedule, together with its host if that ``isSettled``.
    ///
    /// The host cannot always count, because a container has a new host name each time.
    struct Name: Codable, Sendable, Equatable {
        var directory: String
        /// The selected ids as in `-volumeId`, and the selected collection.
        var volumes, collection: String?

        var isWholeCluster: Bool { volumes == nil && collection == nil }

        /// The flags with which `weed backup` selects this schedule.
        var flags: String {
            [
                "-dir=\(directory.shellWord)", volumes.map { "-volumeId=\($0.shellWord)" },
                collection.map { "-collection=\($0.shellWord)" },
            ].compactMap(\.self).joined(separator: " ")
        }

        /// The directory, and the selection if there is one.
        var text: String {
            let parts = [
                volumes.map { "volumes \($0)" }, collection.map { "collection \"\($0)\"" },
            ].compactMap(\.self)
            return directory + (parts.isEmpty ? "" : " (only \(parts.joined(separator: " in ")))")
        }
    }

    struct Run: Codable, Sendable, Equatable {
        /// A random id, by which a repeated report is counted only once.
        var id: String
        var host: String
        var started, ended: UInt64
        /// Why the run made no complete generation; `nil` if it did.
        var error: String?
        /// The largest id of a volume in the backup directory after the run; `nil` if unknown.
        var maxVolumeId: VolumeID?
    }

    enum State: String {
        case ok
        /// The last run has failed, but that may be an exception.
        case failed
        /// Several runs have failed in a row.
        case failing
        /// A regular schedule has missed more than one run.
        case stopped

        var needsAttention: Bool { self == .failing || self == .stopped }
    }

    /// Runs that start within this many seconds count as one for the interval, so that retries do
    /// not shorten it.
    private static let shortestInterval: UInt64 = 50 * 60
    /// The number of start times that are kept, which is enough to see the weekend's gap in a daily
    /// schedule.
    private static let startLimit = 9
    /// The number of earlier hosts that are kept, and so of machines that can be told apart at once.
    private static let hostLimit = 8
    /// For how many seconds the failure of a backup without regular runs is reported.
    private static let oneOffSeconds: UInt64 = 7 * 86_400

    let name: Name
    private(set) var last: Run
    /// When the last complete run began; the backup has every earlier change.
    private(set) var completeAt: UInt64?
    /// The number of runs that have failed since the last complete one.
    private(set) var failures: UInt32 = 0
    private var starts: [UInt64] = []
    /// Whether three runs have ever followed each other at similar intervals.
    private(set) var isRegular = false
    /// The hosts of the runs before the last, or only the last one's once it has recurred.
    private(set) var earlierHosts: [String]?

    /// Whether the host has made several runs, which shows that its name is that of a machine.
    var isSettled: Bool { earlierHosts == [last.host] }

    init(_ name: Name, first run: Run, isSettled: Bool = false) {
        self.name = name
        last = run
        earlierHosts = isSettled ? [run.host] : nil
        count(run)
    }

    mutating func add(_ run: Run) {
        guard run.id != last.id else { return }
        let earlier = last.maxVolumeId ?? 0
        let hosts = run.host == last.host ? [] : earlierHosts ?? []
        earlierHosts = Array((hosts + [last.host]).suffix(Self.hostLimit))
        last = run
        // Several disks may take turns at one path, and the one that is away keeps its volumes.
        last.maxVolumeId = run.maxVolumeId.map { max($0, earlier) }
        count(run)
    }

    private mutating func count(_ run: Run) {
        failures = run.error == nil ? 0 : min(failures, .max - 1) + 1
        if run.error == nil { completeAt = run.started }
        // Start times from a clock that was ahead would hide the runs after its correction.
        starts.removeAll { $0 > run.ended }
        if let previous = starts.last, run.started < previous + Self.shortestInterval { return }
        starts = (starts + [run.started]).suffix(Self.startLimit)
        let recent = gaps.suffix(2).sorted()
        if recent.count == 2, recent[1] <= recent[0] + recent[0] / 2 { isRegular = true }
    }

    /// The seconds between consecutive starts.
    private var gaps: [UInt64] { zip(starts, starts.dropFirst()).map { Self.age(of: $0, at: $1) } }

    /// The longest recent time between two runs; `nil` unless the runs are regular.
    var interval: UInt64? { isRegular ? gaps.max() : nil }

    /// Returns the seconds from `time` to `now`, or 0 if `time` is later.
    static func age(of time: UInt64, at now: UInt64) -> UInt64 { now - min(now, time) }

    func state(at now: UInt64) -> State {
        let silence = Self.age(of: last.ended, at: now)
        // One run may be missed, and the next may take an hour longer than the last.
        if let interval, silence > 2 * interval + 3600 { return .stopped }
        guard failures > 0 else { return .ok }
        return failures > 1 && !hasLapsed(at: now) ? .failing : .failed
    }

    /// Whether this was a one-off backup, so long ago that its failure is no longer reported.
    func hasLapsed(at now: UInt64) -> Bool {
        !isRegular && Self.age(of: last.ended, at: now) > Self.oneOffSeconds
    }
}
