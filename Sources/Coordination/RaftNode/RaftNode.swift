public import Bytes
public import Log
import Platform
public import Raft
import RaftLog
public import Sockets
import Locks

/// A Raft node that replicates `State`, with its log and its connections to other masters.
///
/// Methods may be called from any thread. The work runs in a `Driver` on the node's own thread.
public final class RaftNode<State: ReplicatedState>: Sendable {
    /// The maximum number of concurrent proposals.
    public static var proposerLimit: Int { 4096 }

    /// The settings with which a node is opened.
    public struct Configuration: Sendable {
        /// The master's directory; the log is in `raft` under it.
        public var directory: String
        /// The `host:port` to advertise; if empty, the recorded or autodetected address is used.
        public var advertise: String
        /// Whether ``advertise`` was set by `-ip` or `-port`.
        public var advertiseIsExplicit: Bool
        /// The value of `-peers`.
        public var peers: PeerList
        /// The timeouts and limits.
        public var settings = RaftSettings()
        /// Returns whether a host may connect as a master and change the membership.
        public var admits: @Sendable (_ remoteHost: String) -> Bool
        /// Whether a cluster that this node creates refuses, by default, callers that are on no
        /// allow list.
        ///
        /// The choice is stored as a mark in the cluster's id; see `ClusterID.marked`.
        public var marksCluster = false
        /// If set, this node joins a cluster but creates none, and gives this reason.
        public var foundingRefusal: String?
        /// If set, the id of the only cluster that the node joins.
        public var onlyCluster: String?
        /// The cluster of the data beside this master, which it looks for if `-peers` leads to none.
        public var remembered: RememberedCluster?
        /// Returns whether a state is still unused, meaning that no ids were allocated from it.
        ///
        /// A node may abandon its cluster for another only while the state is unused. If this
        /// closure is `nil`, the state counts as used after its first command.
        public var isUntouched: (@Sendable (State) -> Bool)?

        /// Creates a configuration, which by default admits every host.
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
        // A dedicated thread keeps client requests from delaying heartbeats.
        loops = Loops(count: 1, name: "raft")
        driver = Driver(
            loop: loops.next(), storage: storage, settings: configuration.settings, logger: logger,
            admits: configuration.admits, isUntouched: configuration.isUntouched)
    }

    /// Opens the log and verifies it; does not wait for a leader.
    ///
    /// Throws `RaftLogError`, or a ``RaftNodeError`` that carries the exit code for the process.
    public static func open(
        _ configuration: Configuration, logger: Logger
    ) async throws -> RaftNode {
        try await open(configuration, logger: logger) { RaftStorageThread($0) }
    }

    /// Opens a node with custom storage.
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

    // MARK: Networking

    /// Takes over a connection of the master's port that begins with ``RaftPreface/magic``.
    ///
    /// Call it on the connection's loop, with the bytes already read in `firstBytes`.
    public func accept(_ connection: Connection, firstBytes: ByteBuffer) {
        driver.accept(connection, firstBytes: firstBytes)
    }

    /// Starts creating, joining or resuming a cluster, once the master's port is bound.
    public func bound(host: String, port: Int) {
        let configuration = configuration
        driver.post(.call { $0.bound(host: host, port: port, configuration) })
    }

    /// Replaces this node's autodetected address with `host`, an address that other machines can
    /// reach.
    public func found(host: String) { driver.post(.call { $0.found(host: host) }) }

    // MARK: Commands and reads

    /// Replicates a command and returns the result of applying it.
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

    /// Sets a command to propose at the start of every term in which this node is leader.
    ///
    /// The command is committed together with the leader's no-op. `done` receives the term and the
    /// result before observers learn that the node is serving. It runs on the node's thread and
    /// must not block.
    public func openTerms(
        with command: [UInt8],
        _ done: @escaping @Sendable (Term, Result<State.Output, NodeError>) -> Void
    ) {
        driver.post(.call { $0.opening = .init(command: command, done: done) })
    }

    /// The node's latest status.
    public var leadership: Leadership { driver.shared.withLock { $0.leadership } }

    /// The state as of the last applied entry.
    public var state: State { driver.shared.withLock { $0.state } }

    /// Registers an observer of ``Leadership``; changes to indexes, progress and timing are not
    /// reported.
    ///
    /// `body` runs on the node's thread and must not block.
    public func onChange(_ body: @escaping @Sendable (Leadership) -> Void) {
        driver.shared.withLock { $0.observers.append(body) }
    }

    /// Registers a handler for fatal errors, which receives the exit code and the reason.
    ///
    /// `body` runs on the node's thread and must not block.
    public func onStop(_ body: @escaping @Sendable (Int32, String) -> Void) {
        driver.shared.withLock { $0.stopHandlers.append(body) }
    }

    /// Sets the handler that runs on the node's thread when the node stops in order to join another
    /// cluster.
    ///
    /// This happens only to a cluster's sole member that has allocated no ids. The caller must then
    /// shut the node down, reset its directory and open a new node.
    public func onDeparture(_ body: @escaping @Sendable (Departure) -> Void) {
        watch.depart.set(body)
    }

    /// The problems with other masters that need an operator.
    public var peerIssues: [PeerIssue] { watch.issues.withLock { $0 } }

    // MARK: Members

    /// Makes the master at `host:port` a member.
    public func add(_ address: String) async throws(NodeError) {
        _ = try await ask(.add(address: address))
    }

    /// Removes a member.
    public func remove(_ id: NodeID) async throws(NodeError) { _ = try await ask(.remove(id)) }

    /// Transfers leadership to `target`, and returns once the new leader is elected.
    ///
    /// If `target` is `nil`, the most up-to-date voter is chosen.
    public func transfer(to target: NodeID?) async throws(NodeError) {
        _ = try await ask(.transfer(target))
    }

    /// The members, as the leader sees them.
    public func members() async throws(NodeError) -> [AdminMember] {
        guard case .members(let members) = try await ask(.list) else { return [] }
        return members
    }

    private func ask(_ request: AdminRequest) async throws(NodeError) -> AdminResponse {
        let response: AdminResponse = await withCheckedContinuation { continuation in
            driver.post(
                .admin(request) { continuation.resume(returning: $0) })
        }
        switch response {
        case .ok, .members: return response
        case .refused(let reason): throw .refused(reason)
        case .redirect(let leader, let address):
            throw .notLeader(leader: Member(id: leader, role: .voter, address: address))
        }
    }

    // MARK: Shutdown

    /// Shuts the node down; further calls do nothing.
    ///
    /// A leader first spends up to `grace` transferring leadership. A leader without a quorum gives
    /// up after one election timeout. After shutdown, ``leadership`` still names the new leader.
    public func shutdown(grace: Duration) async {
        guard !hasEnded.exchange(true, ordering: .relaxed) else { return }
        let limit = Milliseconds(max(0, grace / .milliseconds(1)))
        await withCheckedContinuation { continuation in
            driver.post(.end(.handOver(limit: limit)) { continuation.resume() })
        }
        await close(saving: true)
    }

    /// Stops the node as a crash would, without a leadership transfer or a snapshot.
    func abandon() async {
        guard !hasEnded.exchange(true, ordering: .relaxed) else { return }
        await close(saving: false)
    }

    private func close(saving: Bool) async {
        await withCheckedContinuation { continuation in
            driver.post(.end(.close(saving: saving)) { continuation.resume() })
        }
        await withCheckedContinuation { continuation in
            SystemThread.offload(name: "raft-close") { [storage = driver.storage] in
                storage.close()
                continuation.resume()
            }
        }
        await loops.shutdown()
    }
}
