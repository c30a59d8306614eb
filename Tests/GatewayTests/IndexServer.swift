import BucketMessages
import Bytes
import Foundation
import Locks
import Log
import Model
import Needles
import ReplicaControl
import Replication
import TestSupport

@testable import BucketStorage

/// A server with names volumes and their ordered indexes, whose time passes only on request.
final class IndexServer: Sendable {
    let indexes: OrderedIndexes
    let environment: IndexEnvironment

    private init(_ environment: IndexEnvironment) {
        self.environment = environment
        indexes = OrderedIndexes(environment) { work in
            environment.spawned.withLock { $0.append(work) }
        }
    }

    /// Runs `body` with the volumes 1 to `count`, each of which has the object `a`.
    static func run(buckets count: VolumeID, _ body: (IndexServer) async throws -> Void)
        async throws
    {
        let server = IndexServer(try IndexEnvironment())
        defer {
            server.indexes.close()
            server.environment.store.close()
        }
        for id in 1...count {
            _ = try server.environment.store.create(
                id, collection: BucketName("bucket-\(id)")?.namesCollection ?? "",
                replication: .single, ttl: .none, diskType: "")
            try await server.put("a", in: id)
        }
        try await body(server)
    }

    func volume(_ id: VolumeID) throws -> Volume {
        guard let volume = environment.store.volume(id) else { throw NeedleError.noVolume(id) }
        return volume
    }

    func put(_ name: String, in id: VolumeID) async throws {
        var record = NameRecord(.object, tag: 1, modified: 0)
        record.name = Array(name.utf8)
        _ = try await volume(id).put(
            Array(record.encoded.readableBytesView), at: RecordKey.object(record.name),
            cookie: RecordKey.cookie)
    }

    func list(_ id: VolumeID) async throws -> [String] {
        var query = ListQuery()
        query.limit = 1000
        return try await indexes.list(query, in: volume(id)).names.map {
            String(decoding: $0.name, as: UTF8.self)
        }
    }

    /// The number of indexes for which this process has a descriptor.
    var openIndexes: Int {
        let files = FileManager.default
        let targets = ((try? files.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []).compactMap {
            try? files.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)")
        }
        return Set(targets).count {
            $0.hasPrefix(environment.directory.path + "/") && $0.hasSuffix(".by-name")
        }
    }

    /// Lets the seconds pass, and runs the timers and the background work that they start.
    func wait(seconds: Int) async {
        for _ in 0..<seconds {
            for work in environment.advance(by: .seconds(1)) { work() }
            while let work = environment.spawned.withLock({ $0.popLast() }) { await work() }
        }
    }
}

final class IndexEnvironment: ReplicaEnvironment {
    typealias Timer = (due: Duration, work: @Sendable () -> Void)

    let store: VolumeStore
    let directory: TemporaryDirectory
    let spawned = Mutex<[@Sendable () async -> Void]>([])
    /// The number of calls of ``volume(_:)``, of which an update makes one before each batch.
    let lookups = Mutex(0)
    /// What happens once, while the next piece of disk work waits for its thread.
    let beforeWork = Mutex<(@Sendable () async throws -> Void)?>(nil)
    private let clock = Mutex((now: Duration.zero, timers: [Timer]()))

    init() throws {
        directory = try TemporaryDirectory("indexes", inMemory: true)
        store = try VolumeStore(
            StoreConfiguration(directories: [.init(path: directory.path, maxVolumes: 100)]),
            logger: .silent)
    }

    /// Moves the clock, and returns the timers that are then due.
    func advance(by time: Duration) -> [@Sendable () -> Void] {
        clock.withLock { clock in
            let now = clock.now + time
            let due = clock.timers.filter { $0.due <= now }
            clock = (now, clock.timers.filter { $0.due > now })
            return due.map(\.work)
        }
    }

    func volume(_ id: VolumeID) -> Volume? {
        lookups.withLock { $0 += 1 }
        return store.volume(id)
    }

    func run<R: Sendable>(
        for id: VolumeID, isLong: Bool, _ work: @escaping @Sendable () throws -> R
    ) async throws(StepError) -> R {
        do {
            try await beforeWork.withLock { $0.take() }?()
            return try await onThread(work)
        } catch {
            throw StepError(error)
        }
    }

    func after(_ delay: Duration, _ work: @escaping @Sendable () -> Void) {
        // A listing polls for the update of another one, which needs no clock to finish.
        guard delay > .milliseconds(100) else {
            return DispatchQueue.global().asyncAfter(deadline: .now() + 0.001, execute: work)
        }
        clock.withLock { $0.timers.append(($0.now + delay, work)) }
    }

    var now: Duration { clock.withLock { $0.now } }
    var wallClock: UInt64 { 0 }
    func random() -> UInt64 { 0 }
    func directoryID(of volume: Volume) -> String { directory.path }
    func delete(_ id: VolumeID) throws { try store.delete(id) }
    func hints(of id: VolumeID) -> Int { 0 }
    func dropHints(of id: VolumeID) {}
    func statusChanged() {}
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
    func check(_ peer: String, _ completion: @escaping @Sendable (String?) -> Void) {
        completion(nil)
    }

    func beginMove(of volume: Volume, to directory: DirectoryID) throws -> VolumeMove {
        try store.beginMove(of: volume, to: directory)
    }

    func read(_ read: PeerRead, from address: PeerAddress) async throws(StepError) -> PeerReadReply
    {
        throw StepError(.unreachable, "this server has no peers")
    }
}
