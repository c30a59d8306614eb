import Bytes
import HTTPServer
import Needles
import Platform
import Sockets
import Locks

/// Buffers one uploaded file: in memory at first, then in a spool (a temporary file).
///
/// The data is collected into pieces, and one fills while a worker thread writes another. Large,
/// aligned writes let the kernel allocate its cache in large units.
///
/// The pieces grow with the bytes received, and count against the ``MemoryBudget``. If that has
/// nothing to spare, the bytes go to the spool as they arrive. Confined to the request's event loop.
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

        func write(_ piece: ByteBuffer, _ volume: Volume) throws(NeedleError) -> Spool {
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
                return spool
            }
        }

        func resume(_ spool: Spool) { state.withLock { $0.spool = spool } }

        /// Removes and returns the spool, with the uncompressed size and MD5 if they were computed.
        func take() -> (spool: Spool, digest: (size: UInt64, md5: String?)?)? {
            state.withLock { state in
                state.spool.take().map { ($0, state.digest.take()?.finish()) }
            }
        }
    }

    /// The size of a piece; a file that fits into one needs no spool.
    static let pieceBytes = 256 << 10
    /// The size of a piece once a file has proved large, if the ``MemoryBudget`` is nearly unused.
    private static let largePieceBytes = 1 << 20
    /// The room that a piece keeps for one more read from the socket when reading pauses.
    private static let readBytes = 64 << 10
    /// The memory up to which a writer may use half of the budget's headroom, so that a trickle does
    /// not cost a disk write for every packet.
    private static let trickleBytes = 16 << 10

    private let context: UploadContext
    private let budget: MemoryBudget
    private let headers: MultipartHeaders
    private let spoolState: SpoolState
    /// The piece that receives new bytes, and the size at which it is complete.
    private var filling = ByteBuffer()
    private var fillingLimit = SpoolWriter.pieceBytes
    /// Complete pieces that wait for a disk job; ``isBacklogged`` bounds them.
    private var waiting: [ByteBuffer] = []
    /// The piece that was written last, whose memory the next one reuses.
    private var spare: ByteBuffer?
    /// The memory of the piece that a disk job is writing, or `nil` if there is no job.
    private var writingBytes: Int?
    /// The bytes taken from the budget.
    private var charged = 0
    /// Whether the budget has refused memory, so that all pieces must be written before more arrives.
    private var isShort = false
    private var hasSpool = false
    /// The space that another member's file needs, until the first disk job has checked that.
    ///
    /// Filling the disk in vain would turn all its replicas read-only for a moment.
    private var uncheckedBytes: UInt64?
    private(set) var relay: BodyRelay?
    /// The total number of bytes received.
    private(set) var total: UInt64 = 0
    private var isDiscarded = false
    /// Called after each disk write, until the writer is finished or discarded.
    private var onWritten: ((Result<Void, NeedleError>) -> Void)?
    private var onFinish: ((Result<UploadedFile, NeedleError>) -> Void)?

    init(
        _ context: UploadContext, headers: MultipartHeaders,
        onWritten: @escaping (Result<Void, NeedleError>) -> Void
    ) {
        self.context = context
        self.headers = headers
        self.onWritten = onWritten
        budget = context.budget
        if case .member = context.head.form {
            uncheckedBytes = context.request.contentLength.map { 2 * min($0, context.sizeLimit) }
        }
        let needsMD5 = !headers.contentMD5.isEmpty || !context.head.contentMD5.isEmpty
        spoolState = SpoolState(isGzip: headers.coding.isGzip, needsMD5: needsMD5)
    }

    /// Makes the file begin with the content of a spool; call it before any bytes are appended.
    func resume(_ spool: Spool) {
        spoolState.resume(spool)
        hasSpool = true
        total = spool.length
        uncheckedBytes? += total
    }

    /// Whether the caller must stop appending until the write in flight has completed.
    var isBacklogged: Bool {
        writingBytes != nil
            && (isShort || !waiting.isEmpty
                || filling.readableBytes > fillingLimit - SpoolWriter.readBytes)
    }

    /// Copies bytes into pieces, which leaves the event loop its receive buffer.
    ///
    /// Call ``settle()`` before waiting for more.
    func append(_ bytes: ByteBuffer) {
        guard !isDiscarded else { return }
        var rest = bytes
        while rest.readableBytes > 0 {
            if filling.readableBytes == fillingLimit {
                closePiece()
                filling = spare.take() ?? ByteBuffer()
                filling.clear(minimumCapacity: fillingLimit)
            }
            let count = min(rest.readableBytes, fillingLimit - filling.readableBytes)
            filling.writeImmutableBuffer(rest.readSlice(length: count) ?? ByteBuffer())
            total += UInt64(count)
        }
    }

    /// Charges the pieces to the budget, and starts writing those that are complete or do not fit.
    func settle() {
        guard !isDiscarded else { return }
        let held = waiting.reduce(filling.storageCapacity) { $0 + $1.storageCapacity }
        let needed = held + (spare?.storageCapacity ?? 0) + (writingBytes ?? 0)
        let leaving = budget.headroom / (needed <= SpoolWriter.trickleBytes ? 2 : 1)
        if needed < charged { budget.release(charged - needed) }
        isShort = needed > charged && !budget.take(needed - charged, leaving: leaving)
        if isShort {
            spare = nil
            closePiece()
        } else {
            charged = needed
        }
        writeWaiting()
    }

    /// Queues the piece that is filling, and lets the next one end at an aligned offset.
    private func closePiece() {
        if filling.readableBytes > 0 { waiting.append(filling) }
        filling = ByteBuffer()
        let isLarge =
            total > 0 && total % UInt64(SpoolWriter.largePieceBytes) == 0
            && budget.used < budget.capacity / 8
        let size = isLarge ? SpoolWriter.largePieceBytes : SpoolWriter.pieceBytes
        fillingLimit = size - Int(total % UInt64(size))
    }

    /// Ends the upload, and calls `completion` with the file once all disk writes have finished.
    ///
    /// The writer then holds nothing of the budget, even if the file is in memory.
    func finish(_ completion: @escaping (Result<UploadedFile, NeedleError>) -> Void) {
        guard !isDiscarded else { return }
        guard hasSpool || !waiting.isEmpty else {
            let file = UploadedFile(headers: headers, body: .bytes(filling))
            discard()
            return completion(.success(file))
        }
        onWritten = nil
        onFinish = completion
        closePiece()
        settle()
    }

    /// Drops the data, and returns its memory to the budget once no disk job uses it.
    func discard() {
        isDiscarded = true
        filling = ByteBuffer()
        waiting = []
        spare = nil
        onWritten = nil
        onFinish = nil
        relay = nil
        guard writingBytes == nil else { return }
        _ = spoolState.take()
        if charged > 0 { budget.release(charged) }
        charged = 0
    }

    private func writeWaiting() {
        guard writingBytes == nil else { return }
        guard !waiting.isEmpty else { return complete() }
        let piece = waiting.removeFirst()
        writingBytes = piece.storageCapacity
        hasSpool = true
        let spoolState = spoolState
        let volume = context.volume
        let write = { @Sendable [needed = uncheckedBytes.take()] in
            if let needed { try volume.requireFreeSpace(needed) }
            return try spoolState.write(piece, volume)
        }
        context.onDisk(write) { [self] result in
            writingBytes = nil
            if !isShort, piece.readableBytes >= SpoolWriter.pieceBytes { spare = piece }
            if case .success(let spool) = result, onWritten != nil {
                relay = relay ?? BodyRelay(of: spool, context)
                relay?.advance()
            }
            written(result.map { _ in })
        }
    }

    private func written(_ result: Result<Void, NeedleError>) {
        guard !isDiscarded else { return discard() }
        let onWritten = onWritten
        let onFinish = onFinish
        if case .failure(let error) = result {
            discard()
            onFinish?(.failure(error))
        } else {
            settle()
        }
        onWritten?(result)
    }

    private func complete() {
        guard let onFinish, let (spool, digest) = spoolState.take() else { return }
        discard()
        onFinish(.success(UploadedFile(headers: headers, body: .spool(spool), digest: digest)))
    }
}

extension UploadContext {
    /// Runs work with a spool on a disk thread, and calls `then` on the event loop.
    func onDisk<Value: Sendable>(
        _ work: @escaping @Sendable () throws -> Value,
        then: @escaping (Result<Value, NeedleError>) -> Void
    ) {
        exchange.loop.run(work, on: handler.directories[volume].disk) { [volume] result in
            then(
                result.mapError { error -> NeedleError in
                    // An error that is neither `PoolBusy` nor a `NeedleError` means that the pool
                    // has stopped.
                    guard error is PoolBusy else {
                        return error as? NeedleError ?? .closed(volume.id)
                    }
                    return volume.monitor?.stall.map { .io($0) } ?? .overloaded(volume.id)
                })
        }
    }
}
