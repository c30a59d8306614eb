/// Works on the items of a sequence concurrently, but on at most `width` of them at a time.
///
/// The sequence is read, and results are delivered, on the caller's task. Cancelling that task cancels
/// the work, but only `mayStart` keeps further items from starting.
package enum Window {
    /// Delivers each result as soon as it is there, so that a slow item delays no other.
    ///
    /// After an error, or once `mayStart` returns false, no other item starts. Those that are under way
    /// finish and are delivered, and then the first error is thrown.
    package nonisolated(nonsending) static func run<Item: Sendable, Value: Sendable, Failure>(
        _ items: some Sequence<Item>, width: Int, while mayStart: () -> Bool = { true },
        work: @escaping @Sendable (Item) async throws(Failure) -> Value,
        deliver: (Value) -> Void = { _ in }
    ) async throws(Failure) {
        var rest = items.makeIterator()
        var hasEnded = false
        try await run(width: width, work: work, deliver: deliver) {
            let item = !hasEnded && mayStart() ? rest.next() : nil
            hasEnded = item == nil
            return item
        }
    }

    /// Delivers the results in the order of the items; at most four times `width` await delivery.
    package nonisolated(nonsending) static func inOrder<Item: Sendable, Value: Sendable>(
        _ items: some Sequence<Item>, width: Int, work: @escaping @Sendable (Item) async -> Value,
        deliver: (Value) -> Void
    ) async {
        var rest = items.makeIterator()
        var started = 0
        var delivered = 0
        var finished: [Int: Value] = [:]
        await run(width: width) { (number: Int, item: Item) -> (Int, Value) in
            let value = await work(item)
            return (number, value)
        } deliver: { number, value in
            finished[number] = value
            while let next = finished.removeValue(forKey: delivered) {
                deliver(next)
                delivered += 1
            }
        } next: {
            guard started < delivered + 4 * max(width, 1), let item = rest.next() else {
                return nil
            }
            started += 1
            return (started - 1, item)
        }
    }

    /// Asks `next` whenever there is room, until it has no item and none is under way.
    private nonisolated(nonsending) static func run<Item: Sendable, Value: Sendable, Failure>(
        width: Int, work: @escaping @Sendable (Item) async throws(Failure) -> Value,
        deliver: (Value) -> Void, next: () -> Item?
    ) async throws(Failure) {
        var failure: Failure?
        await withTaskGroup(of: Result<Value, Failure>.self) { group in
            var running = 0
            while true {
                while running < max(width, 1), failure == nil, let item = next() {
                    running += 1
                    group.addTask {
                        do throws(Failure) {
                            let value = try await work(item)
                            return .success(value)
                        } catch {
                            return .failure(error)
                        }
                    }
                }
                guard let result = await group.next() else { return }
                running -= 1
                switch result {
                case .success(let value): deliver(value)
                case .failure(let error): failure = failure ?? error
                }
            }
        }
        if let failure { throw failure }
    }
}
