public import Bytes
public import Log
import Platform
public import Raft
import RaftLog
public import Sockets
import Synchronization

/// One master of a cluster: the replicated state machine with its log, its connections and its
/// leader.
public final class RaftNode<State: ReplicatedState>: Sendable {
    /// Proposals that may wait at once.
    public static var proposerLimit: Int { 4096 }

    /// What a node is started with.
    public struct Configuration: Sendable {
        /// The master's directory; the log is in `raft` under it.
        public var directory: String
        /// `host:port` at which others reach this master; empty for the recorded one, else a guess.
        public var advertise: String
        /// Whether `-ip` or `-port` said so.
        public var advertiseIsExplicit: Bool
        /// `-peers`.
        public var peers: PeerList
        /// Times and limits.
        public var settings = RaftSettings()
        /// Whether a host may speak to this one as a master, and change who the masters are.
        public var admits: @Sendable (_ remoteHost: String) -> Bool
        /// Whether a cluster that this node founds gets a marked identity.
        public var marksCluster = false
        /// Whether nothing was ever allocated from a state; by default whether it took no command.
        public var isUntouched: (@Sendable (State) -> Bool)?

        /// A configuration; every host is admitted unless told otherwise.
        public init(
            directory: String, advertise: String = "", advertiseIsExplicit: Bool = false,
            peers: PeerList = .absent, admits: @escaping @Sendable (String) -> Bool = { _ in true }
        ) {
            self.directory = directory
            self.advertise = advertise
            self.advertiseIsExplicit = advertiseIsExplicit
            self.peers = peers
            self.admits = admits
        }
    }

    let driver: Driver<State>
    private let configuration: Configuration
    private let loops: Loops
    private let watch = PeerWatch()
    private let proposers = Atomic(0)
    private let hasEnded = Atomic(false)

    init(
        _ configuration: Configuration, storage: any NodeStorage, logger: Logger
    ) {
        self.configuration = configuration
        // a thread of its own: heartbeats do not wait for requests
        loops = Loops(count: 1, name: "raft")
        driver = Driver(
            loop: loops.next(), storage: storage, settings: configuration.settings, logger: logger,
            admits: configuration.admits, isUntouched: configuration.isUntouched)
    }

    /// Opens the log and verifies it; does not wait for a leader.
    ///
    /// Throws `RaftLogError`, or ``RaftNodeError`` with the code to exit with.
    public static func open(
        _ configuration: Configuration, logger: Logger
    ) async throws -> RaftNode {
        try await open(configuration, logger: logger) { RaftStorageThread($0) }
    }

    /// The same with another storage thread.
    static func open(
        _ configuration: Configuration, logger: Logger,
        storage: (RaftLog) throws -> any NodeStorage
    ) async throws -> RaftNode {
        let log: RaftLog
        do throws(RaftLogError) {
            log = try RaftLog(directory: configuration.directory + "/raft")
        } catch {
            if case .lostLog = error { throw RaftNodeError.stop(code: 78, message: "\(error)") }
            throw error
        }
        let node = RaftNode(configuration, storage: try storage(log), logger: logger)
        node.driver.loop.execute { [driver = node.driver, watch = node.watch] in
            driver.transport.watch = watch
            driver.start()
        }
        return node
    }

    // MARK: The port

    /// Takes over a connection of the master's port that begins with ``RaftPreface/magic``.
    ///
    /// Called on the connection's loop; `firstBytes` were read already.
    public func accept(_ connection: Connection, firstBytes: ByteBuffer) {
        driver.accept(connection, firstBytes: firstBytes)
    }

    /// The master's port is bound: others may be dialed, and told where this one is.
    public func bound(host: String, port: Int) {
        let configuration = configuration
        driver.post(.call { $0.bound(host: host, port: port, configuration) })
    }

    /// This machine is reached at a host that was not there when the address was guessed.
    public func found(host: String) { driver.post(.call { $0.found(host: host) }) }

    // MARK: Commands and reads

    /// Commits a command; gives what applying it gave.
    public func propose(_ command: [UInt8]) async throws(NodeError) -> State.Output {
        defer { proposers.wrappingSubtract(1, ordering: .relaxed) }
        guard proposers.wrappingAdd(1, ordering: .relaxed).newValue <= Self.proposerLimit else {
            throw .overloaded
        }
        let result = await withCheckedContinuation { continuation in
            driver.post(
                .proposal(
                    Driver.Proposal(command: command) { continuation.resume(returning: $0) }))
        }
        return try result.get()
    }

    /// Has every term that this node leads from now on begin with a command.
    ///
    /// It is committed together with the leader's own first entry: `done` hears the term and the outcome before
    /// those who follow changes hear that the node serves. It is called on the node's thread, and must not block.
    public func openTerms(
        with command: [UInt8],
        _ done: @escaping @Sendable (Term, Result<State.Output, NodeError>) -> Void
    ) {
        driver.post(.call { $0.opening = .init(command: command, done: done) })
    }

    /// Where the node stands.
    public var leadership: Leadership { driver.shared.withLock { $0.leadership } }

    /// The state as of the last applied entry.
    public var state: State { driver.shared.withLock { $0.state } }

    /// Has `body` called on the node's thread at each change of what ``Leadership`` says, counters
    /// apart; it must not block.
    public func onChange(_ body: @escaping @Sendable (Leadership) -> Void) {
        driver.shared.withLock { $0.observers.append(body) }
    }

    /// Has `body` called on the node's thread when the process has to end, with the exit code and
    /// the reason; it must not block.
    public func onStop(_ body: @escaping @Sendable (Int32, String) -> Void) {
        driver.shared.withLock { $0.stoppers.append(body) }
    }

    /// Has `body` called on the node's thread when the node has stopped in order to join another cluster.
    ///
    /// It was alone and untouched. The owner shuts it down, resets its directory and opens a new node.
    public func onDeparture(_ body: @escaping @Sendable (Departure) -> Void) {
        watch.depart.withLock { $0 = body }
    }

    /// What is wrong between this node and other masters.
    public var peerIssues: [PeerIssue] { watch.issues.withLock { $0 } }

    // MARK: Members

    /// Makes the master at `host:port` a member.
    public func add(_ address: String) async throws(NodeError) {
        _ = try await ask(.add(address: address))
    }

    /// Removes a member.
    public func remove(_ id: NodeID) async throws(NodeError) { _ = try await ask(.remove(id)) }

    /// Has another member lead; returns when it does.
    public func transfer(to target: NodeID?) async throws(NodeError) {
        _ = try await ask(.transfer(target))
    }

    /// The members, as the leader sees them.
    public func members() async throws(NodeError) -> [AdminMember] {
        guard case .members(let members) = try await ask(.list) else { return [] }
        return members
    }

    private func ask(_ request: AdminRequest) async throws(NodeError) -> AdminAnswer {
        let answer: AdminAnswer = await withCheckedContinuation { continuation in
            driver.post(
                .admin(request) { continuation.resume(returning: $0) })
        }
        switch answer {
        case .ok, .members: return answer
        case .refused(let reason): throw .refused(reason)
        case .redirect(let leader, let address):
            throw .notLeader(leader: Member(id: leader, role: .voter, address: address))
        }
    }

    // MARK: End

    /// Ends the node; a leader first hands over, for at most `grace`, and knows then who follows it.
    ///
    /// One without a quorum has nobody to hand over to, and gives up after an election timeout.
    ///
    /// Harmless twice.
    public func shutdown(grace: Duration) async {
        guard !hasEnded.exchange(true, ordering: .relaxed) else { return }
        let limit = Milliseconds(max(0, grace / .milliseconds(1)))
        await withCheckedContinuation { continuation in
            driver.post(.end(.handOver(limit: limit)) { continuation.resume() })
        }
        await close(saving: true)
    }

    /// Ends the node as a crash would: nobody is told, nothing is saved.
    func abandon() async {
        guard !hasEnded.exchange(true, ordering: .relaxed) else { return }
        await close(saving: false)
    }

    private func close(saving: Bool) async {
        await withCheckedContinuation { continuation in
            driver.post(.end(.close(saving: saving)) { continuation.resume() })
        }
        let closer = WorkerPool(name: "raft-close", count: 1)
        await withCheckedContinuation { continuation in
            closer.submit { [storage = driver.storage] in
                storage.close()
                continuation.resume()
            }
        }
        closer.shutdown()
        await loops.shutdown()
    }
}
