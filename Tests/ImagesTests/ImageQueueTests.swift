import Testing

@testable import Images

/// Whose task a free worker gets.
@Suite struct ImageQueueTests {
    private struct Bench {
        var queue: ImageQueue<String>
        private var lastID: UInt64 = 0

        init(workers: Int) {
            var limits = ImageLimits()
            limits.queuedTasks = 3
            limits.queuedTasksOfGroup = 5
            queue = ImageQueue(workers: workers, limits: limits)
        }

        /// Queues a task for a caller such as `public a`, and returns its id unless it is refused.
        @discardableResult
        mutating func add(_ name: String, hasLeft: Bool = false) -> UInt64? {
            lastID += 1
            return queue.add(name, as: lastID, for: Self.waiter(name, hasLeft: hasLeft))
                ? lastID : nil
        }

        static func waiter(_ name: String, hasLeft: Bool = false) -> ImageQueue<String>.Waiter {
            let group = name.prefix { $0 != " " }
            return (
                ImageCaller(group: group, client: name, isPublic: group != "key") { hasLeft },
                { _ in }
            )
        }

        /// Runs the queued tasks one by one, and returns their order.
        mutating func drain() -> [String] {
            var order: [String] = []
            while let (id, name) = queue.start() {
                order.append(name)
                _ = queue.finish(id)
            }
            return order
        }
    }

    @Test func groupsTakeTurnsAndSoDoTheirClients() {
        var bench = Bench(workers: 1)
        for name in ["public a", "public a", "public a", "public b", "key", "key"] {
            bench.add(name)
        }
        #expect(bench.drain() == ["public a", "key", "public b", "key", "public a", "public a"])
    }

    @Test func publicCallersTogetherLeaveOneWorker() {
        var bench = Bench(workers: 3)
        for name in ["public a", "url a", "public b", "url b"] { bench.add(name) }
        #expect((0..<3).map { _ in bench.queue.start()?.job } == ["public a", "url a", nil])
        bench.add("key")
        #expect(bench.queue.start()?.job == "key")
        #expect(bench.queue.start() == nil)
    }

    @Test func aSignedRequestSpeedsUpTheTaskThatItShares() throws {
        var bench = Bench(workers: 2)
        bench.add("public a")
        let added = bench.add("public b")
        let shared = try #require(added)
        #expect(bench.queue.start()?.job == "public a")
        #expect(bench.queue.start() == nil)
        let hasJoined = bench.queue.join(shared, as: Bench.waiter("key"))
        #expect(hasJoined && bench.queue.start()?.id == shared)
        #expect(bench.queue.finish(shared).count == 2)
    }

    @Test func aFullQueueRefusesOnlyItsOwnCallers() {
        var bench = Bench(workers: 1)
        let names = ["a", "a", "a", "a", "b", "b", "c"].map { "public \($0)" } + ["url a", "key"]
        #expect(
            names.map { bench.add($0) != nil } == [
                true, true, true, false, true, true, false, true, true,
            ])
    }

    @Test func aTaskIsAbandonedOnceAllItsCallersHaveLeft() {
        var bench = Bench(workers: 1)
        let ids = [
            bench.add("public a", hasLeft: true), bench.add("public a", hasLeft: true),
            bench.add("key"),
        ]
        _ = bench.queue.join(ids[1] ?? 0, as: Bench.waiter("public b"))
        #expect(bench.queue.abandoned == [ids[0]])
    }
}
