import Bytes
import Glibc
import Log
import Model
import Raft
import RaftLog
import Sockets
import Synchronization
import TestSupport
import Testing

@testable import RaftNode

/// Sums numbers and keeps a hash of their order.
struct Tally: ReplicatedState, Equatable {
    /// A number with this bit also fills the page that its other bits name, which needs the newer format.
    static let pageFlag: UInt64 = 1 << 63
    static let pageBytes = 512 << 10
    static let newestFormatLevel: UInt8 = 1
    static let oldestFormatLevel: UInt8 = 1

    var pages: [UInt64: [UInt8]] = [:]
    var formatLevel: UInt8 { pages.isEmpty ? 0 : 1 }
    var sum: UInt64 = 0
    var chain: UInt64 = 0
    var count: UInt64 = 0

    init() {}

    init(decoding bytes: [UInt8], pages: [UInt64: [UInt8]]) throws {
        self.pages = pages
        var input = RaftDecoder(bytes, of: "a tally")
        sum = try input.integer()
        chain = try input.integer()
        count = try input.integer()
        try input.end()
    }

    var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(sum)
        out.put(chain)
        out.put(count)
        return out.bytes
    }

    static func command(_ value: UInt64) -> [UInt8] {
        var out = RaftEncoder()
        out.put(value)
        return out.bytes
    }

    mutating func apply(_ command: [UInt8]) throws -> UInt64 {
        var input = RaftDecoder(command, of: "a command")
        let value: UInt64 = try input.integer()
        if value >= Tally.pageFlag {
            pages[value - Tally.pageFlag] = Array(
                repeating: UInt8(truncatingIfNeeded: value), count: Tally.pageBytes)
        }
        sum &+= value
        count += 1
        chain = (chain ^ value) &* 0x9E37_79B9_7F4A_7C15 &+ count
        return sum
    }
}

/// Logs nothing, or everything with `RAFT_LOG=1`.
let silent = Environment.isLoud ? Logger(label: "test", verbosity: 1) : Logger.silent

enum Environment {
    static let isLoud = unsafe getenv("RAFT_LOG") != nil
}

/// One master in this process: the port with the node behind it.
final class TestMaster: Sendable {
    let directory: String
    let port: Int
    let node: RaftNode<Tally>
    let listener: Listener
    private let admitted = Atomic(true)

    var address: String { "127.0.0.1:\(port)" }
    var id: NodeID { node.leadership.node }

    /// Whether connections of masters are admitted from now on.
    func admit(_ isAdmitted: Bool) { admitted.store(isAdmitted, ordering: .relaxed) }

    private init(directory: String, port: Int, node: RaftNode<Tally>, listener: Listener) {
        self.directory = directory
        self.port = port
        self.node = node
        self.listener = listener
    }

    static func start(
        _ directory: String, port: Int, peers: PeerList = .absent, name: String = "",
        electionTimeout: Milliseconds = 300, settings: RaftSettings = RaftSettings(),
        logger: Logger = silent,
        storage: @escaping @Sendable (RaftLog) -> any NodeStorage = { RaftStorageThread($0) }
    ) async throws -> TestMaster {
        if !Files.exist(directory) { try #require(unsafe mkdir(directory, 0o755) == 0) }
        var configuration = RaftNode<Tally>.Configuration(
            directory: directory, advertise: "127.0.0.1:\(port)", advertiseIsExplicit: true,
            peers: peers, admits: { $0.hasPrefix("127.") })
        configuration.settings = settings
        configuration.settings.electionTimeout = electionTimeout
        var logger = logger
        logger[metadataKey: "port"] = "\(port)"
        let node = try await RaftNode<Tally>.open(
            configuration, logger: logger, storage: storage)
        do {
            let listener = try await Listener.start(
                host: "127.0.0.1", port: port, on: .shared
            ) { node.accept($0, firstBytes: ByteBuffer()) }
            node.bound(host: "127.0.0.1", port: listener.port)
            return TestMaster(
                directory: directory, port: listener.port, node: node, listener: listener)
        } catch {
            await node.abandon()
            throw error
        }
    }

    /// As SIGTERM does.
    func stop() async {
        await node.shutdown(grace: .seconds(2))
        await listener.close()
    }

    /// As kill -9 does: nobody is told.
    func kill() async {
        await listener.close()
        await node.abandon()
    }
}

/// Waits until `condition` holds; gives how long that took.
@discardableResult
func within(
    _ limit: Duration, _ what: String, sourceLocation: SourceLocation = #_sourceLocation,
    _ condition: () async -> Bool
) async throws -> Duration {
    let start = ContinuousClock.now
    while await !condition() {
        if ContinuousClock.now - start > limit {
            Issue.record("not within \(limit): \(what)", sourceLocation: sourceLocation)
            throw Late(what: what)
        }
        try await Task.sleep(for: .milliseconds(1))
    }
    return ContinuousClock.now - start
}

struct Late: Error { let what: String }

extension Duration {
    /// For printing.
    var milliseconds: Double { (self / .microseconds(1)) / 1000 }
}

/// Several masters.
final class TestCluster {
    let root: TemporaryDirectory
    var masters: [TestMaster] = []
    let ports: [Int]

    init(ports count: Int) throws {
        // a sync that takes longer than an election timeout ends a term; tests that want that say so
        root = try TemporaryDirectory("raftnode", inMemory: true)
        var ports: [Int] = []
        while ports.count < count {
            let port = try FreePorts.pair().master
            if !ports.contains(port) { ports.append(port) }
        }
        self.ports = ports
    }

    func directory(_ index: Int) -> String { root.file("m\(index)") }

    func peers(_ count: Int) -> PeerList { .list(ports.prefix(count).map { "127.0.0.1:\($0)" }) }

    /// Starts `count` masters that know of each other.
    func startAll(_ count: Int = 3, electionTimeout: Milliseconds = 300) async throws {
        for index in 0..<count {
            masters.append(
                try await TestMaster.start(
                    directory(index), port: ports[index], peers: peers(count),
                    electionTimeout: electionTimeout))
        }
    }

    /// The one that leads and serves.
    var leader: TestMaster? { masters.first { $0.node.leadership.isServing } }

    /// Waits for a leader that all the others follow.
    @discardableResult
    func settled(
        _ limit: Duration = .seconds(30), sourceLocation: SourceLocation = #_sourceLocation
    ) async throws -> TestMaster {
        try await within(limit, "a leader known to all", sourceLocation: sourceLocation) {
            guard let leader = leader else { return false }
            return masters.allSatisfy {
                $0.node.leadership.leader?.id == leader.id
                    && $0.node.leadership.term == leader.node.leadership.term
            }
        }
        return try #require(leader, sourceLocation: sourceLocation)
    }

    /// Waits until all have the same state.
    func agreed(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await within(.seconds(30), "equal states", sourceLocation: sourceLocation) {
            let states = masters.map(\.node.state)
            return states.allSatisfy { $0 == states[0] }
        }
    }

    /// Proposes on the leader until it is done; an outcome unknown counts as not done.
    func add(_ value: UInt64, limit: Duration = .seconds(10)) async throws {
        let start = ContinuousClock.now
        while ContinuousClock.now - start < limit {
            if let leader, (try? await leader.node.propose(Tally.command(value))) != nil { return }
            try await Task.sleep(for: .milliseconds(1))
        }
        throw Late(what: "a proposal")
    }

    func stopAll() async {
        for master in masters { await master.kill() }
        masters = []
    }
}

/// Runs `body`; every master is ended afterwards, whatever happens.
func withCluster(ports: Int = 3, _ body: (TestCluster) async throws -> Void) async throws {
    let cluster = try TestCluster(ports: ports)
    do {
        try await body(cluster)
    } catch {
        await cluster.stopAll()
        throw error
    }
    await cluster.stopAll()
}

/// A storage thread whose disk is slow, and may fail.
final class SlowStorage: NodeStorage {
    private let inner: RaftStorageThread
    private let delay = Atomic<UInt32>(0)
    private let fails = Atomic(false)

    init(_ log: RaftLog) { inner = RaftStorageThread(log) }

    var log: RaftLog { inner.log }

    /// Every later write takes this much longer.
    func slowDown(milliseconds: UInt32) { delay.store(milliseconds * 1000, ordering: .relaxed) }

    /// Every later write fails.
    func breakDown() { fails.store(true, ordering: .relaxed) }

    func submit(
        _ batch: PersistBatch,
        completion: @escaping @Sendable (Result<Void, RaftLogError>) -> Void
    ) {
        inner.submit(batch) { [self] result in
            usleep(delay.load(ordering: .relaxed))
            let isBroken = fails.load(ordering: .relaxed)
            completion(isBroken ? .failure(.diskFull(path: log.directory)) : result)
        }
    }

    func saveSnapshot(
        _ snapshot: Snapshot, compactTo: LogIndex,
        completion: @escaping @Sendable (Result<LogIndex, RaftLogError>) -> Void
    ) {
        inner.saveSnapshot(snapshot, compactTo: compactTo, completion: completion)
    }

    func run<R: Sendable>(
        _ body: @escaping @Sendable (RaftLog) throws(RaftLogError) -> R,
        completion: @escaping @Sendable (Result<R, RaftLogError>) -> Void
    ) {
        inner.run(body, completion: completion)
    }

    func close() { inner.close() }
}
