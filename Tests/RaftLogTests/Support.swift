import Raft
import Dispatch
import Foundation
import Glibc
import LMDB
import RaftLog
import Locks
import Testing

/// A master's directory of its own for one test, removed with it.
final class MasterDirectory: Sendable {
    let path: String
    var raft: String { path + "/raft" }
    var data: String { raft + "/data.mdb" }
    var identity: String { raft + "/IDENTITY" }

    init() throws {
        path = NSTemporaryDirectory() + "raftlog-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(atPath: path) }

    func bytes(_ path: String) throws -> [UInt8] {
        [UInt8](try Data(contentsOf: URL(fileURLWithPath: path)))
    }

    func store(_ bytes: some Sequence<UInt8>, at path: String) throws {
        try Data(bytes).write(to: URL(fileURLWithPath: path))
    }

    /// Opens the log, lets `body` use it, closes it.
    func withLog<R>(_ body: (RaftLog) throws -> R) throws -> R {
        let log = try open()
        defer { log.close() }
        return try body(log)
    }

    /// Opens the log.
    ///
    /// A process another test is spawning holds copies of this one's descriptors, the lock among
    /// them, until it executes its program: so the lock may outlive its owner by a moment.
    func open() throws(RaftLogError) -> RaftLog {
        for _ in 0..<200 {
            do throws(RaftLogError) {
                return try RaftLog(directory: raft)
            } catch {
                guard case .inUse(_, Int(getpid())) = error else { throw error }
            }
            usleep(1000)
        }
        return try RaftLog(directory: raft)
    }

    /// Changes the records behind the log's back.
    func tamper(
        _ body: (borrowing WriteTransaction, (String) -> Table?) throws(LMDBError) -> Void
    ) throws {
        let environment = try Environment(
            path: data, options: .init(tables: ["meta", "log", "sm", "addr"]))
        defer { environment.close() }
        try environment.write { txn throws(LMDBError) in
            try body(txn) { name in try? environment.table(name) }
        }
    }
}

/// The error a call throws.
func failure(_ body: () throws(RaftLogError) -> Void) -> RaftLogError? {
    do throws(RaftLogError) {
        try body()
        return nil
    } catch {
        return error
    }
}

/// The error opening throws.
func openingFailure(_ directory: MasterDirectory) -> RaftLogError? {
    failure { () throws(RaftLogError) in try directory.open().close() }
}

/// A command of the state machine.
func entry(_ index: UInt64, term: UInt64 = 1, _ text: String = "x") -> Entry {
    Entry(
        index: index, term: term, type: EntryType.command.rawValue,
        payload: Array("\(text) \(index)".utf8))
}

let cluster = ClusterIdentity(
    cluster: ClusterID(high: 0x0123_4567_89ab_4def, low: 0x8123_4567_89ab_cdef))

extension RaftLog {
    /// A cluster of this node and, perhaps, others.
    func genesis(with others: [NodeID] = [], _ identity: ClusterIdentity = cluster) -> Genesis {
        Genesis(
            identity: identity,
            membership: Membership(
                ([nodeID] + others).map { Member(id: $0, role: .voter, address: "h:\($0 % 100)") }))
    }

    /// Appends entries and commits them; the log's first is the genesis.
    func grow(to last: UInt64, term: UInt64 = 1, commit: UInt64? = nil) throws(RaftLogError) {
        if nodeState.phase == .blank { try pledge(genesis()) }
        let first = try self.last.index + 1
        for start in stride(from: first, through: last, by: Self.maxBatchEntries) {
            let end = min(last, start + UInt64(Self.maxBatchEntries) - 1)
            try persist([
                PersistBatch(
                    entries: (start...end).map { entry($0, term: term) },
                    hardState: HardState(term: term, vote: nodeID, commit: commit ?? end))
            ])
        }
    }

    /// A snapshot of an entry of this log, of this node alone.
    func snapshot(at index: UInt64, term: UInt64 = 1, _ state: [UInt8] = [1]) -> Snapshot {
        Snapshot(
            index: index, term: term, identity: nodeState.identity ?? cluster,
            membership: genesis().membership, state: state)
    }
}

/// Waits for a completion on another thread.
final class Waiter<Value: Sendable>: Sendable {
    private let semaphore = DispatchSemaphore(value: 0)
    private let result = Mutex<Result<Value, RaftLogError>?>(nil)

    func set(_ value: Result<Value, RaftLogError>) {
        result.withLock { $0 = value }
        semaphore.signal()
    }

    /// The result; fails the test after a minute.
    func value() -> Result<Value, RaftLogError> {
        _ = semaphore.wait(timeout: .now() + 60)
        return result.withLock { $0 }
            ?? .failure(.refused(path: "test", reason: "no completion within a minute"))
    }
}
