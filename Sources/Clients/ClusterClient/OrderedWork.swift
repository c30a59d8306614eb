/// Concurrent work whose results are used in order.
package enum OrderedWork {
    /// Processes items concurrently, and delivers the results in the order of the items.
    ///
    /// At most `parallel` items run at once, and at most four times as many await delivery.
    package static func run<Items: Sequence, Result: Sendable>(
        _ items: Items, parallel: Int, work: @escaping @Sendable (Items.Element) async -> Result,
        deliver: (Result) -> Void
    ) async where Items.Element: Sendable {
        let window = parallel * 4
        var rest = items.makeIterator()
        var started = 0
        var delivered = 0
        var running = 0
        var finished: [Int: Result] = [:]
        await withTaskGroup(of: (Int, Result).self) { group in
            func startMore() {
                while running < parallel, started < delivered + window, let item = rest.next() {
                    let number = started
                    group.addTask {
                        let result = await work(item)
                        return (number, result)
                    }
                    started += 1
                    running += 1
                }
            }
            startMore()
            while let (number, result) = await group.next() {
                running -= 1
                finished[number] = result
                while let next = finished.removeValue(forKey: delivered) {
                    deliver(next)
                    delivered += 1
                }
                startMore()
            }
        }
    }
}
