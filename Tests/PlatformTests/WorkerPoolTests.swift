import Glibc
import Platform
import Locks
import Testing

// Glibc's module leaves this GNU extension out.
@_silgen_name("pthread_getattr_np")
private func getAttributes(_: pthread_t, _: UnsafeMutablePointer<pthread_attr_t>) -> CInt

@Suite struct WorkerPoolTests {
    @Test(.timeLimit(.minutes(1))) func growsToItsLimitAndRefusesBeyondItsQueue() async throws {
        let pool = WorkerPool(name: "test", upTo: 2, waitingLimit: 3)
        let running = Atomic(0)
        let isOpen = Atomic(false)
        let outcomes = Mutex<[String]>([])
        for _ in 0..<2 {
            pool.submit {
                running.add(1, ordering: .relaxed)
                while !isOpen.load(ordering: .relaxed) { usleep(1000) }
            }
        }
        while running.load(ordering: .relaxed) < 2 { try await Task.sleep(for: .milliseconds(1)) }
        let job: @Sendable ((any Error)?) -> Void = { refusal in
            outcomes.withLock { $0.append(refusal.map { "\($0)" } ?? "ran") }
        }
        pool.submit { job(nil) }
        for _ in 0..<3 { pool.schedule(job) }
        pool.refuseJobs("stalled")
        pool.schedule(job)
        pool.refuseJobs(nil)
        pool.schedule(job)
        #expect(pool.load == (waiting: 2, refused: 4))
        isOpen.store(true, ordering: .relaxed)
        pool.shutdown()
        let full = "3 requests are waiting for the same disk, try again"
        #expect(outcomes.withLock { $0 } == [full, "stalled", "stalled", "stalled", "ran", "ran"])
    }

    @Test func runsEverythingInOrderOnOneThread() {
        let pool = WorkerPool(name: "test", count: 1)
        let seen = Mutex<[Int]>([])
        for number in 0..<5000 { pool.submit { seen.withLock { $0.append(number) } } }
        pool.shutdown()
        #expect(seen.withLock { $0 } == Array(0..<5000))
    }

    @Test func nothingIsForgottenAfterTheEnd() {
        let pool = WorkerPool(name: "test", count: 2)
        let count = Atomic<Int>(0)
        for _ in 0..<1000 { pool.submit { count.add(1, ordering: .relaxed) } }
        pool.shutdown()
        pool.shutdown()
        pool.submit { count.add(1, ordering: .relaxed) }
        #expect(count.load(ordering: .relaxed) == 1001)
    }

    @Test(.timeLimit(.minutes(1))) func aDroppedPoolLeavesNoThreadToBeJoined() async {
        let isDropped = Atomic(false)
        let state = await withCheckedContinuation { continuation in
            var pool: WorkerPool? = WorkerPool(name: "test", count: 1)
            pool?.submit {
                while !isDropped.load(ordering: .acquiring) { usleep(1000) }
                let attributes = UnsafeMutablePointer<pthread_attr_t>.allocate(capacity: 1)
                defer { unsafe attributes.deallocate() }
                var state: CInt = -1
                if unsafe getAttributes(pthread_self(), attributes) == 0 {
                    unsafe pthread_attr_getdetachstate(attributes, &state)
                    unsafe pthread_attr_destroy(attributes)
                }
                continuation.resume(returning: state)
            }
            pool = nil
            isDropped.store(true, ordering: .releasing)
        }
        #expect(state == CInt(PTHREAD_CREATE_DETACHED))
    }

    @Test func jobsMaySubmitJobs() {
        let pool = WorkerPool(name: "test", count: 2)
        let left = Mutex(100)
        let done = Mutex(false)
        @Sendable func step() {
            let more = left.withLock { left in
                left -= 1
                return left > 0
            }
            if more { pool.submit(step) } else { done.withLock { $0 = true } }
        }
        pool.submit(step)
        var rounds = 0
        while !done.withLock({ $0 }), rounds < 100_000 {
            usleep(100)
            rounds += 1
        }
        pool.shutdown()
        #expect(done.withLock { $0 })
    }

    @Test func withoutThreadsJobsRunAtOnce() {
        let pool = WorkerPool(name: "test", count: 0)
        let thread = pthread_self()
        let here = Mutex(false)
        pool.submit { here.withLock { $0 = pthread_equal(thread, pthread_self()) != 0 } }
        #expect(here.withLock { $0 })
    }
}
