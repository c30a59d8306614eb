extension Task where Failure == Never {
    /// Returns the task's result, or cancels the task and returns `nil` once `limit` has passed.
    ///
    /// This does not wait for the cancelled task, as a task group would. An HTTP request ignores
    /// cancellation, and its own timeout covers neither the dial nor the TLS handshake.
    package func value(within limit: Duration) async -> Success? {
        let (results, feed) = AsyncStream.makeStream(of: Success.self)
        let timer = Task<Void, any Error> {
            try await Task<Never, Never>.sleep(for: limit)
            feed.finish()
        }
        defer {
            timer.cancel()
            cancel()
        }
        Task<Void, Never> { feed.yield(await value) }
        return await results.first { _ in true }
    }
}
