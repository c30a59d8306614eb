import Bytes
public import Model

extension Volume {
    /// Puts and removals that ``Volume/commit(_:)`` writes in order, with one sync.
    ///
    /// A batch holds a copy of each value.
    public struct Batch: Sendable {
        /// The largest number of changes in a batch.
        public static let maximumCount = 1 << 18
        /// The largest total size of a batch's values.
        public static let maximumBytes = 1 << 30

        private var earlierSteps: [ChangeGroup.Step] = []
        /// The puts that follow `earlierSteps`.
        private var smallPuts = SmallPuts()
        var hasMetadata = false
        /// The reason why the first unacceptable change was left out.
        var refusal: NeedleError?
        /// The total size of the values.
        public private(set) var byteCount = 0

        /// Creates an empty batch.
        public init() {}

        /// The number of changes.
        public var count: Int { changeCount }
        private var changeCount = 0

        var steps: [ChangeGroup.Step] {
            smallPuts.puts.isEmpty ? earlierSteps : earlierSteps + [.puts(smallPuts)]
        }

        /// Adds a put; ``Volume/commit(_:)`` throws if it cannot be stored.
        public mutating func put(
            _ bytes: some Collection<UInt8>, at key: NeedleKey, cookie: UInt32 = 0,
            metadata: Metadata = Metadata()
        ) {
            add(bytes.count, key, cookie, metadata) { $0.writeBytes(bytes) }
        }

        /// Adds a put of the bytes of a span.
        public mutating func put(
            _ bytes: RawSpan, at key: NeedleKey, cookie: UInt32 = 0, metadata: Metadata = Metadata()
        ) {
            add(bytes.byteCount, key, cookie, metadata) { $0.writeBytes(bytes) }
        }

        /// Adds a removal, which does nothing if the key has no value by then.
        public mutating func removeValue(at key: NeedleKey, cookie: UInt32 = 0) {
            guard admit(0) else { return }
            append(ChangeGroup.Change(key: key, cookie: cookie, content: nil))
        }

        private mutating func add(
            _ length: Int, _ key: NeedleKey, _ cookie: UInt32, _ metadata: Metadata,
            copy: (inout ByteBuffer) -> Void
        ) {
            guard admit(length) else { return }
            do throws(NeedleError) {
                try metadata.checkValue(length: length, key: key, cookie: cookie)
                if length < SmallPuts.valueLimit, metadata.isEmpty {
                    smallPuts.append(key, cookie: cookie, copy)
                    changeCount += 1
                } else {
                    var bytes = ByteBuffer()
                    copy(&bytes)
                    var content = try metadata.content(.bytes(bytes))
                    // The copy is still in the processor's cache.
                    content.checksum = content.body.checksum
                    append(ChangeGroup.Change(key: key, cookie: cookie, content: content))
                    hasMetadata = hasMetadata || !metadata.isEmpty
                }
                byteCount += length
            } catch {
                refusal = .invalid("key \(key) of the batch: \(error)")
            }
        }

        private mutating func append(_ change: ChangeGroup.Change) {
            if !smallPuts.puts.isEmpty {
                earlierSteps.append(.puts(exchange(&smallPuts, with: SmallPuts())))
            }
            earlierSteps.append(.change(change))
            changeCount += 1
        }

        private mutating func admit(_ length: Int) -> Bool {
            if refusal == nil, count == Self.maximumCount || length > Self.maximumBytes - byteCount
            {
                refusal = .invalid(
                    "a batch holds at most \(Self.maximumCount) changes and \(Self.maximumBytes) "
                        + "bytes: split it")
            }
            return refusal == nil
        }
    }

    /// Applies the changes of a batch in order, with one sync.
    ///
    /// On return, all changes are as durable as a single put. A batch is not a transaction: if the
    /// process or the machine stops earlier, any of its changes may survive, each whole or not at
    /// all.
    ///
    /// Nothing is written if the batch exceeds its limits or has a value that cannot be stored. If
    /// the volume refuses a change, such as one with a wrong cookie, the earlier changes are
    /// committed and the later ones are not.
    public func commit(_ batch: Batch) async throws(NeedleError) {
        if let refusal = batch.refusal { throw refusal }
        if batch.hasMetadata { try requireMetadataSupport() }
        guard batch.count > 0 else { return }
        let size = batch.byteCount + batch.count * OperationQueue.overheadBytes
        await admission.enter(size)
        defer { admission.leave(size) }
        try await submit {
            committer.enqueue(ChangeGroup(batch.steps, completion: $0), for: self)
        }
    }
}

extension ByteBuffer {
    init(copying bytes: RawSpan) {
        self.init()
        writeBytes(bytes)
    }
}
