import Locks
import Model
import Needles
import RPC
import Testing
import ReplicaControl
import WireMessages

@testable import Volume

@Suite("The build of SeaweedFS")
struct OffsetWidthQuestionTests {
    /// A master of a cluster whose servers have these versions.
    private struct Cluster: FakeMaster {
        let versions: [String]

        func firstVersion<Found: Sendable>(
            _ body: @Sendable (String) -> Found?
        ) async -> Found? { versions.lazy.compactMap(body).first }
    }

    /// A master of a cluster without SeaweedFS, which counts how often it is asked.
    private final class CountingCluster: FakeMaster {
        let questions = Mutex(0)

        func firstVersion<Found: Sendable>(
            _ body: @Sendable (String) -> Found?
        ) async -> Found? {
            questions.withLock { $0 += 1 }
            return nil
        }
    }

    @Test("It is not asked for again with the status of every volume")
    func notRepeated() async throws {
        let master = CountingCluster()
        try await VolumeRPCTests.run(master: master) { remote in
            for _ in 0..<50 {
                _ = try await remote.call {
                    try await $0.unary(
                        VolumeServerPb_VolumeServer.readVolumeFileStatus, .with { $0.volumeID = 3 })
                }
            }
            // A slow machine may need long enough for the question to be due again.
            let asked = master.questions.withLock { $0 }
            #expect((1..<10).contains(asked))
            await remote.fixture.service.learnOffsetWidth()
            #expect(master.questions.withLock { $0 } == asked + 1)
        }
    }

    @Test(
        "It is asked for when no volume tells",
        arguments: [(["0.2.0"], nil), (["0.2.0", "30GB 4.44 "], 16), (["8000GB 4.48 pypi"], 17)])
    func asked(versions: [String], rowBytes: Int?) async throws {
        try await ServiceFixture.run(master: Cluster(versions: versions)) { server in
            _ = try await server.post("/3,01637037d6", [1])
            await server.service.learnOffsetWidth()
            #expect(server.service.store.knowsOffsetWidth == (rowBytes != nil))
            let volume = try #require(server.service.store.volume(3))
            #expect(try volume.legacyIndex().length == UInt64(rowBytes ?? 16))
        }
    }
}
