import Metrics
import Model
import Synchronization

/// The identity of a watcher: a filer, gateway or tool that subscribes to volume locations.
struct ClientIdentity: Sendable, Hashable {
    /// `filer`, `s3`, `client`, `adminShell`, ….
    var type: String
    /// The address that the client reported, or a generated one.
    var address: String
    /// The filer group; filers in the same group share their data.
    var group = ""
    var version = ""
    var dataCenter = ""
    var rack = ""

    /// The client types whose arrival and departure are announced to watchers.
    static let announcedTypes: Set<String> = ["filer", "s3", "broker", "master"]
    /// The client types that the `ListClusterNodes` call returns.
    static let listedTypes: Set<String> = ["filer", "s3", "broker"]

    /// Whether `self` and `other` are one client that has connected twice.
    func isSame(as other: ClientIdentity) -> Bool {
        type == other.type && address == other.address && group == other.group
    }
}

/// A notification that a client connected or disconnected.
struct NodeUpdate: Sendable, Hashable {
    var client: ClientIdentity
    var isAdded: Bool
    /// When the client connected, in Unix nanoseconds.
    var createdAt: Int64
}

/// The list of a group's filers, among which SeaweedFS distributes the group's locks.
struct LockRing: Sendable, Hashable {
    var group: String
    var servers: [String]
    /// The time of the last change in Unix nanoseconds; strictly increasing.
    var version: Int64
}

/// An event sent to a watcher.
enum WatcherEvent: Sendable, Hashable {
    case locations(LocationChange)
    case node(NodeUpdate)
    case ring(LockRing)
}

/// A watcher's subscription: an initial snapshot, followed by a stream of events.
struct Watching: Sendable {
    let number: UInt64
    /// The snapshot: all volume locations, and the filers and lock ring of the client's group.
    var first: [WatcherEvent]
    let rest: AsyncStream<WatcherEvent>
    /// The size of the undelivered events in `rest`.
    let backlog: Backlog
    /// Finishes when the watcher must disconnect, for example because it is too slow.
    let end: AsyncStream<Void>
}

/// The total weight of one client's undelivered events: one per event, plus one per volume id.
final class Backlog: Sendable {
    private let waiting = Atomic(0)

    /// Counts a queued event, and returns the new total.
    func add(_ event: WatcherEvent) -> Int {
        waiting.add(event.weight, ordering: .relaxed).newValue
    }

    /// Subtracts a delivered event.
    func remove(_ event: WatcherEvent) { waiting.subtract(event.weight, ordering: .relaxed) }
}

extension WatcherEvent {
    fileprivate var weight: Int {
        if case .locations(let change) = self {
            return 1 + change.added.count + change.removed.count
        }
        return 1
    }
}

/// The subscribed clients; each has its own bounded queue, so a slow one cannot delay the others.
struct Watchers: Sendable {
    /// The maximum number of clients.
    static let limit = 10_000
    /// The maximum number of queued events per client; a client that lags further must reconnect.
    static let queueLimit = 10_000

    /// The maximum weight of a client's backlog; a single event may exceed it.
    static let queueWeight = 1 << 20

    private struct Watcher {
        let client: ClientIdentity
        let createdAt: Int64
        let continuation: AsyncStream<WatcherEvent>.Continuation
        let end: AsyncStream<Void>.Continuation
        let backlog = Backlog()

        /// Queues an event; returns `false` if the queue is full.
        func notify(_ event: WatcherEvent) -> Bool {
            let weight = backlog.add(event)
            if weight > Watchers.queueWeight, weight > event.weight { return false }
            if case .dropped = continuation.yield(event) { return false }
            return true
        }

        func finish() {
            continuation.finish()
            end.finish()
        }
    }

    private var watchers: [UInt64: Watcher] = [:]
    private var next: UInt64 = 0
    private var rings: [String: LockRing] = [:]
    /// The groups whose filers changed since their lock ring was last announced.
    private var changedGroups: Set<String> = []

    /// Counts the events dropped because a client's queue was full.
    let overflows = EventCounter(starting: [])

    var count: Int { watchers.count }

    /// Subscribes a client; returns `nil` if the client limit is reached.
    mutating func join(_ client: ClientIdentity, now: Int64) -> Watching? {
        guard watchers.count < Watchers.limit else { return nil }
        next += 1
        let number = next
        let isKnown = watchers.values.contains { $0.client.isSame(as: client) }
        let (stream, continuation) = AsyncStream.makeStream(
            of: WatcherEvent.self, bufferingPolicy: .bufferingOldest(Watchers.queueLimit))
        let (end, ending) = AsyncStream.makeStream(of: Void.self)
        let watcher = Watcher(
            client: client, createdAt: now, continuation: continuation, end: ending)
        watchers[number] = watcher
        if ClientIdentity.announcedTypes.contains(client.type), !isKnown {
            notify(.node(NodeUpdate(client: client, isAdded: true, createdAt: now)))
        }
        if client.type == "filer", !isKnown { changedGroups.insert(client.group) }
        var first = nodes("filer", group: client.group).map { WatcherEvent.node($0) }
        if client.type == "filer" || client.type == "s3", let ring = rings[client.group] {
            first.append(.ring(ring))
        }
        return Watching(
            number: number, first: first, rest: stream, backlog: watcher.backlog, end: end)
    }

    /// Ends a subscription, and announces the client's departure if that was its last subscription.
    mutating func leave(_ number: UInt64) {
        guard let gone = watchers.removeValue(forKey: number) else { return }
        gone.finish()
        guard !watchers.values.contains(where: { $0.client.isSame(as: gone.client) }) else {
            return
        }
        if ClientIdentity.announcedTypes.contains(gone.client.type) {
            notify(
                .node(
                    NodeUpdate(client: gone.client, isAdded: false, createdAt: gone.createdAt)))
        }
        if gone.client.type == "filer" { changedGroups.insert(gone.client.group) }
    }

    /// Ends every stream.
    mutating func leaveAll() {
        for watcher in watchers.values { watcher.finish() }
        watchers = [:]
    }

    func notify(_ changes: [LocationChange]) {
        for change in changes { notify(.locations(change)) }
    }

    /// Returns the distinct clients of a type in one group or in all, oldest first.
    func nodes(_ type: String, group: String?) -> [NodeUpdate] {
        var seen: Set<String> = []
        return watchers.values.filter {
            $0.client.type == type && (group == nil || $0.client.group == group)
        }
        .sorted { ($0.createdAt, $0.client.address) < ($1.createdAt, $1.client.address) }
        .filter { seen.insert($0.client.address).inserted }
        .map { NodeUpdate(client: $0.client, isAdded: true, createdAt: $0.createdAt) }
    }

    /// Returns the addresses of the clients of a type, in all groups.
    func addresses(ofType type: String) -> Set<String> {
        Set(watchers.values.lazy.map(\.client).filter { $0.type == type }.map(\.address))
    }

    /// Whether any lock ring must be rebuilt.
    var hasChangedRings: Bool { !changedGroups.isEmpty }

    /// Rebuilds the changed lock rings, and sends each to the filers and S3 gateways of its group.
    mutating func renewRings(now: Int64) {
        for group in changedGroups {
            let servers = nodes("filer", group: group).map(\.client.address).sorted()
            let version = max(now, (rings[group]?.version ?? 0) + 1)
            let ring = LockRing(group: group, servers: servers, version: version)
            // Keep a ring even if it has no filers, so that its version never decreases.
            if rings.count < Watchers.limit || rings[group] != nil { rings[group] = ring }
            notify(.ring(ring)) {
                $0.group == group && ($0.type == "filer" || $0.type == "s3")
            }
        }
        changedGroups = []
    }

    private func notify(_ event: WatcherEvent, to isMeant: (ClientIdentity) -> Bool = { _ in true })
    {
        for watcher in watchers.values where isMeant(watcher.client) {
            // A dropped event cannot be resent, so the client must reconnect for a new snapshot.
            guard !watcher.notify(event) else { continue }
            watcher.finish()
            overflows.add()
        }
    }
}
