import HTTPServer
internal import Bytes
internal import Needles
internal import Platform
internal import Sockets

/// Sends part of a stored file without a copy of ours.
///
/// The system sends from the page cache. What is not there, or was not verified a moment ago, a thread
/// reads and verifies first: the event loop would wait for the disk, and every connection with it. Confined
/// to its event loop.
final class StoredSlices: FileSource {
    /// Bytes sent before the next look at the page cache.
    static let sliceBytes: UInt64 = 1 << 20
    /// Bytes that are verified before the head of an answer leaves.
    ///
    /// Damage in them is answered with another replica's file or 500; damage behind them closes
    /// the connection.
    static let verifiedAhead: UInt64 = 16 << 20

    private let file: FileBody
    private var range: ByteRange
    private let pool: WorkerPool
    private let loop: Loop
    private let onFailure: (any Error) -> Void

    /// Parts of `file`; `pool` has the threads that may wait for the disk.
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

    /// All of it, if that is not much; for a caller that has just verified it.
    var whole: FileSlice? { range.length <= StoredSlices.sliceBytes ? slice(range) : nil }

    private func slice(_ range: ByteRange) -> FileSlice? {
        file.source.map { descriptor, owner in
            FileSlice(
                descriptor: descriptor, offset: file.offset + range.start,
                length: Int(range.length), owner: owner)
        }
    }

    func next(_ then: @escaping (Result<FileSlice?, any Error>) -> Void) {
        let (start, count) = (range.start, min(range.length, StoredSlices.sliceBytes))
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
