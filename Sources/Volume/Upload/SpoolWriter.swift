import Bytes
import HTTPServer
import Needles
import Platform
import Sockets
import Synchronization

/// Buffers one uploaded file: in memory at first, then in a spool (a temporary file).
///
/// The data is collected into pieces, and one fills while a worker thread writes another. Large,
/// aligned writes let the kernel allocate its cache in large units. Confined to the request's event
/// loop.
final class SpoolWriter {
    /// The state shared with disk jobs.
    ///
    /// Its lock is uncontended: one job runs at a time, and the event loop takes the lock only
    /// between jobs.
    private final class SpoolState: Sendable {
        private struct State: ~Copyable {
            var spool: Spool?
            var digest: UploadDigest?
        }

        private let state: Mutex<State>

        init(isGzip: Bool, needsMD5: Bool) {
            let isDigested = isGzip || needsMD5
            state = Mutex(
                State(
                    digest: isDigested ? UploadDigest(isGzip: isGzip, needsMD5: needsMD5) : nil))
        }

        func write(_ piece: ByteBuffer, _ volume: Volume) throws(NeedleError) {
            try state.withLock { (state) throws(NeedleError) in
                let spool: Spool
                if let open = state.spool {
                    spool = open
                } else {
                    spool = try volume.makeSpool()
                    state.spool = spool
                }
                try spool.append(piece)
                state.digest?.update(piece)
            }
        }

        /// Removes and returns the spool, with the uncompressed size and MD5 if they were computed.
        func take() -> (spool: Spool, digest: (size: UInt64, md5: String?)?)? {
            state.withLock { state in
                state.spool.take().map { ($0, state.digest.take()?.finish()) }
            }
        }
    }

    private let context: UploadContext
    private let headers: MultipartHeaders
    private let spoolState: SpoolState
    /// The size of a piece once a file has proved large, if the ``MemoryBudget`` is nearly unused.
    private static let largePieceBytes = 1 << 20
    /// The memory that two large pieces need beyond the stream's own reservation.
    static let extraBytes = 2 * largePieceBytes - UploadStream.reservedBytes
    /// The room that a piece keeps for one more read from the socket when reading pauses.
    private static let readBytes = 64 << 10
    /// The budget from which ``extraBytes`` were taken, while the pieces are large.
    private var lender: MemoryBudget?
    /// The piece that receives new bytes.
    private var filling = ByteBuffer()
    /// Complete pieces that wait for a disk job; ``isBacklogged`` bounds them.
    private var waiting: [ByteBuffer] = []
    /// The piece that was written last, whose memory the next one reuses.
    private var spare: ByteBuffer?
    /// The number of bytes that no disk job has taken yet.
    private var waitingBytes = 0
    /// The total number of bytes received.
    private(set) var total: UInt64 = 0
    /// Whether a disk job is in progress.
    private var isWritingToDisk = false
    private var isDiscarded = false
    private var onFinish: ((Result<UploadedFile, NeedleError>) -> Void)?

    init(_ context: UploadContext, headers: MultipartHeaders) {
        self.context = context
        self.headers = headers
        let needsMD5 = !headers.contentMD5.isEmpty || !context.head.contentMD5.isEmpty
        spoolState = SpoolState(isGzip: headers.coding.isGzip, needsMD5: needsMD5)
    }

    private var pieceBytes: Int {
        lender == nil ? UploadStream.memoryBytes : SpoolWriter.largePieceBytes
    }

    /// Whether the caller must stop appending until the write in flight has completed.
    var isBacklogged: Bool { isWritingToDisk && waitingBytes > pieceBytes - SpoolWriter.readBytes }

    /// Appends bytes; if that starts disk writes, `wrote` is called with their results.
    func append(_ bytes: ByteBuffer, _ wrote: @escaping (Result<Void, NeedleError>) -> Void) {
        guard !isDiscarded else { return }
        keep(bytes)
        waitingBytes += bytes.readableBytes
        if !waiting.isEmpty { writeWaiting(wrote) }
    }

    /// Copies bytes into pieces, which leaves the event loop its receive buffer.
    private func keep(_ bytes: ByteBuffer) {
        var rest = bytes
        while rest.readableBytes > 0 {
            if filling.readableBytes == pieceBytes {
                waiting.append(filling)
                enlargePieces()
                filling = spare.take() ?? ByteBuffer()
                filling.clear(minimumCapacity: pieceBytes)
            }
            let count = min(rest.readableBytes, pieceBytes - filling.readableBytes)
            filling.writeImmutableBuffer(rest.readSlice(length: count) ?? ByteBuffer())
            total += UInt64(count)
        }
    }

    /// Switches to large pieces at an aligned offset, if seven eighths of the budget remain free.
    private func enlargePieces() {
        guard lender == nil, total % UInt64(SpoolWriter.largePieceBytes) == 0 else { return }
        let budget = context.handler.budget(for: context.head, in: context.volume)
        if budget.take(SpoolWriter.extraBytes, leaving: budget.capacity / 8 * 7) { lender = budget }
    }

    private func releaseMemory() {
        spare = nil
        lender?.release(SpoolWriter.extraBytes)
        lender = nil
    }

    /// Ends the upload, and calls `completion` with the file once all disk writes have finished.
    func finish(_ completion: @escaping (Result<UploadedFile, NeedleError>) -> Void) {
        guard !isDiscarded else { return }
        guard total > UploadStream.memoryBytes else {
            return completion(.success(UploadedFile(headers: headers, body: .bytes(filling))))
        }
        waiting.append(filling)
        filling = ByteBuffer()
        onFinish = completion
        writeWaiting { _ in }
    }

    func discard() {
        isDiscarded = true
        filling = ByteBuffer()
        waiting = []
        waitingBytes = 0
        onFinish = nil
        guard !isWritingToDisk else { return }
        _ = spoolState.take()
        releaseMemory()
    }

    private func writeWaiting(_ wrote: @escaping (Result<Void, NeedleError>) -> Void) {
        guard !isWritingToDisk else { return }
        guard !waiting.isEmpty else { return complete() }
        let piece = waiting.removeFirst()
        waitingBytes -= piece.readableBytes
        isWritingToDisk = true
        let (spoolState, volume) = (spoolState, context.volume)
        let write = { @Sendable in try spoolState.write(piece, volume) }
        context.exchange.loop.run(write, on: context.handler.directories[volume].disk) {
            [self] result in
            let outcome = result.mapError { error -> NeedleError in
                // An error that is neither `PoolBusy` nor a `NeedleError` means that the pool has
                // stopped.
                guard error is PoolBusy else { return error as? NeedleError ?? .closed(volume.id) }
                return volume.monitor?.stall.map { .io($0) } ?? .overloaded(volume.id)
            }
            spare = piece
            written(outcome, wrote)
        }
    }

    private func written(
        _ result: Result<Void, NeedleError>, _ wrote: @escaping (Result<Void, NeedleError>) -> Void
    ) {
        isWritingToDisk = false
        guard !isDiscarded else {
            discard()
            return
        }
        if case .failure(let error) = result {
            let onFinish = onFinish
            discard()
            guard let onFinish else { return wrote(.failure(error)) }
            return onFinish(.failure(error))
        }
        writeWaiting(wrote)
        wrote(.success(()))
    }

    private func complete() {
        guard let onFinish, let (spool, digest) = spoolState.take() else { return }
        self.onFinish = nil
        releaseMemory()
        onFinish(
            .success(UploadedFile(headers: headers, body: .spool(spool), digest: digest)))
    }
}
