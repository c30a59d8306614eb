import Locks

/// Limits the memory that all transfers of a gateway hold.
final class TransferMemory: Sendable {
    /// What one request has reserved, which returns when the request releases it.
    final class Share {
        private let memory: TransferMemory
        private var bytes: UInt64 = 0

        init(of memory: TransferMemory) { self.memory = memory }

        deinit { memory.used.withLock { [bytes] in $0 -= bytes } }

        func take(_ count: UInt64) throws {
            // Large transfers leave a tenth, so that slow ones cannot keep small ones out.
            let limit = count > 64 << 10 ? TransferMemory.limit / 10 * 9 : TransferMemory.limit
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
}
