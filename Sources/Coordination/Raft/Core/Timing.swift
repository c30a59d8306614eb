/// A node's measured disk and network latencies, and the timeouts derived from them.
public struct RaftTiming: Sendable, Hashable {
    /// A log write that takes this long is reported as slow.
    public static let slowWrite: Milliseconds = 250
    /// The time without progress after which a busy disk or a lagging follower counts as stalled.
    public static let stall: Milliseconds = 5000

    /// The slowest recent write of this node's log.
    public var sync: Milliseconds = 0
    /// How long the disk has been busy with the current write; 0 when there is none.
    public var pendingWrite: Milliseconds = 0
    /// The slowest recent round trip to a quorum.
    ///
    /// A follower estimates it as half the time by which the leader's heartbeats are late.
    public var network: Milliseconds = 0
    /// The slowest recent commit while this node was leader; reset when a new leader is known.
    public var commit: Milliseconds = 0
    /// A leader that is silent for this long, or hears from no quorum, is replaced.
    public var electionTimeout = RaftSettings.defaultTimeout
    /// A member that is silent for this long counts as down.
    public var responseTimeout = RaftSettings.defaultTimeout

    /// Creates a value with no measurements and the default timeouts.
    public init() {}

    /// Whether the log's disk is slow enough to tell the operator.
    public var isDiskSlow: Bool { max(sync, pendingWrite) >= RaftTiming.slowWrite }

    /// Whether the current log write has been pending for at least ``stall``.
    public var isDiskStalled: Bool { pendingWrite >= RaftTiming.stall }

    /// The timeout of a leadership transfer.
    ///
    /// It includes time for the new leader to persist the last log entries and its own vote.
    public var transferTimeout: Milliseconds { responseTimeout + 3 * commit }

    /// The time to add to a wait for an election or a few commits; 0 on fast disks and networks.
    ///
    /// An election and the first commit take three writes in a row, and one more may be queued.
    public var extraWait: Milliseconds {
        let delay = max(sync, network, commit)
        return 3 * delay > RaftSettings.defaultTimeout ? 4 * delay : 0
    }
}

/// The peak of recent latency samples, which rises immediately and decays by halving.
///
/// It decays only when samples arrive, since an idle disk is not known to be faster.
struct RecentPeak: Sendable {
    private(set) var value: Milliseconds = 0
    private var changedAt: Milliseconds = 0
    private let halfLife: Milliseconds
    private let limit: Milliseconds

    init(halfLife: Milliseconds, limit: Milliseconds) {
        self.halfLife = halfLife
        self.limit = limit
    }

    mutating func record(_ sample: Milliseconds, now: Milliseconds) {
        let halvings = min((now - changedAt) / halfLife, 2)
        guard sample >= value || halvings > 0 else { return }
        value = max(min(sample, limit), value >> halvings)
        changedAt = now
    }

    mutating func reset() { value = 0 }
}

/// The measurements behind a node's timeouts.
struct Delays: Sendable {
    var sync, network, commit: RecentPeak
    /// The number of this node's consecutive elections that timed out.
    var failedElections = 0
    /// When the process last resumed from a pause; samples that span a pause are discarded.
    var resumedAt: Milliseconds = 0

    /// The gap between ticks above which the process counts as paused.
    static let pause: Milliseconds = 100
    /// The interval between test writes to an idle disk that was slow, to detect its recovery.
    static let probeInterval: Milliseconds = 3000
    /// The interval between test writes to an idle disk that was fast, to detect a hang.
    static let idleProbeInterval: Milliseconds = 10_000
    /// The maximum number of times that the wait between elections doubles.
    static let backoffLimit = 3

    init(limit: Milliseconds) {
        sync = RecentPeak(halfLife: 1500, limit: limit)
        network = RecentPeak(halfLife: 3000, limit: limit)
        commit = RecentPeak(halfLife: 10_000, limit: limit)
    }
}

extension RaftCore {
    /// The current measurements and the timeouts in effect.
    public var timing: RaftTiming {
        var timing = RaftTiming()
        timing.sync = delays.sync.value
        timing.pendingWrite = persistence.busySince.map { now - $0 } ?? 0
        timing.network = delays.network.value
        timing.commit = delays.commit.value
        timing.electionTimeout = electionTimeout
        timing.responseTimeout = responseTimeout
        return timing
    }

    /// A timeout that allows for a queued write, a write and a round trip.
    private var measuredTimeout: Milliseconds { 3 * (delays.sync.value + delays.network.value) }

    var electionTimeout: Milliseconds { max(settings.electionTimeout, measuredTimeout) }

    /// The wait between elections while no leader is known.
    ///
    /// A long configured election timeout is ignored here. Its purpose is to keep a working leader
    /// in office, and without a leader it would only prolong the outage.
    var retryTimeout: Milliseconds {
        let timeout = max(settings.shortTimeout, measuredTimeout)
        return max(timeout, min(timeout << delays.failedElections, 3 * settings.delayLimit))
    }

    /// The silence after which a member counts as down.
    ///
    /// Heartbeat responses do not wait for a disk, so only network latency extends it.
    var responseTimeout: Milliseconds {
        let configured = min(settings.electionTimeout, max(1000, 3 * settings.heartbeat))
        return max(configured, 3 * delays.network.value)
    }

    /// Whether the process has resumed from a pause that ``pause(now:)`` has not recorded yet.
    var wasJustPaused: Bool { now - lastTick > Delays.pause + settings.tick }

    /// Whether a test write is due, to see if the idle disk has recovered or hangs.
    var isDiskProbeDue: Bool {
        guard persistence.outstanding.isEmpty else { return false }
        let idle = now - persistence.lastWriteAt
        let wasSlow = 3 * delays.sync.value > RaftSettings.defaultTimeout
        return wasSlow
            ? idle >= Delays.probeInterval : idle >= Delays.idleProbeInterval && log.lastIndex > 0
    }

    /// Samples the lateness of the leader's message, so that a slow network extends the timeout.
    mutating func measureHeartbeatGap() {
        guard leaderHeard > delays.resumedAt, !wasJustPaused else { return }
        let gap = now - leaderHeard
        // An outage is never sampled: the election timeout clears `leader`, and following a leader
        // again resets `leaderHeard`.
        delays.network.record((gap - min(gap, settings.heartbeat)) / 2, now: now)
    }
}
