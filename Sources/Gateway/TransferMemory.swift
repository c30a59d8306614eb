import Locks

/// Limits the memory that all transfers of a gateway hold.
final class TransferMemory: Sendable {
    /// What one request has reserved, which returns when the request releases it.
    final class Share {
        private let memory: TransferMemory
        private var bytes: UInt64 = 0
        /// Requests without a signature leave a quarter, so that a popular object cannot stop uploads.
        var isSigned = false

        init(of memory: TransferMemory) { self.memory = memory }

        deinit { memory.used.withLock { [bytes] in $0 -= bytes } }

        func take(_ count: UInt64) throws {
            // Large transfers leave a tenth, so that slow ones cannot keep small ones out.
            let all = isSigned ? TransferMemory.limit : TransferMemory.limit / 4 * 3
            let limit = count > 64 << 10 ? all / 10 * 9 : all
            try memory.used.withLock { used in
                guard used + count <= limit else {
                    throw S3Error(503, "SlowDown", "the gateway has too many transfers")
                }
                used += count
            }
            bytes += count
        }
    }

    private static let limit: UInt64 = 1 << 30

    private let used = Mutex<UInt64>(0)

    /// The most bytes that a new download reads at a time, which are few once many transfers run.
    var pieceLimit: UInt64 { used.withLock { $0 } < Self.limit / 8 ? .max : 256 << 10 }
}
