import Bytes
import Log
import Model
import Platform
import ReplicaControl
import Locks
import TestSupport

@testable import DiskSupport
@testable import Needles
@testable import Replication

/// Replicas of volume 1 that read from each other without a network, on a clock that the test moves.
final class PeerGroup: ReplicaEnvironment {
    typealias Interference =
        @Sendable (_ peer: Int, PeerRead.Query, inout PeerReadReply) throws -> Void

    static let cookie: UInt32 = 0xc0ffee

    private let directories: [TemporaryDirectory]
    private let volumes = Mutex<[Volume]>([])
    private let committers = WorkerPool(name: "commit", count: 1)
    private let maintainers = WorkerPool(name: "maintain", count: 1)
    private let workers = WorkerPool(name: "work", count: 1)
    private let clock = Ticks()
    let bases = MemoryBases()
    /// Runs after each piece of disk work.
    let afterWork = Mutex<(@Sendable () -> Void)?>(nil)
    /// May change or fail each reply.
    let interference = Mutex<Interference?>(nil)
    /// Keys that were listed and bytes of records that were sent, and the most of those in one reply.
    let traffic = Mutex((keys: 0, bytes: 0, largest: 0))

    private final class Ticks: Sendable {
        let value = Atomic<UInt64>(WallClock.nanoseconds - 7_200_000_000_000)
    }

    init(_ count: Int, isPrepared: Bool = true) throws {
        directories = try (0..<count).map { _ in try TemporaryDirectory(inMemory: true) }
        for number in 0..<count {
            let volume = try Volume.create(
                paths: paths(number), environment: engine, diskID: 0, diskType: "",
                replication: .single, ttl: .none, preallocate: 0)
            if isPrepared { try volume.prepareFingerprints() }
            volumes.withLock { $0.append(volume) }
        }
    }

    func close() {
        for volume in volumes.withLock({ $0 }) { volume.close() }
        for pool in [workers, maintainers, committers] { pool.shutdown() }
    }

    subscript(number: Int) -> Volume { volumes.withLock { $0[number] } }

    func paths(_ number: Int) -> VolumePaths {
        let path = directories[number].path
        return VolumePaths(
            directory: path, indexDirectory: path, name: VolumeName(collection: "", id: 1))
    }

    private var engine: VolumeEnvironment {
        VolumeEnvironment(
            disk: PosixDisk(), sync: .none, committers: committers, maintainers: maintainers,
            logger: .silent, compactionBytesPerSecond: 0, bases: bases.provider, onChange: {},
            now: { [clock] in clock.value.add(1000, ordering: .relaxed).newValue })
    }

    func advance(seconds: UInt64) { clock.value.add(seconds * 1_000_000_000, ordering: .relaxed) }

    /// Opens a replica again without its index, after `change` has had its way with the data file.
    func rebuild(_ number: Int, _ change: (inout [UInt8]) throws -> Void = { _ in }) throws {
        let paths = paths(number)
        self[number].close()
        for generation in paths.indexGenerations() { paths.removeIndex(generation) }
        try PosixDisk().remove(paths.legacyIndex)
        var bytes = Files.read(paths.data) ?? []
        try change(&bytes)
        try Files.write(bytes, to: paths.data)
        try open(number)
    }

    func reopen(_ number: Int) throws {
        self[number].close()
        try open(number)
    }

    private func open(_ number: Int) throws {
        let (volume, _) = try Volume.open(
            paths: paths(number), environment: engine, diskID: 0, diskType: "")
        volumes.withLock { $0[number] = volume }
    }

    /// Where the newest record of a key lies.
    func place(of key: NeedleKey, in number: Int) throws -> Range<Int> {
        guard let (generation, entry) = try self[number].locate(key) else {
            throw NeedleError.notFound(1, key)
        }
        return Int(entry.offset)..<Int(entry.offset + generation.data.length(size: entry.size))
    }

    /// Flips a bit of a record, by default in its data.
    func damage(_ key: NeedleKey, in number: Int, at byte: Int = 20) throws {
        let offset = try place(of: key, in: number).lowerBound + byte
        let file = self[number].state.withLock { $0.generation.data.file }
        let flipped = try readBuffer(file, at: UInt64(offset), count: 1).readableBytesView.map {
            $0 ^ 1
        }
        let other = try PosixDisk().open(file.path, .readWrite)
        try unsafe other.write(flipped.span.bytes, at: UInt64(offset))
    }

    /// Writes a file to some replicas, with the same fields on each.
    func put(
        _ key: NeedleKey, _ text: String, in numbers: Int...,
        change: (inout NeedleContent) -> Void = { _ in }
    ) throws {
        var content = PeerGroup.content(Array(text.utf8))
        change(&content)
        for number in numbers {
            let done = Completion<Result<WriteReceipt, NeedleError>>()
            self[number].write(key, cookie: PeerGroup.cookie, content) { done.complete($0) }
            _ = try done.wait().get()
        }
    }

    static func content(_ bytes: [UInt8]) -> NeedleContent {
        var content = NeedleContent(body: .bytes(ByteBuffer(bytes: bytes)))
        content.lastModified = 1_700_000_000
        return content
    }

    func drop(_ key: NeedleKey, in numbers: Int...) throws {
        for number in numbers {
            let done = Completion<Result<UInt32, NeedleError>>()
            self[number].delete(key, cookie: PeerGroup.cookie) { done.complete($0) }
            _ = try done.wait().get()
        }
    }

    /// What each of the keys reads as: its text, `-` if there is no such file, `!` if it is an error.
    func texts(_ keys: some Sequence<NeedleKey>, in number: Int) -> [String] {
        keys.map { key in
            do {
                switch try self[number].read(key, cookie: PeerGroup.cookie)?.body {
                case nil: return "-"
                case .bytes(let bytes): return String(buffer: bytes)
                case .file(let file):
                    return String(buffer: try file.read(at: 0, count: Int(file.length)))
                }
            } catch {
                return "!"
            }
        }
    }

    func haveEqualDigests(_ one: Int, _ other: Int) -> Bool {
        guard let first = self[one].digest, let second = self[other].digest else { return false }
        return first == second
    }

    func peers(_ numbers: Int..., isFenced: Bool = true) -> [ReplicaPeer] {
        numbers.map {
            ReplicaPeer(
                address: PeerAddress(host: "replica", port: $0 + 1), openID: 1,
                fence: isFenced ? 1 : nil)
        }
    }

    func reconciler(_ number: Int) -> Reconciler {
        Reconciler(volume: self[number], environment: self) { work throws(StepError) in
            try await self.run(for: self[number].id, isLong: false, work)
        }
    }

    func run<R: Sendable>(
        for id: VolumeID, isLong: Bool, _ work: @escaping @Sendable () throws -> R
    ) async throws(StepError) -> R {
        do {
            defer { afterWork.withLock { $0 }?() }
            return try await workers.run(work)
        } catch {
            throw StepError(error)
        }
    }

    func read(_ read: PeerRead, from address: PeerAddress) async throws(StepError) -> PeerReadReply
    {
        try await run(for: read.volume, isLong: false) { [self] in
            var reply = try ReplicaSource(volume: self[address.port - 1]).respond(read.query)
            try interference.withLock { $0 }?(address.port - 1, read.query, &reply)
            let keys = reply.keys.count
            let bytes = reply.pieces.reduce(0) { $0 + $1.bytes.count }
            traffic.withLock { $0 = ($0.keys + keys, $0.bytes + bytes, max($0.largest, bytes)) }
            return reply
        }
    }

    /// The tests compress by writing in capitals.
    func decompressesEqually(_ own: StoredNeedle, _ other: NeedleContent) -> Bool {
        guard case .bytes(let first) = own.body, case .bytes(let second) = other.body else {
            return false
        }
        return String(buffer: first).lowercased() == String(buffer: second).lowercased()
    }

    var wallClock: UInt64 { clock.value.load(ordering: .relaxed) }

    // Only a replica host needs the rest.
    func volume(_ id: VolumeID) -> Volume? { nil }
    func delete(_ id: VolumeID) throws {}
    func directoryID(of volume: Volume) -> String { volume.paths.directory }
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
        throw NeedleError.invalid("this server moves no volumes")
    }
    func hints(of id: VolumeID) -> Int { 0 }
    func dropHints(of id: VolumeID) {}
    func statusChanged() {}
    func after(_ delay: Duration, _ work: @escaping @Sendable () -> Void) {}
    var now: Duration { .zero }
    func random() -> UInt64 { 1 }
}
