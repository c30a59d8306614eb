import Bytes
import HTTPServer
import Needles
import Platform
import Sockets
import Synchronization

/// Buffers one uploaded file: in memory at first, then in a spool (a temporary file).
///
/// One disk job writes to the spool at a time, on a worker thread, and data that arrives meanwhile
/// is batched for the next job. Confined to the request's event loop.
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

        func write(_ pieces: [ByteBuffer], _ volume: Volume) throws(NeedleError) {
            try state.withLock { (state) throws(NeedleError) in
                let spool: Spool
                if let open = state.spool {
                    spool = open
                } else {
                    spool = try volume.makeSpool()
                    state.spool = spool
                }
                for piece in pieces {
                    try spool.append(piece)
                    state.digest?.update(piece)
                }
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
    /// The size below which pieces are coalesced into one buffer.
    private static let copyBytes = 4 << 10
    private var waiting: [ByteBuffer] = []
    private var endsInCopy = false
    /// The number of bytes queued for the next disk job.
    private(set) var waitingBytes = 0
    /// The total number of bytes received.
    private(set) var total: UInt64 = 0
    private var usesSpool = false
    /// Whether a disk job is in progress.
    private(set) var isWritingToDisk = false
    private var isDiscarded = false
    private var onFinish: ((Result<UploadedFile, NeedleError>) -> Void)?

    init(_ context: UploadContext, headers: MultipartHeaders) {
        self.context = context
        self.headers = headers
        let needsMD5 = !headers.contentMD5.isEmpty || !context.head.contentMD5.isEmpty
        spoolState = SpoolState(isGzip: headers.coding.isGzip, needsMD5: needsMD5)
    }

    /// Appends bytes; if that starts disk writes, `wrote` is called with their results.
    func append(_ bytes: ByteBuffer, _ wrote: @escaping (Result<Void, NeedleError>) -> Void) {
        guard !isDiscarded else { return }
        keep(bytes)
        waitingBytes += bytes.readableBytes
        total += UInt64(bytes.readableBytes)
        guard usesSpool || waitingBytes > UploadStream.memoryBytes else { return }
        usesSpool = true
        writeWaiting(wrote)
    }

    /// Queues a piece, copying a small one so that it does not retain its whole receive buffer.
    private func keep(_ bytes: ByteBuffer) {
        guard bytes.readableBytes < SpoolWriter.copyBytes else {
            endsInCopy = false
            return waiting.append(bytes)
        }
        if endsInCopy, let last = waiting.indices.last {
            waiting[last].writeImmutableBuffer(bytes)
        } else {
            waiting.append(ByteBuffer(bytes: bytes.readableBytesView))
            endsInCopy = true
        }
    }

    /// Ends the upload, and calls `completion` with the file once all disk writes have finished.
    func finish(_ completion: @escaping (Result<UploadedFile, NeedleError>) -> Void) {
        guard !isDiscarded else { return }
        guard usesSpool else { return completion(.success(inMemory())) }
        onFinish = completion
        writeWaiting { _ in }
    }

    func discard() {
        isDiscarded = true
        waiting = []
        waitingBytes = 0
        onFinish = nil
        if !isWritingToDisk { _ = spoolState.take() }
    }

    private func inMemory() -> UploadedFile {
        var whole = waiting.first ?? ByteBuffer()
        for piece in waiting.dropFirst() { whole.writeImmutableBuffer(piece) }
        return UploadedFile(headers: headers, body: .bytes(whole))
    }

    private func writeWaiting(_ wrote: @escaping (Result<Void, NeedleError>) -> Void) {
        guard !isWritingToDisk else { return }
        guard !waiting.isEmpty else { return complete() }
        let pieces = waiting
        waiting = []
        waitingBytes = 0
        endsInCopy = false
        isWritingToDisk = true
        let (spoolState, volume) = (spoolState, context.volume)
        let write = { @Sendable in try spoolState.write(pieces, volume) }
        context.exchange.loop.run(write, on: context.handler.directories[volume].disk) {
            [self] result in
            let outcome = result.mapError { error -> NeedleError in
                // An error that is neither `PoolBusy` nor a `NeedleError` means that the pool has
                // stopped.
                guard error is PoolBusy else { return error as? NeedleError ?? .closed(volume.id) }
                return volume.monitor?.stall.map { .io($0) } ?? .overloaded(volume.id)
            }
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
        onFinish(
            .success(UploadedFile(headers: headers, body: .spool(spool), digest: digest)))
    }
}
