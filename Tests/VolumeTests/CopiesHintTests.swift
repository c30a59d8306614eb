import Model
import Synchronization
import Testing

@testable import Volume

@Suite("What is owed to other servers", .timeLimit(.minutes(2)))
struct CopiesHintTests {
    @Test("All that is owed for a volume is paid before it is deleted, however much it is")
    func last() async throws {
        // nothing is paid in the background
        try await CopiesFixture.run(2) {
            $0.mendSeconds = 3600
        } _: { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            let hintLog = cluster[0].service.copies.hintLog
            let count = HintReplayer.roundLimit + 9
            for key in 1...count {
                hintLog.owe(FileID(volume: 3, key: NeedleKey(key), cookie: 1)) {}
            }
            #expect(hintLog.hintCount == count)
            await cluster[0].service.state.withLock { $0.replayer }?.payLast(3)
            #expect(hintLog.hintCount == 0)
            // nobody can be reached: it ends all the same
            await cluster.stop(1)
            hintLog.owe(FileID(volume: 3, key: 1, cookie: 1)) {}
            await cluster[0].service.state.withLock { $0.replayer }?.payLast(3)
            #expect(hintLog.hintCount == 1)
        }
    }
}
