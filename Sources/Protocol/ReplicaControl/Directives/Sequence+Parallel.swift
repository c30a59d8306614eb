extension Sequence where Element: Sendable {
    /// Runs `body` concurrently for all elements, and returns the results in element order.
    package func inParallel<R: Sendable>(
        _ body: @escaping @Sendable (Element) async throws(StepError) -> R
    ) async -> [Result<R, StepError>] {
        await withTaskGroup(of: (Int, Result<R, StepError>).self) { group in
            for (index, element) in enumerated() {
                group.addTask {
                    do throws(StepError) {
                        let value = try await body(element)
                        return (index, .success(value))
                    } catch {
                        return (index, .failure(error))
                    }
                }
            }
            var results: [(Int, Result<R, StepError>)] = []
            for await result in group { results.append(result) }
            return results.sorted { $0.0 < $1.0 }.map(\.1)
        }
    }
}
