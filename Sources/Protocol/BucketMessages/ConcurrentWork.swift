extension Array where Element: Sendable {
    /// Works on `window` items at a time; after an outage the rest fail too, instead of each waiting for it.
    package func mapConcurrently<Value: Sendable>(
        window: Int, _ work: @escaping @Sendable (Element) async throws -> Value
    ) async -> [Result<Value, any Error>] {
        await withTaskGroup(of: (Int, Result<Value, any Error>).self) { group in
            let skipped = BucketError(.unavailable, "the bucket is unavailable: try again")
            var results = [Result<Value, any Error>](repeating: .failure(skipped), count: count)
            for (index, item) in enumerated() {
                // Once the window is full, each new item waits for an earlier one.
                if index >= window, let (done, result) = await group.next() {
                    results[done] = result
                    if result.isTemporaryFailure { break }
                }
                group.addTask {
                    do {
                        let value = try await work(item)
                        return (index, .success(value))
                    } catch {
                        return (index, .failure(error))
                    }
                }
            }
            for await (done, result) in group { results[done] = result }
            return results
        }
    }
}

extension Result where Failure == any Error {
    /// Whether this is a failure that ``BucketError/isTemporary``.
    package var isTemporaryFailure: Bool {
        if case .failure(let error as BucketError) = self { error.isTemporary } else { false }
    }
}
