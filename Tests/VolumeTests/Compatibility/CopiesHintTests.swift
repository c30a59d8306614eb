import Model
import Needles
import Replication
import Synchronization
import Testing

@testable import Volume

@Suite("What is pending for other servers", .timeLimit(.minutes(2)))
struct CopiesHintTests {
    @Test("All that is pending for a volume is replayed before it is deleted, however much it is")
    func last() async throws {
        // nothing is replayed in the background
        try await CopiesFixture.run(2) {
            $0.hintReplaySeconds = 3600
        } _: { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            let hintLog = cluster[0].service.compatibility.hintLog
            let count = HintReplayer.roundLimit + 9
            for key in 1...count {
                hintLog.recordHint(for: FileID(volume: 3, key: NeedleKey(key), cookie: 1)) {}
            }
            #expect(hintLog.hintCount == count)
            await cluster[0].service.compatibility.replayer.replayBeforeDelete(3)
            #expect(hintLog.hintCount == 0)
            // nobody can be reached: it ends all the same
            await cluster.stop(1)
            hintLog.recordHint(for: FileID(volume: 3, key: 1, cookie: 1)) {}
            await cluster[0].service.compatibility.replayer.replayBeforeDelete(3)
            #expect(hintLog.hintCount == 1)
        }
    }

    @Test("A replayed file with a TTL keeps its append time, to a millisecond")
    func keepsAppendTime() async throws {
        try await CopiesFixture.run(2) {
            $0.hintReplaySeconds = 3600
        } _: { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            let id = FileID(volume: 3, key: 1, cookie: 1)
            let response = try await cluster[0].post("/\(id)?type=replicate&ttl=1h", [1])
            #expect(response.status == 201)
            cluster[1].service.replicas.follow(.catalog(authority: 1))
            cluster[0].service.compatibility.hintLog.recordHint(for: id) {}
            await cluster[0].service.compatibility.replayer.replayBeforeDelete(3)
            let times = try (0..<2).map {
                try cluster[$0].service.store.volume(3)?.read(id.key, cookie: id.cookie)?
                    .appendedAtNanoseconds
            }
            let first = try #require(times[0])
            let copied = try #require(times[1])
            #expect((first..<first + 1_000_000).contains(copied))
        }
    }
}
