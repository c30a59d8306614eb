import Bytes
import Model

/// Writes and deletes that wait for the commit thread.
struct OperationQueue {
    static let maximumCount = 16_384
    /// The maximum number of bytes that queued operations hold in memory.
    static let maximumBytes = 64 << 20
    /// The bytes charged for a write in addition to its body.
    static let overheadBytes = 256
    /// The capacity of the largest array of operations that is kept for reuse.
    static let maximumSpareCount = 64

    var operations: [Operation] = []
    var bytes = 0
    /// The number of queued operations that may block, and so cannot run on the caller's thread.
    var blockingCount = 0
    /// Whether any queued operation ``Operation/isLong``.
    private var hasLongCopy = false
    /// Whether a thread is draining the queue, or is about to.
    var isScheduled = false
    var isClosed = false

    /// Adds an operation, or returns `false` if the queue is full or closed.
    ///
    /// `isInline` says that the operation does not block, and so may run on the caller's thread.
    /// ``Operation/exclusive(_:)`` closures are always accepted, because the engine issues few.
    mutating func append(_ operation: Operation, isInline: Bool) -> Bool {
        if case .exclusive = operation {
            operations.append(operation)
            blockingCount += 1
            return true
        }
        guard !isClosed, operations.count < OperationQueue.maximumCount,
            bytes + operation.bytesInMemory <= OperationQueue.maximumBytes
                || operations.isEmpty
        else { return false }
        bytes += operation.bytesInMemory
        if !isInline { blockingCount += 1 }
        if operation.isLong { hasLongCopy = true }
        operations.append(operation)
        return true
    }

    /// Removes and returns the writes and deletes, leaving exclusive operations queued.
    mutating func takeChanges() -> [Operation] {
        var all: [Operation] = []
        takeAll(into: &all)
        operations = all.filter(\.isExclusive)
        blockingCount = operations.count
        return all.filter { !$0.isExclusive }
    }

    /// Like ``takeAll(into:)``, but takes at most one long copy, and puts it last.
    ///
    /// A short change thus waits for one large upload, and not for all. It never overtakes
    /// exclusive work, or a change of its own key.
    mutating func takeRound(into taken: inout [Operation]) {
        guard hasLongCopy else { return takeAll(into: &taken) }
        var all: [Operation] = []
        takeAll(into: &all)
        var waitingKeys: Set<NeedleKey> = []
        var isBarred = false
        for operation in all {
            if operation.isExclusive, !operations.isEmpty { isBarred = true }
            let key = operation.key
            if isBarred || operation.isLong || key.map(waitingKeys.contains) == true {
                operations.append(operation)
                if let key { waitingKeys.insert(key) }
            } else {
                taken.append(operation)
            }
        }
        taken.append(operations.removeFirst())
        bytes = operations.reduce(0) { $0 + $1.bytesInMemory }
        blockingCount = operations.count
        hasLongCopy = operations.contains(where: \.isLong)
    }

    /// Moves all operations into the empty array `taken`, and reuses that array's memory.
    mutating func takeAll(into taken: inout [Operation]) {
        precondition(taken.isEmpty, "operations would be queued a second time")
        bytes = 0
        blockingCount = 0
        hasLongCopy = false
        // Return early, so that polling an empty queue does not reallocate the array.
        guard !operations.isEmpty else { return }
        swap(&operations, &taken)
        operations.reserveCapacity(16)
    }
}

/// A unit of work for the commit thread; payloads are boxed so that it fits in one word.
enum Operation: Sendable {
    case write(Write)
    indirect case delete(Delete)
    indirect case copy(Copy)
    /// A closure that runs between batches.
    indirect case exclusive(@Sendable () -> Void)

    /// A queued write, which is a class so that moving it between arrays copies only a reference.
    final class Write: Sendable {
        let key: NeedleKey
        let cookie: UInt32
        let content: NeedleContent
        let bytesInMemory: Int
        let isLong: Bool
        let checksum: UInt32
        let forceSync: Bool
        /// Whether the write should bypass the page cache; see ``CacheBypass``.
        let isUncached: Bool
        let condition: NeedleCondition?
        /// Whether a file that cannot be read is replaced whatever the condition says.
        let replacesDamage: Bool
        /// The file's old record, if the write was postponed to read it from a thin replica's base.
        let baseRecord: BaseRecord?
        let completion: @Sendable (Result<WriteReceipt, NeedleError>) -> Void

        init(
            key: NeedleKey, cookie: UInt32, content: NeedleContent, checksum: UInt32,
            forceSync: Bool, isUncached: Bool = false, condition: NeedleCondition?,
            replacesDamage: Bool = false, baseRecord: BaseRecord? = nil,
            completion: @escaping @Sendable (Result<WriteReceipt, NeedleError>) -> Void
        ) {
            self.key = key
            self.cookie = cookie
            bytesInMemory =
                if case .bytes(let buffer) = content.body {
                    buffer.readableBytes + OperationQueue.overheadBytes
                } else { 64 }
            isLong = content.body.length > CommitBatch.bytes
            self.content = content
            self.checksum = checksum
            self.forceSync = forceSync
            self.isUncached = isUncached
            self.condition = condition
            self.replacesDamage = replacesDamage
            self.baseRecord = baseRecord
            self.completion = completion
        }

        /// The same write without its condition.
        var unconditional: Write {
            Write(
                key: key, cookie: cookie, content: content, checksum: checksum,
                forceSync: forceSync, condition: nil, completion: completion)
        }
    }

    struct Delete: Sendable {
        let key: NeedleKey
        let cookie: UInt32
        let condition: NeedleCondition?
        /// The file's record, if the delete was postponed to read it from a thin replica's base.
        var baseRecord: BaseRecord?
        let completion: @Sendable (Result<UInt32, NeedleError>) -> Void
    }

    /// See ``Volume/apply(copy:expecting:completion:)``.
    struct Copy: Sendable {
        let change: ReconciledChange
        let expected: [UInt64]
        let completion: @Sendable (Result<Void, NeedleError>) -> Void

        var body: NeedleContent.Body? {
            if case .write(_, _, let content, _) = change { content.body } else { nil }
        }
    }

    /// The bytes that the operation counts against the queue's limit; a flat 64 without a body in
    /// memory.
    var bytesInMemory: Int {
        if case .write(let write) = self { return write.bytesInMemory }
        guard case .copy(let copy) = self, case .bytes(let buffer)? = copy.body else { return 64 }
        return buffer.readableBytes + OperationQueue.overheadBytes
    }

    /// The length of the data to store; `nil` for a delete.
    var dataLength: UInt64? {
        switch self {
        case .write(let write): write.content.body.length
        case .copy(let copy): copy.body?.length
        case .delete, .exclusive: nil
        }
    }

    /// Whether the operation is a client's write that is larger than a whole batch of others.
    var isLong: Bool { if case .write(let write) = self { write.isLong } else { false } }

    var key: NeedleKey? {
        switch self {
        case .write(let write): write.key
        case .delete(let delete): delete.key
        case .copy(let copy): copy.change.key
        case .exclusive: nil
        }
    }

    var isExclusive: Bool { if case .exclusive = self { true } else { false } }

    func fail(_ error: NeedleError) {
        switch self {
        case .write(let write): write.completion(.failure(error))
        case .delete(let delete): delete.completion(.failure(error))
        case .copy(let copy): copy.completion(.failure(error))
        case .exclusive: preconditionFailure("exclusive work is always accepted")
        }
    }
}
