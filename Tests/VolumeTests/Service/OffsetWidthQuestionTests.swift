import Model
import Needles
import Testing
import ReplicaControl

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
