/// What a node has measured of its disk and network, and the timeouts that follow from it.
public struct RaftTiming: Sendable, Hashable {
    /// A log write that takes this long is reported as slow.
    public static let slowWrite: Milliseconds = 250
    /// A disk or a follower that stores nothing for this long, although it has to, is stalled.
    public static let stall: Milliseconds = 5000

    /// The slowest recent write of this node's log.
    public var sync: Milliseconds = 0
    /// How long the disk has been busy with the current write; 0 when there is none.
    public var pendingWrite: Milliseconds = 0
    /// The slowest recent round trip to a quorum; on a follower, half the lateness of heartbeats.
    public var network: Milliseconds = 0
    /// The slowest recent commit, on a leader and until its successor is known.
    public var commit: Milliseconds = 0
    /// A leader that is silent for this long, or hears from no quorum, is replaced.
    public var electionTimeout = RaftSettings.defaultTimeout
    /// A member that is silent for this long counts as down.
    public var responseTimeout = RaftSettings.defaultTimeout

    /// Nothing measured, and the default timeouts.
    public init() {}

    /// Whether the log's disk is slow enough to tell the operator.
    public var isDiskSlow: Bool { max(sync, pendingWrite) >= RaftTiming.slowWrite }

    /// Whether the log's disk does not finish a write.
    public var isDiskStalled: Bool { pendingWrite >= RaftTiming.stall }

    /// The time a successor has to take over: it stores the last entries, then its vote.
    public var transferTimeout: Milliseconds { responseTimeout + 3 * commit }

    /// What to add to a wait for an election or a few commits; 0 on fast disks and networks.
    ///
    /// An election and the first commit take three writes in a row, and one more may be queued.
    public var extraWait: Milliseconds {
        let delay = max(sync, network, commit)
        return 3 * delay > RaftSettings.defaultTimeout ? 4 * delay : 0
    }
}

/// The largest recent sample of a duration: it rises at once and falls by halves.
///
/// It falls only when samples arrive, since an idle disk is not known to be faster.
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
    /// Elections in a row that this node stood for without result.
    var failedElections = 0
    /// When the node last came back from a pause; what spans one says nothing about the network.
    var resumedAt: Milliseconds = 0

    /// A caller that is away for longer was paused; below that it was only late.
    static let pause: Milliseconds = 100
    /// An idle disk that was slow is measured again this often.
    static let probeInterval: Milliseconds = 3000
    /// Any other idle disk is written to this often, so that one that hangs is noticed.
    static let idleProbeInterval: Milliseconds = 10_000
    /// The wait between elections doubles at most this often.
    static let backoffLimit = 3

    init(limit: Milliseconds) {
        sync = RecentPeak(halfLife: 1500, limit: limit)
        network = RecentPeak(halfLife: 3000, limit: limit)
        commit = RecentPeak(halfLife: 10_000, limit: limit)
    }
}

extension RaftCore {
    /// What is measured now, and the timeouts in effect.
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

    /// Room for a queued write, a write and a round trip.
    private var measuredTimeout: Milliseconds { 3 * (delays.sync.value + delays.network.value) }

    var electionTimeout: Milliseconds { max(settings.electionTimeout, measuredTimeout) }

    /// The wait between elections while no leader is known.
    ///
    /// A long configured timeout protects a leader. Here there is none to protect.
    var retryTimeout: Milliseconds {
        let timeout = max(settings.shortTimeout, measuredTimeout)
        return max(timeout, min(timeout << delays.failedElections, 3 * settings.delayLimit))
    }

    /// Answers to heartbeats do not wait for a disk, so only the network counts.
    var responseTimeout: Milliseconds {
        let configured = min(settings.electionTimeout, max(1000, 3 * settings.heartbeat))
        return max(configured, 3 * delays.network.value)
    }

    /// Whether the caller was paused and has not said so yet.
    var wasJustPaused: Bool { now - lastTick > Delays.pause + settings.tick }

    /// Whether to write the hard state again, only to see if the disk has recovered or hangs.
    var isDiskProbeDue: Bool {
        guard persistence.outstanding.isEmpty else { return false }
        let idle = now - persistence.lastWriteAt
        let wasSlow = 3 * delays.sync.value > RaftSettings.defaultTimeout
        return wasSlow
            ? idle >= Delays.probeInterval : idle >= Delays.idleProbeInterval && log.lastIndex > 0
    }

    /// The leader is heard again: a network that delays heartbeats gets a longer timeout.
    mutating func measureHeartbeatGap() {
        guard leaderHeard > delays.resumedAt, !wasJustPaused else { return }
        let gap = now - leaderHeard
        // After the timeout has passed the leader is forgotten, so an outage is never a sample.
        delays.network.record((gap - min(gap, settings.heartbeat)) / 2, now: now)
    }
}
