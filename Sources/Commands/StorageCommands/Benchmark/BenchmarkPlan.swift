import Bytes
import ClusterClient
import Model
import Synchronization

/// The parameters shared by all requests of a benchmark.
struct BenchmarkPlan: Sendable {
    /// The first master to use for assigns and lookups.
    var master: PeerAddress
    /// The file size in bytes.
    var size: Int
    var collection: String
    /// The replication setting, or empty for the master's default.
    var replication: String
    /// Whether uploads request an fsync.
    var forcesSync: Bool
    /// The seed for file contents and read order.
    var seed: UInt64

    /// Chooses the current master, if several masters were given.
    var choice: MasterFailover?

    /// The master currently used for assigns and lookups.
    var currentMaster: PeerAddress { choice?.current ?? master }

    /// The path and query of an assign request.
    var assignTarget: String {
        var target = "/dir/assign?count=1"
        if !collection.isEmpty { target += "&collection=\(collection.queryEscaped)" }
        if !replication.isEmpty { target += "&replication=\(replication.queryEscaped)" }
        return target
    }
}

/// Round-robin failover between masters, shared by all connections.
final class MasterFailover: Sendable {
    private let masters: [PeerAddress]
    private let index = Atomic(0)

    init(_ masters: [PeerAddress]) { self.masters = masters }

    var current: PeerAddress { masters[index.load(ordering: .relaxed) % masters.count] }

    /// Advances to the next master, unless another connection has already done so.
    func failed(_ master: PeerAddress) {
        let at = index.load(ordering: .relaxed)
        guard masters[at % masters.count] == master else { return }
        _ = index.compareExchange(expected: at, desired: at + 1, ordering: .relaxed)
    }
}

/// The phases of a benchmark, each of which measures one operation.
enum PhaseKind: String, Sendable {
    case write, read, delete
}

/// A file that the benchmark has written.
struct WrittenFile: Sendable, Hashable {
    let id: FileID
}

/// Distributes a phase's requests among all connections, and counts the results.
final class PhaseProgress: Sendable {
    /// The total number of requests.
    let total: Int
    private let taken = Atomic<Int>(0)
    private let finished = Atomic<Int>(0)
    private let failures = Atomic<Int>(0)
    private let stopped = Atomic<Bool>(false)

    init(total: Int) { self.total = total }

    /// Claims the index of the next request, or returns `nil` if the phase is exhausted or aborted.
    func take() -> Int? {
        guard !stopped.load(ordering: .relaxed) else { return nil }
        let number = taken.wrappingAdd(1, ordering: .relaxed).oldValue
        return number < total ? number : nil
    }

    func completed(ok: Bool) {
        if !ok { failures.wrappingAdd(1, ordering: .relaxed) }
        finished.wrappingAdd(1, ordering: .relaxed)
    }

    /// Aborts the phase, so that no further requests start.
    func stop() { stopped.store(true, ordering: .relaxed) }

    /// The number of completed requests, including failures.
    var done: Int { finished.load(ordering: .relaxed) }
    var failed: Int { failures.load(ordering: .relaxed) }
    var wasStopped: Bool { stopped.load(ordering: .relaxed) }
}

/// Derives file contents from the file id and seed, so that reads can be verified without a copy.
enum Payload {
    /// Appends the `size` bytes of `file` to `buffer`.
    static func append(_ size: Int, of file: FileID, seed: UInt64, to buffer: inout ByteBuffer) {
        var state = start(file, seed)
        for _ in 0..<size / 8 {
            buffer.writeInteger(next(&state), endianness: .little)
        }
        var last = next(&state)
        for _ in 0..<size % 8 {
            buffer.writeInteger(UInt8(truncatingIfNeeded: last))
            last >>= 8
        }
    }

    /// Returns the offset of the first mismatch, to within 8 bytes, or `nil` if `body` is correct.
    static func firstDifference(
        in body: ByteBuffer, size: Int, of file: FileID, seed: UInt64
    ) -> Int? {
        guard body.readableBytes == size else { return min(size, body.readableBytes) }
        var state = start(file, seed)
        var body = body
        var offset = 0
        while let word = body.readInteger(endianness: .little, as: UInt64.self) {
            guard word == next(&state) else { return offset }
            offset += 8
        }
        var last = next(&state)
        while let byte = body.readInteger(as: UInt8.self) {
            guard byte == UInt8(truncatingIfNeeded: last) else { return offset }
            last >>= 8
            offset += 1
        }
        return nil
    }

    private static func start(_ file: FileID, _ seed: UInt64) -> UInt64 {
        var state = seed ^ file.key &* 0xff51_afd7_ed55_8ccd
        state ^= UInt64(file.volume) << 32 | UInt64(file.cookie)
        return next(&state)
    }

    /// Advances a SplitMix64 generator and returns its next value.
    static func next(_ state: inout UInt64) -> UInt64 {
        state &+= 0x9e37_79b9_7f4a_7c15
        var z = state
        z = (z ^ z >> 30) &* 0xbf58_476d_1ce4_e5b9
        z = (z ^ z >> 27) &* 0x94d0_49bb_1331_11eb
        return z ^ z >> 31
    }
}
