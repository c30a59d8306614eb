import Model
import Needles
import ReplicaControl
import Locks
import TestSupport

@testable import Replication

/// Replica hosts whose disks, network and timers are one queue of events in a seeded order.
///
/// Files live in dictionaries; each host's real volume only gives it something to fence.
final class HostNetwork: Sendable {
    private struct Schedule {
        var now = Duration.zero
        var events: [(due: Duration, work: @Sendable () -> Void)] = []
        var seed: Seed
    }

    private let schedule: Mutex<Schedule>
    private let members = Mutex<[HostNode]>([])

    private init(seed: Seed) { schedule = Mutex(Schedule(seed: seed)) }

    /// Runs `body` with inactive hosts, whose wall clocks are an hour apart.
    static func run(
        _ count: Int, seed: Seed = Seed(value: 1), rememberedVersions: Int = 1 << 16,
        collection: String = "",
        _ body: (HostNetwork) async throws -> Void
    ) async throws {
        let network = HostNetwork(seed: seed)
        defer {
            for node in network.nodes { node.environment.store.close() }
            network.members.withLock { $0 = [] }
            network.schedule.withLock { $0.events = [] }
        }
        for number in 0..<count {
            let environment = try HostEnvironment(network, skew: UInt64(number) * 3_600_000_000_000)
            let node = try HostNode(
                environment, rememberedVersions: rememberedVersions, collection: collection)
            network.members.withLock { $0.append(node) }
        }
        try await body(network)
    }

    var nodes: [HostNode] { members.withLock { $0 } }
    subscript(number: Int) -> HostNode { nodes[number] }
    var now: Duration { schedule.withLock { $0.now } }
    func random() -> UInt64 { schedule.withLock { $0.seed.next() } }

    func after(_ delay: Duration, _ work: @escaping @Sendable () -> Void) {
        schedule.withLock { $0.events.append(($0.now + delay, work)) }
    }

    /// Runs `work` after up to a millisecond.
    func soon(_ work: @escaping @Sendable () -> Void) {
        after(.microseconds(random() % 1000), work)
    }

    /// Runs the events of the next `time`.
    func advance(_ time: Duration = .seconds(1)) {
        let end = now + time
        while true {
            let work = schedule.withLock { schedule -> (@Sendable () -> Void)? in
                let events = schedule.events
                guard let first = events.indices.min(by: { events[$0].due < events[$1].due }),
                    events[first].due <= end
                else {
                    schedule.now = end
                    return nil
                }
                schedule.now = events[first].due
                return schedule.events.remove(at: first).work
            }
            guard let work else { return }
            work()
        }
    }

    /// Fences and activates some hosts, by default all, as the members of an epoch.
    func activate(_ epoch: Epoch, _ numbers: [Int]? = nil) async throws {
        let numbers = numbers ?? Array(nodes.indices)
        for number in numbers { try await self[number].perform(epoch, .fence(resetsChanges: true)) }
        for number in numbers {
            try await self[number].activate(epoch, peers: numbers.filter { $0 != number })
        }
    }

    /// Has a host coordinate a write; the result holds its outcome once there is one.
    @discardableResult
    func put(
        _ text: String, key: NeedleKey = 1, through number: Int, ifAbsent: Bool = false,
        givingUpAfter timeout: Duration? = nil
    ) -> HostResult {
        let node = self[number]
        let result = HostResult()
        let change = HostChange(
            network: self, node: node, key: key, text: text, isConditional: ifAbsent,
            end: timeout.map { now + $0 })
        node.host.submit(change, to: node.volume) { admission in
            admission.end()
            result.outcomes.withLock { $0.append(nil) }
        } completion: { outcome in
            result.outcomes.withLock { $0.append(outcome.map { _ in }) }
        }
        return result
    }

    /// What each host has under a key.
    func texts(_ key: NeedleKey = 1) -> [String?] { nodes.map { $0.files.withLock { $0[key] } } }
}

final class HostResult: Sendable {
    /// `nil` stands for a change that was handed back in compatibility mode.
    let outcomes = Mutex<[ChangeOutcome<Void>?]>([])

    /// The kinds of its outcomes: empty while it is under way.
    var kind: String {
        outcomes.withLock { outcomes in
            outcomes.map { outcome -> String in
                switch outcome {
                case .success: "acknowledged"
                case .failure(.local(.conditionFailed)): "conditionFailed"
                case .failure(.local): "failed"
                case .failure(.replicas): "notReplicated"
                case .failure(.busy): "unavailable"
                case .failure(.notMember(_, let members)): "elsewhere\(members)"
                case .failure(let error): "\(error)"
                case nil: "compatibility"
                }
            }.joined(separator: " ")
        }
    }
}

final class HostNode: Sendable {
    let environment: HostEnvironment
    let host: ReplicaHost
    let volume: Volume
    let files = Mutex<[NeedleKey: String]>([:])
    /// How much longer its writes take.
    let diskDelay = Mutex(Duration.zero)
    let isFull = Mutex(false)
    /// What senders hear instead of reaching it.
    let interception = Mutex<ChangeError?>(nil)

    init(_ environment: HostEnvironment, rememberedVersions: Int, collection: String) throws {
        self.environment = environment
        host = ReplicaHost(
            environment, masters: .catalog(authority: 77), rememberedVersions: rememberedVersions)
        volume = try environment.store.create(
            1, collection: collection, replication: ReplicaPlacement(stored: 1), ttl: .none,
            diskType: "")
    }

    var status: ReplicaStatus { host.status(of: volume) ?? ReplicaStatus(openID: 0) }

    func perform(_ epoch: Epoch, _ action: Directive.Action) async throws(StepError) {
        _ = try await host.perform(
            Directive(volume: 1, openID: status.openID, epoch: epoch, action: action))
    }

    func activate(_ epoch: Epoch, peers: [Int]) async throws(StepError) {
        try await perform(
            epoch,
            .activate(Activation(mode: .epochs, replication: nil, peers: peers.map { "\($0)" })))
    }
}

private struct HostChange: Change {
    let network: HostNetwork
    let node: HostNode
    let key: NeedleKey
    let text: String
    let isConditional: Bool
    /// When its client gives up.
    var end: Duration?

    var isAbandoned: Bool { end.map { $0 <= network.now } ?? false }

    func apply(
        isRepeated: Bool,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void
    ) {
        network.after(node.diskDelay.withLock { $0 } + .microseconds(network.random() % 1000)) {
            if node.isFull.withLock({ $0 }) {
                return completion(.failure(.readOnly(1, reason: "the disk is full")))
            }
            let isAllowed = node.files.withLock { files in
                guard !isConditional || files[key] == nil || (isRepeated && files[key] == text)
                else {
                    return false
                }
                files[key] = text
                return true
            }
            completion(isAllowed ? .success(ChangeReceipt()) : .failure(.conditionFailed(1, key)))
        }
    }

    func send(
        to peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        let target = network[Int(peer) ?? 0]
        let copy = HostChange(
            network: network, node: target, key: key, text: text, isConditional: false)
        network.soon {
            if let error = target.interception.withLock({ $0 }) {
                return completion(.failure(error))
            }
            target.host.receive(key, stamp, in: target.volume) {
                copy.apply(isRepeated: false, $0)
            } _: { result in
                let reply = result.mapError { error -> ChangeError in
                    if case .local = error { .indeterminate("\(error)") } else { error }
                }
                network.soon { completion(reply.map { _ in }) }
            }
        }
    }

    func probe(
        _ peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        network.soon { completion(.success(())) }
    }
}

final class HostEnvironment: ReplicaEnvironment {
    let store: VolumeStore
    private let directory: TemporaryDirectory
    private let network: HostNetwork
    private let skew: UInt64

    init(_ network: HostNetwork, skew: UInt64) throws {
        directory = try TemporaryDirectory(inMemory: true)
        store = try VolumeStore(directory: directory.path, sync: .none)
        self.network = network
        self.skew = skew
    }

    func volume(_ id: VolumeID) -> Volume? { store.volume(id) }
    func directoryID(of volume: Volume) -> String { directory.path }
    func delete(_ id: VolumeID) throws { try store.delete(id) }
    func check(_ peer: String, _ completion: @escaping @Sendable (String?) -> Void) {
        completion(nil)
    }
    func probe(
        _ peer: String, in id: VolumeID, key: NeedleKey, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) { completion(.failure(.wrongEpoch(id))) }
    func requestLease(
        on id: VolumeID, from peer: String, _ completion: @escaping @Sendable (LeaseGrant?) -> Void
    ) { completion(nil) }
    func requestLease(
        fromLeader request: LeaseRequest, _ completion: @escaping @Sendable (LeaseGrant?) -> Void
    ) { completion(nil) }
    func beginMove(of volume: Volume, to directory: DirectoryID) throws -> VolumeMove {
        try store.beginMove(of: volume, to: directory)
    }
    func hints(of id: VolumeID) -> Int { 0 }
    func dropHints(of id: VolumeID) {}
    func statusChanged() {}

    func run<R: Sendable>(
        for id: VolumeID, isLong: Bool, _ work: @escaping @Sendable () throws -> R
    ) async throws(StepError) -> R {
        do {
            return try await onThread(work)
        } catch {
            throw StepError(error)
        }
    }

    func after(_ delay: Duration, _ work: @escaping @Sendable () -> Void) {
        network.after(delay, work)
    }

    func read(_ read: PeerRead, from address: PeerAddress) async throws(StepError) -> PeerReadReply
    {
        throw StepError(.unreachable, "these hosts do not read from each other")
    }

    var now: Duration { network.now }
    var wallClock: UInt64 { skew + UInt64(network.now / .nanoseconds(1)) }
    func random() -> UInt64 { network.random() }
}
