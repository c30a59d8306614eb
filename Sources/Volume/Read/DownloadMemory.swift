import Bytes
import HTTPServer

/// Limits the memory that makes downloads fast, but that a paused client keeps for a long time.
///
/// A download that gets none is neither delayed nor refused. It is sent in small pieces.
struct DownloadMemory: Sendable {
    /// The capacity for a whole server.
    static let bytes = 64 << 20
    /// The size of the pieces of a download that has no lease.
    static let leanBytes = 32 << 10
    /// The largest buffer that a response holds without a lease: a small file and its record.
    static let freeBytes = 80 << 10

    /// Memory that is returned when the last reference goes away.
    final class Lease: Sendable {
        private let budget: MemoryBudget
        private let bytes: Int

        fileprivate init(_ budget: MemoryBudget, _ bytes: Int) {
            self.budget = budget
            self.bytes = bytes
        }

        deinit { budget.release(bytes) }
    }

    let budget = MemoryBudget(bytes: DownloadMemory.bytes)

    /// Whether a file that is loaded whole would probably get no lease.
    var isLow: Bool { budget.capacity - budget.used < 2 * ReadPlan.heldBytes }

    /// Returns a lease of `bytes`, or `nil` if they are not free.
    func lease(_ bytes: Int) -> Lease? { budget.take(bytes) ? Lease(budget, bytes) : nil }
}

/// A response body in memory, which keeps its lease until it is sent; confined to its event loop.
final class LeasedBody: BodySource {
    private var bytes: ByteBuffer?
    private var lease: DownloadMemory.Lease?

    init(_ bytes: ByteBuffer, _ lease: DownloadMemory.Lease) {
        self.bytes = bytes
        self.lease = lease
    }

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        then(.success(bytes.take()))
    }

    func finished() {
        bytes = nil
        lease = nil
    }
}
