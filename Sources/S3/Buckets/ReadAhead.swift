import Bytes
import Locks

/// Bytes that are fetched before their one reader asks for them.
final class ReadAhead: Sendable {
    private struct State {
        var result: Result<ByteBuffer, any Error>?
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Mutex(State())
    /// The memory of the bytes, which returns once both the fetch and the reader have let go of this.
    private let loan: MemoryLoan

    init(
        in environment: any BucketEnvironment, _ loan: MemoryLoan,
        _ fetch: @escaping @Sendable () async throws -> ByteBuffer
    ) {
        self.loan = loan
        environment.spawn { [self] in
            do {
                let bytes = try await fetch()
                end(.success(bytes))
            } catch {
                end(.failure(error))
            }
        }
    }

    private func end(_ result: Result<ByteBuffer, any Error>) {
        state.withLock { state in
            state.result = result
            return state.waiter.take()
        }?.resume()
    }

    /// Waits for the fetch, or returns `nil` if it has failed earlier, since its cause may have passed.
    func bytes() async throws -> ByteBuffer? {
        if let result = state.withLock({ $0.result }) { return try? result.get() }
        await withCheckedContinuation { (waiter: CheckedContinuation<Void, Never>) in
            let hasEnded = state.withLock { state in
                if state.result == nil { state.waiter = waiter }
                return state.result != nil
            }
            if hasEnded { waiter.resume() }
        }
        return try state.withLock { $0.result }?.get()
    }
}
