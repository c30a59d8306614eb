import Bytes
import HTTPServer

/// Streams a response body of file ranges and literal bytes; confined to its event loop.
final class ReadStream: BodySource {
    private var parts: ArraySlice<ReadPart>
    private var reader: (any ContentReader)?
    /// The limit on large pieces; `nil` for a body that another server reads without pausing.
    private let memory: DownloadMemory?
    private var lease: DownloadMemory.Lease?
    /// The lease of the bytes that `reader` holds, if it has any.
    private var contentLease: DownloadMemory.Lease?

    init(
        _ parts: [ReadPart], from reader: any ContentReader, memory: DownloadMemory? = nil,
        keeping contentLease: DownloadMemory.Lease? = nil
    ) {
        self.contentLease = contentLease
        self.parts = parts[...]
        self.reader = reader
        self.memory = memory
    }

    /// Returns the size of the next piece, which is large as soon as there is memory for that.
    private func pieceBytes() -> Int {
        guard let memory else { return ReadContent.pieceBytes }
        // A buffer that grows while it is filled may end up at twice the size of its piece.
        if lease == nil { lease = memory.lease(2 * ReadContent.pieceBytes) }
        return lease == nil ? DownloadMemory.leanBytes : ReadContent.pieceBytes
    }

    /// Reads ahead one piece of the file, and keeps it for `next`.
    ///
    /// Call this before sending the response head, so that a failed read can still produce an error
    /// status.
    func prefetch(then: @escaping (Result<ByteBuffer, any Error>) -> Void) {
        for (i, part) in zip(parts.indices, parts) {
            guard case .content(let range) = part, range.length > 0 else { continue }
            return read(range) { [self] result in
                if case .success(let bytes) = result, parts.indices.contains(i) {
                    take(bytes.readableBytes, of: range, at: i)
                    // Insert the bytes in place, after any multipart framing that precedes them.
                    parts.insert(.literal(bytes), at: i)
                }
                then(result)
            }
        }
        then(.success(ByteBuffer()))
    }

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        while let part = parts.first {
            switch part {
            case .literal(let bytes):
                // A slice of an array keeps the elements that were removed from it.
                parts[parts.startIndex] = .literal(ByteBuffer())
                parts.removeFirst()
                if bytes.readableBytes > 0 { return then(.success(bytes)) }
            case .content(let range) where range.length == 0: parts.removeFirst()
            case .content(let range):
                return read(range) { [self] result in
                    if case .success(let bytes) = result {
                        take(bytes.readableBytes, of: range, at: parts.startIndex)
                    }
                    then(result.map { $0 })
                }
            }
        }
        then(.success(nil))
    }

    func finished() {
        reader = nil
        lease = nil
        contentLease = nil
        parts = []
    }

    private func read(
        _ range: ByteRange, then: @escaping (Result<ByteBuffer, any Error>) -> Void
    ) {
        guard let reader else { return then(.failure(ContentEndedEarly(offset: range.start))) }
        let count = Int(min(range.length, UInt64(pieceBytes())))
        reader.read(at: range.start, count: count) { result in
            // An empty or oversized read would break the framing.
            if case .success(let bytes) = result,
                bytes.readableBytes == 0 || bytes.readableBytes > count
            {
                return then(.failure(ContentEndedEarly(offset: range.start)))
            }
            then(result)
        }
    }

    private func take(_ count: Int, of range: ByteRange, at index: Int) {
        guard parts.indices.contains(index) else { return }
        let count = UInt64(count)
        parts[index] = .content(
            ByteRange(start: range.start + count, length: range.length - count))
    }
}
