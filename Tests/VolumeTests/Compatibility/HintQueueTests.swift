import Model
import Testing

@testable import Volume

@Suite struct HintQueueTests {
    @Test func theChangesThatWaitForOneFileAreLimited() async throws {
        try await ServiceFixture.run { server async throws in
            let hintLog = server.service.compatibility.hintLog
            let id = FileID(volume: 3, key: 1, cookie: 9)
            func refusal(_ id: FileID) -> String? {
                if case .refused(let text) = hintLog.begin(id, start: { _ in }) {
                    text
                } else {
                    nil
                }
            }
            guard case .started(let slot) = hintLog.begin(id, start: { _ in }) else {
                Issue.record("the first change did not start")
                return
            }
            for _ in 0..<HintLog.waiterLimit { #expect(refusal(id) == nil) }
            #expect(refusal(id) == "too many changes are waiting for this file (1024): try again")
            #expect(refusal(FileID(volume: 3, key: 2, cookie: 9)) == nil)
            hintLog.end(id, slot)
            #expect(refusal(id) == nil)
        }
    }
}
