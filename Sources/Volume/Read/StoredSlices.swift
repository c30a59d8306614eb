import HTTPServer
import Bytes
import Needles
import Platform
import Sockets

/// Sends a range of a stored file from the page cache, without copying it.
///
/// A slice is sent at once if it is cached and was verified recently. Otherwise a worker thread
/// reads and verifies it first, so that the event loop does not block on the disk. Confined to its
/// event loop.
final class StoredSlices: FileSource {
    /// The number of bytes sent between checks of the page cache.
    static let sliceBytes: UInt64 = 1 << 20
    /// The number of bytes that are verified before the response head is sent.
    ///
    /// Damage within them causes a failover to another replica, or a 500. Later damage closes the
    /// connection.
    static let verifiedAhead: UInt64 = 16 << 20

    private let file: FileBody
    private var range: ByteRange
    private let pool: WorkerPool
    private let loop: Loop
    private let onFailure: (any Error) -> Void

    init(
        _ file: FileBody, _ range: ByteRange, pool: WorkerPool, on loop: Loop,
        onFailure: @escaping (any Error) -> Void
    ) {
        self.onFailure = onFailure
        self.file = file
        self.range = range
        self.pool = pool
        self.loop = loop
    }

    /// The entire range, if it fits into one slice; the caller must have just verified it.
    var whole: FileSlice? { range.length <= StoredSlices.sliceBytes ? slice(range) : nil }

    private func slice(_ range: ByteRange) -> FileSlice? {
        file.source.map { descriptor, owner in
            FileSlice(
                descriptor: descriptor, offset: file.offset + range.start,
                length: Int(range.length), owner: owner)
        }
    }

    func next(_ then: @escaping (Result<FileSlice?, any Error>) -> Void) {
        let start = range.start
        let count = min(range.length, StoredSlices.sliceBytes)
        guard count > 0, let slice = slice(ByteRange(start: start, length: count)) else {
            return then(.success(nil))
        }
        range = ByteRange(start: start + count, length: range.length - count)
        guard !file.isVerified(at: start, count: Int(count)) else { return then(.success(slice)) }
        let load = { @Sendable [file] in try file.verify(at: start, count: Int(count)) }
        loop.run(load, on: pool) { [onFailure] result in
            if case .failure(let error) = result { onFailure(error) }
            then(result.map { _ in slice })
        }
    }

    func finished() { range.length = 0 }
}
