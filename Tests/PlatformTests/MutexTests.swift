import Glibc
import Locks
import Platform
import Testing

@Suite(.timeLimit(.minutes(2))) struct MutexTests {
    @Test func contendingThreadsLoseNoUpdateAndRarelySleep() {
        let count = Mutex(0)
        let sleeps = Atomic(0)
        let threads = (0..<8).map { _ in
            SystemThread.start(name: "contender") {
                for round in 0..<50_000 {
                    count.withLock { count in
                        let before = count
                        // The pause makes the others queue, which would start a convoy.
                        if round == 0 { usleep(2000) }
                        count = before + 1
                    }
                }
                var usage = rusage()
                let ownThread: CInt = 1
                _ = unsafe getrusage(ownThread, &usage)
                sleeps.add(usage.ru_nvcsw, ordering: .relaxed)
            }
        }
        for thread in threads { thread.join() }
        let total = count.withLock { $0 }
        let slept = sleeps.load(ordering: .relaxed)
        #expect(total == 400_000)
        #expect(slept < 100_000)
    }
}
