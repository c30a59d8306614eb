import Bytes
public import Model

/// The calls for values that need not fit in memory.
extension Volume {
    /// Stores the concatenation of `pieces` under a key, holding about 1 MiB in memory.
    ///
    /// A larger value goes through a temporary file, and so needs twice its size on the disk. The
    /// key keeps its old value if `pieces` throws, or if the task is cancelled before they end.
    @discardableResult
    public func put<Pieces: AsyncSequence>(
        contentsOf pieces: Pieces, at key: NeedleKey, cookie: UInt32 = 0,
        metadata: Metadata = Metadata(), if condition: Condition = .always
    ) async throws -> WriteReceipt where Pieces.Element: Collection<UInt8> {
        let (body, inMemory) = try await collect(pieces) {
            try metadata.checkValue(length: $0, key: key, cookie: cookie)
        }
        return try await store(
            Int(body.length), inMemory: inMemory, key, cookie, metadata, condition
        ) { body }
    }

    /// Gathers pieces in memory or in a spool; `check` gets their length so far, and may throw.
    func collect<Pieces: AsyncSequence>(_ pieces: Pieces, check: (Int) throws -> Void) async throws
        -> (body: NeedleContent.Body, inMemory: Int) where Pieces.Element: Collection<UInt8>
    {
        var spool: Spool?
        var buffer = ByteBuffer()
        var length = 0
        for try await piece in pieces {
            if Task.isCancelled { break }
            guard !piece.isEmpty else { continue }
            length += piece.count
            try check(length)
            buffer.writeBytes(piece)
            guard buffer.readableBytes >= environment.pieceBytes else { continue }
            spool = try await append(buffer, to: spool)
            buffer.clear()
        }
        // An `AsyncStream` ends early without an error when its task is cancelled.
        if Task.isCancelled { throw NeedleError.cancelled }
        var body = NeedleContent.Body.bytes(buffer)
        if spool != nil { body = .spool(try await append(buffer, to: spool)) }
        return (body, buffer.readableBytes)
    }

    private func append(_ bytes: ByteBuffer, to spool: Spool?) async throws(NeedleError) -> Spool {
        try await offloaded { () throws(NeedleError) -> Spool in
            let target: Spool
            if let spool { target = spool } else { target = try self.makeSpool() }
            try target.append(bytes)
            return target
        }
    }

    /// Returns the stored bytes in a range of a value, or `nil` if there is no value.
    ///
    /// The range is clamped to the value. See ``ValueReader/bytes(in:)`` for what is read.
    public func value(
        at key: NeedleKey, cookie: UInt32 = 0, range: Range<Int>
    ) async throws(NeedleError) -> [UInt8]? {
        try await reader(at: key, cookie: cookie)?.bytes(in: range)
    }

    /// Opens a value for reading in pieces or ranges, or returns `nil` if there is no value.
    public func reader(
        at key: NeedleKey, cookie: UInt32 = 0
    ) async throws(NeedleError) -> ValueReader? {
        try await findNeedle(key, cookie: cookie, extent: .parts).map {
            ValueReader(volume: self, needle: $0)
        }
    }

    /// The stored bytes of one value, as a sequence of verified pieces of up to 1 MiB.
    ///
    /// A reader keeps its value when the key is replaced or removed. It therefore keeps a vacuum
    /// from freeing the old data file until the reader is released.
    public struct ValueReader: AsyncSequence, Sendable {
        let volume: Volume
        let needle: StoredNeedle

        /// The number of stored bytes.
        public var size: Int { Int(needle.length) }
        /// The metadata of the value.
        public var metadata: Metadata { Metadata(needle) }

        /// Returns the bytes in a range, which is clamped to the value.
        ///
        /// Of a value above 1 MiB, only the 32 KiB blocks that hold the range are read and verified.
        public func bytes(in range: Range<Int>) async throws(NeedleError) -> [UInt8] {
            let part = range.clamped(to: 0..<size)
            let read: @Sendable () throws(NeedleError) -> [UInt8] = {
                [body = needle.body] () throws(NeedleError) in
                Array(
                    try body.read(at: UInt64(part.lowerBound), count: part.count).readableBytesView)
            }
            guard case .file = needle.body else { return try read() }
            return try await volume.offloaded(read)
        }

        /// Starts at the first byte.
        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(reader: self, rest: 0..<size)
        }

        /// Reads each piece when it is asked for.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let reader: ValueReader
            var rest: Range<Int>

            /// The next piece; `nil` at the end, and after an error.
            public mutating func next() async throws(NeedleError) -> [UInt8]? {
                guard !rest.isEmpty else { return nil }
                let unread = rest
                rest = 0..<0
                if Task.isCancelled { throw .cancelled }
                let piece = try await reader.bytes(
                    in: unread.prefix(reader.volume.environment.pieceBytes))
                rest = unread.dropFirst(piece.count)
                return piece
            }
        }
    }
}
