public import Raft
import Glibc
import LMDB
import Platform
import Locks

/// A master's durable log, votes, snapshot and identity in one directory, `<mdir>/raft/`.
///
/// - The directory's lock is taken before anything in it is opened; one process owns it.
/// - A write is durable when its call returns. A transaction that fails leaves no changes.
/// - Opening verifies all records. A bad checksum is an error; the log is not truncated to fix it.
/// - Calls block and may come from any thread. Writes are serialized.
public final class RaftLog: Sendable {
    /// The maximum size of an entry's payload.
    public static let maxPayloadBytes = 1 << 20
    /// The maximum size of `Snapshot.state`, which excludes `Snapshot.pages`.
    public static let maxStateBytes = 16 << 20
    /// The maximum number of entries in a batch.
    public static let maxBatchEntries = 4096

    /// The path of the log's directory, as passed to the initializer.
    public let directory: String
    /// The node's id, chosen randomly when the log was created.
    public let nodeID: NodeID
    let environment: Environment
    let tables: Tables
    private let disk = PosixDisk()
    private let cachedState: Mutex<StoredNodeState>
    private let created: String
    private let lock: Mutex<DirectoryLock?>

    struct Tables: Sendable {
        let meta, log, state, addresses: Table
    }

    /// How a directory is opened.
    enum Opening {
        /// Creates the log if it is missing, and upgrades an older schema.
        case start
        /// Upgrades an older schema, and fails if the log is missing.
        case existing
        /// Opens the log read-only.
        case inspection
        /// Opens the log read-only and without the directory's lock, so its master may be running.
        case observation

        var isReadOnly: Bool { self == .inspection || self == .observation }
    }

    /// Opens and verifies the log, creating it if the directory is empty or missing.
    ///
    /// An older schema is upgraded atomically. The call blocks, and a failure leaves an existing
    /// log unchanged.
    ///
    /// - Throws: `.inUse`, `.lostLog`, `.damaged` or `.mixed`, among others.
    public convenience init(directory: String) throws(RaftLogError) {
        try self.init(directory: directory, .start)
    }

    init(directory: String, _ opening: Opening) throws(RaftLogError) {
        if opening == .start {
            try Self.make(directory, disk)
        } else {
            guard Self.holdsMaster(directory, disk) else { throw .blankDirectory(directory) }
        }
        let lock = opening == .observation ? nil : try Self.takeLock(directory)
        let identity = try Identity.load(directory, disk)
        let environment = try Self.open(directory, identity, opening)
        let tables = try Self.tables(of: environment)
        let contents = Contents(environment: environment, tables: tables)
        let version = try contents.storedVersion()
        if version == nil, let identity {
            throw Self.lost(identity, "\(environment.path) contains no Raft node")
        }
        if let version, version == Schema.singleMasterVersion {
            guard !opening.isReadOnly else {
                throw .olderVersion(path: environment.path, version: version)
            }
            try contents.upgrade()
        }
        if version == nil, opening != .start { throw .blankDirectory(directory) }
        let owner =
            version == nil ? (try contents.begin(), StoredNodeState()) : try contents.owner()
        created = identity?.created ?? Identity.now()
        let current = Identity(node: owner.0, cluster: owner.1.identity?.cluster, created: created)
        if let identity { try Self.compare(identity, current, directory) }
        if version != nil { _ = try contents.image() }
        // This also repairs the `IDENTITY` file after a crash that updated only the log.
        if identity != current, !opening.isReadOnly { try current.store(directory, disk) }
        self.directory = directory
        self.environment = environment
        self.tables = tables
        nodeID = owner.0
        cachedState = Mutex(owner.1)
        self.lock = Mutex(lock)
    }

    /// The node's cluster and its progress towards Raft membership, as last made durable.
    public var nodeState: StoredNodeState { cachedState.withLock { $0 } }

    /// The cluster the node belongs to, `nil` until that is known.
    public var clusterID: ClusterID? { nodeState.identity?.cluster }

    /// The node id as 16 hexadecimal digits.
    public var nodeName: String { Hexadecimal.text(nodeID) }

    /// Updates the cached ``nodeState`` after a transaction.
    func adopt(_ nodeState: StoredNodeState) { cachedState.withLock { $0 = nodeState } }

    /// Rewrites `IDENTITY` with the current cluster id.
    func storeIdentity() throws(RaftLogError) {
        try Identity(node: nodeID, cluster: clusterID, created: created).store(directory, disk)
    }

    /// Closes the log and releases the directory's lock.
    ///
    /// Closing again does nothing; later reads and writes throw.
    public func close() {
        environment.close()
        lock.withLock { $0 = nil }
    }

    var contents: Contents { Contents(environment: environment, tables: tables) }
}

extension RaftLog {
    /// Makes the directory, durably, if it is not there.
    private static func make(_ directory: String, _ disk: PosixDisk) throws(RaftLogError) {
        guard !disk.exists(directory) else { return }
        guard unsafe mkdir(directory, 0o755) == 0 || errno == EEXIST else {
            throw RaftLogError(DiskError(call: "mkdir", path: directory, code: errno))
        }
        do throws(DiskError) {
            try disk.syncDirectory(parent(directory))
        } catch {
            throw RaftLogError(error)
        }
    }

    static func parent(_ directory: String) -> String {
        var path = directory[...]
        while path.utf8.count > 1, path.hasSuffix("/") { path.removeLast() }
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }

    /// Returns whether the `raft` subdirectory of `masterDirectory` (the `-mdir` flag) contains a
    /// master's state.
    package static func hasState(in masterDirectory: String) -> Bool {
        holdsMaster(masterDirectory + "/raft", PosixDisk())
    }

    /// Returns whether a Raft directory contains a log database or an `IDENTITY` file.
    static func holdsMaster(_ directory: String, _ disk: PosixDisk) -> Bool {
        ["/data.mdb", "/" + Identity.fileName].contains { disk.exists(directory + $0) }
    }

    static func takeLock(_ directory: String) throws(RaftLogError) -> DirectoryLock {
        let path = directory + "/owner.lock"
        let isNew = !PosixDisk().exists(path)
        // Give a new lock file to the database's owner, so that an offline command run as root does
        // not lock the service out.
        defer { if isNew { FileOwner(of: directory + "/data.mdb")?.give(path) } }
        do throws(DirectoryLock.Failure) {
            return try DirectoryLock(path: path)
        } catch {
            switch error {
            case .held(let owner): throw .inUse(directory: parent(directory), process: owner)
            case .disk(let error): throw RaftLogError(error)
            }
        }
    }

    private static func open(
        _ directory: String, _ identity: Identity?, _ opening: Opening
    ) throws(RaftLogError) -> Environment {
        var options = Environment.Options(tables: Schema.tables)
        options.mapSize = 1 << 30
        options.maxMapSize = 1 << 36
        options.createIfMissing = identity == nil && opening == .start
        options.readOnly = opening.isReadOnly
        options.role = opening.isReadOnly ? .guest : .owner
        options.verifiesPages = true
        let path = directory + "/data.mdb"
        do throws(LMDBError) {
            return try Environment(path: path, options: options)
        } catch {
            guard let identity else { throw RaftLogError(error) }
            switch error {
            case .truncated(_, let expected, let found):
                throw lost(identity, "\(path): expected \(expected) bytes, found \(found)")
            case .io(_, ENOENT): throw lost(identity, "\(path) is missing or empty")
            default: throw RaftLogError(error)
            }
        }
    }

    private static func tables(of environment: Environment) throws(RaftLogError) -> Tables {
        do throws(LMDBError) {
            return Tables(
                meta: try environment.table("meta"), log: try environment.table("log"),
                state: try environment.table("sm"), addresses: try environment.table("addr"))
        } catch {
            throw RaftLogError(error)
        }
    }

    private static func lost(_ identity: Identity, _ detail: String) -> RaftLogError {
        .lostLog(
            node: Hexadecimal.text(identity.node), cluster: identity.clusterText, detail: detail)
    }

    /// Checks that `IDENTITY` matches the log; the file may still lack the cluster id.
    private static func compare(
        _ file: Identity, _ log: Identity, _ directory: String
    ) throws(RaftLogError) {
        guard file.node == log.node else {
            throw .mixed(
                directory: directory, field: "node", identity: Hexadecimal.text(file.node),
                log: Hexadecimal.text(log.node))
        }
        guard file.cluster == nil || file.cluster == log.cluster else {
            throw .mixed(
                directory: directory, field: "cluster", identity: file.clusterText,
                log: log.clusterText)
        }
    }
}
