import Glibc
import Synchronization
import Testing

@testable import Platform

@Suite(.timeLimit(.minutes(1))) struct LogQueueTests {
    @Test func aBlockedLogKeepsTheFirstLinesAndCountsTheRest() async throws {
        var ends: [CInt] = [0, 0]
        try #require(unsafe pipe(&ends) == 0)
        defer { for end in ends { close(end) } }
        _ = fcntl(ends[0], F_SETFL, O_NONBLOCK)
        let dropped = Atomic(0)
        let queue = LogQueue(patience: .milliseconds(10), capacity: 10_000) { [end = ends[1]] in
            _ = Descriptor.writeAll($0, to: end)
        } reportDrops: {
            dropped.add($0, ordering: .relaxed)
        }
        // These lines exceed the pipe and the queue together, and nobody reads yet.
        let lines = (0..<200).map { [UInt8](repeating: UInt8($0), count: 1000) }
        for line in lines { queue.write(line) }

        var received: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 4096)
        while received.count / 1000 + dropped.load(ordering: .relaxed) < lines.count {
            let count = unsafe read(ends[0], &buffer, buffer.count)
            received += buffer.prefix(max(0, count))
            try await Task.sleep(for: .milliseconds(1))
        }
        #expect(dropped.load(ordering: .relaxed) > 100)
        #expect(received.starts(with: lines.prefix(10).joined()))
        #expect(received == received.sorted() && received.count % 1000 == 0)
    }
}
