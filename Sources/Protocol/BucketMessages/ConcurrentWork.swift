import Model

extension Array where Element: Sendable {
    /// Works on `window` items at a time; after an outage the rest fail too, instead of each waiting for it.
    package func mapConcurrently<Value: Sendable>(
        window: Int, _ work: @escaping @Sendable (Element) async throws -> Value
    ) async -> [Result<Value, any Error>] {
        let skipped = BucketError(.unavailable, "the bucket is unavailable: try again")
        var results = [Result<Value, any Error>](repeating: .failure(skipped), count: count)
        var hasOutage = false
        await Window.run(indices, width: window, while: { !hasOutage }) {
            index -> (Int, Result<Value, any Error>) in
            do {
                let value = try await work(self[index])
                return (index, .success(value))
            } catch {
                return (index, .failure(error))
            }
        } deliver: { index, result in
            results[index] = result
            if result.isTemporaryFailure { hasOutage = true }
        }
        return results
    }
}

extension Result where Failure == any Error {
    /// Whether this is a failure that ``BucketError/isTemporary``.
    package var isTemporaryFailure: Bool {
        if case .failure(let error as BucketError) = self { error.isTemporary } else { false }
    }
}
