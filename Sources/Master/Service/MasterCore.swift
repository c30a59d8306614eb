import Allocation
import Log
import Model
import Pages
import Platform
import Raft
import Sockets
import Synchronization

/// What the answers of a master are made from; behind one lock that is held for short steps only.
struct MasterShared {
    /// The time in which this master leads; `nil` while it does not.
    ///
    /// Everything below that servers told belongs to it, and goes with it.
    var reign: LeaderTerm?
    /// The number of the last reign.
    var lastLeaderTerm: UInt64 = 0
    /// Counts reports and reigns: what was found missing before may be there when it has grown.
    var news: UInt64 = 0
    var topology: Topology
    var keys = KeyWindows()
    /// What the last term that this master led began with.
    var firstKeys: (term: Term, keys: Range<NeedleKey>)?
    /// The first key in no window, as far as known here.
    var keyCeiling: UInt64 = 1
    var picks: SeededGenerator
    var cookies = CookieSource()
    /// Volumes being made, by layout: at most one such growth each.
    var growths: [LayoutKey: GrowthInFlight] = [:]
    /// Volumes whose largest key was too large to count; each is named in the log once.
    var oddKeys: Set<VolumeID> = []
    /// Servers whose largest key was too large to count.
    var oddKeyServers: Set<String> = []
    /// Why a volume server of another cluster was refused, as long as none of this one has come.
    var foreigner: String?
    /// Volumes whose id was too far above the others to count.
    var oddVolumes: Set<VolumeID> = []
    var warmUp: WarmUp
    /// Failures of vacuum by volume, for its back-off.
    var vacuumFailures: [VolumeID: VolumeFailure] = [:]
    /// Volumes that are being vacuumed, or looked at for that.
    var vacuums: Set<VolumeID> = []
    var repairs = Repairs()
    var moves = Moves()
    /// Vacuum does nothing by itself.
    var isVacuumDisabled = false
    /// Since when volumes with a time to live have been empty.
    var emptySince: [VolumeID: ContinuousClock.Instant] = [:]
    /// Volumes of growths that failed; a copy that shows up later is deleted.
    var abandoned: Set<VolumeID> = []
    var watchers = Watchers()
    /// New lock rings are told soon.
    var isRingScheduled = false
    /// Streams of volume servers and watchers that are open.
    var openStreams = 0
    /// The number of the last stream of a volume server.
    var lastConnection = ServerLink.inProcess
    var adminLocks = AdminLocks()
    var assigned: UInt64 = 0
    var lookedUp: UInt64 = 0
}

/// The master without its network side.
final class MasterCore: Sendable {
    let configuration: MasterConfiguration
    let consensus: any Consensus
    let logger: Logger
    /// A master of the original had its directory.
    let isSuccessor: Bool
    /// What the log said last.
    let events: EventLog
    let shared: Mutex<MasterShared>
    /// `host:port` as others reach this master; known once the port is bound.
    let address: Mutex<(host: String, port: Int, grpcPort: Int)>
    /// Remembers which servers were connected, for the next start.
    let hints: ServerHints?
    /// Whether it leads; what is asked for with every request.
    let leading = Atomic(false)
    /// The masters as this one sees them.
    let masters = Mutex(MastersView())
    /// Tells that ``masters`` changed.
    let standingNews = Broadcast()
    /// Tells that a report was taken.
    let reportNews = Broadcast()
    /// Tells that servers have finished a vacuum.
    let vacuumNews = Broadcast()
    /// Tells that a move was asked for, or has ended.
    let moveNews = Broadcast()
    /// Where files are read, which blocks.
    let lane: WorkerPool?
    /// Knows the addresses of other masters.
    let hostTable: HostTable
    /// Whether it was said that others look for another gRPC port.
    let hasWarnedOfPort = Atomic(false)

    /// A master that follows `consensus` from ``start()`` on.
    init(
        configuration: MasterConfiguration, consensus: any Consensus, hints: ServerHints? = nil,
        lane: WorkerPool? = nil,
        hostTable: HostTable = HostTable(),
        events: EventLog = EventLog(), logger: Logger
    ) {
        self.configuration = configuration
        self.consensus = consensus
        self.logger = logger
        self.events = events
        isSuccessor =
            !configuration.hasVolumeServer && OriginalState.isThere(in: configuration.directory)
        self.hints = hints
        self.lane = lane
        self.hostTable = hostTable
        let topology = Topology(
            volumeSizeLimit: configuration.volumeSizeLimit, acceptedVolumeID: 0)
        var system = SystemRandomNumberGenerator()
        shared = Mutex(
            MasterShared(
                topology: topology,
                picks: SeededGenerator(seed: configuration.seed ?? system.next()),
                warmUp: WarmUp(seconds: 0, awaited: nil, now: .now)))
        address = Mutex(
            (configuration.advertisedHost, configuration.port, configuration.grpcPort))
    }

    /// `host:port` of this master.
    var advertised: String {
        address.withLock { "\(MasterCore.bracketed($0.host)):\($0.port)" }
    }

    /// An IPv6 address in brackets, as it stands in front of a port.
    static func bracketed(_ host: String) -> String {
        host.contains(":") && !host.hasPrefix("[") ? "[\(host)]" : host
    }

    /// Streams of volume servers and watchers at once; whoever opens more is refused.
    static let streamLimit = 20_000

    /// Counts a stream in.
    ///
    /// Returns whether there is room for it; then ``closeStream()`` counts it out.
    func openStream() -> Bool {
        shared.withLock { shared in
            guard shared.openStreams < MasterCore.streamLimit else { return false }
            shared.openStreams += 1
            return true
        }
    }

    /// Counts a stream out.
    func closeStream() { shared.withLock { $0.openStreams -= 1 } }

    /// A number for a new stream of a volume server.
    func nextConnection() -> ConnectionID {
        shared.withLock { shared in
            shared.lastConnection += 1
            return shared.lastConnection
        }
    }

    /// Changes what is known, and tells the watchers where volumes came and went.
    ///
    /// They are told while the lock is held, so that all hear it in the order it happened.
    func change<T>(_ body: (inout MasterShared) throws(Never) -> sending T) -> sending T {
        shared.withLock { shared in
            let result = body(&shared)
            let changes = shared.topology.changes.take()
            if !changes.isEmpty { shared.watchers.tell(changes) }
            return result
        }
    }

    /// What is known of servers and volumes now.
    ///
    /// A copy, so that writing all of it as text does not hold the lock.
    var topology: Topology { shared.withLock { $0.topology } }

    // MARK: Needle keys

    /// Fetches a window in the background.
    func refillKeys() {
        if let reign = shared.withLock({ $0.reign }) { refillKeys(reign) }
    }

    /// Fetches a window for a reign, in the background.
    func refillKeys(_ reign: LeaderTerm) {
        Task {
            do {
                try await fetchKeys(reign)
            } catch {
                guard isCurrent(reign) else { return }
                logger.error("cannot reserve needle keys", metadata: ["error": "\(error)"])
            }
        }
    }

    private func fetchKeys(_ reign: LeaderTerm) async throws(ProposalError) {
        let count = shared.withLock { $0.keys.refillCount(now: .now) }
        let window: Result<Range<NeedleKey>, ProposalError>
        do {
            window = .success(try await reserveKeys(count))
        } catch {
            window = .failure(error)
        }
        shared.withLock { shared in
            // A window belongs to the reign it was reserved in.
            guard shared.reign == reign else { return }
            shared.keys.finishRefill(try? window.get())
        }
        _ = try window.get()
    }

    /// Takes keys from the log, past the windows.
    func reserveKeys(_ count: UInt64) async throws(ProposalError) -> Range<NeedleKey> {
        switch try await consensus.propose(.reserveKeys(count: count)) {
        case .keys(let window):
            shared.withLock { $0.keyCeiling = max($0.keyCeiling, window.upperBound) }
            return window
        case .refused(let refusal): throw .storage("\(refusal)")
        default: throw .storage("unexpected Raft result for a key reservation")
        }
    }

    // MARK: Periodic work

    /// Looks whether layouts need volumes ahead of time; called every few seconds.
    func tick(now: ContinuousClock.Instant) {
        let (wanting, isLate) = shared.withLock { shared in
            let isLate = shared.warmUp.expire(now: now)
            return (shared.layoutsWanting(now: now), isLate)
        }
        if isLate {
            logger.warning("timed out waiting for previously known volume servers to reconnect")
            // The next start is not to wait for them again.
            hints?.remember(topology.servers.values.map(\.id))
        }
        for (layout, count) in wanting { growAhead(layout, count: count) }
        admitSoon()
    }
}

/// The time after a start in which known volume servers may still be missing.
struct WarmUp {
    private var until: ContinuousClock.Instant?
    /// Servers that were connected before and are not yet; `nil` when that is not known.
    private(set) var awaited: Set<String>?

    init(seconds: Int, awaited: Set<String>?, now: ContinuousClock.Instant) {
        guard seconds > 0, awaited?.isEmpty != true else { return }
        until = now + .seconds(seconds)
        self.awaited = awaited
    }

    /// Seconds until it ends, rounded up; `nil` when it is over.
    func secondsLeft(now: ContinuousClock.Instant) -> Int? {
        guard let until, until > now else { return nil }
        return Int((until - now) / .seconds(1)) + 1
    }

    /// A server has reported.
    mutating func reported(_ id: String) {
        awaited?.remove(id)
        if awaited?.isEmpty == true { until = nil }
    }

    /// Ends it when its time is over.
    ///
    /// Returns whether servers were missing then.
    mutating func expire(now: ContinuousClock.Instant) -> Bool {
        guard let until, until <= now else { return false }
        self.until = nil
        return awaited?.isEmpty == false
    }
}
