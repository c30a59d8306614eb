import HTTPClient
import Testing

@Suite(.timeLimit(.minutes(1))) struct TaskLimitTests {
    @Test func aResultEndsTheWait() async {
        #expect(await Task { 7 }.value(within: .seconds(3600)) == 7)
    }

    @Test func aTaskThatIgnoresCancellationIsLeftBehind() async {
        let (gate, opener) = AsyncStream.makeStream(of: Void.self)
        let task = Task { await Task { for await _ in gate {} }.value }
        let hasEnded = await task.value(within: .milliseconds(10)) != nil
        #expect(!hasEnded && task.isCancelled)
        opener.finish()
    }
}
