import Model
import ReplicaControl
import Testing

@testable import Volume

/// Which answers of a master stop a server from serving SeaweedFS's shards.
@Suite struct UnconvertedLookupTests {
    private struct Master: FakeMaster {
        let answer: Result<[String], PeerError>

        func addresses(of volume: VolumeID) async throws(PeerError) -> [String] { try answer.get() }
    }

    private func ports(_ answer: Result<[String], PeerError>) async throws -> [Int] {
        try await ServerUnconvertedEnvironment.servers(of: 1, accordingTo: Master(answer: answer))
            .map(\.port)
    }

    @Test func anOutageMeansThatNoServerServesTheVolume() async throws {
        var outage = PeerError(.failed, "no connected server")
        outage.isOutage = true
        #expect(try await ports(.failure(outage)) == [])
        #expect(try await ports(.success(["holder:8080"])) == [8080])
    }

    @Test func aMasterThatDoesNotKnowTheVolumeDecidesNothing() async {
        await #expect(throws: StepError.self) { try await ports(.success([])) }
        await #expect(throws: PeerError.self) {
            try await ports(.failure(PeerError(.failed, "no heartbeats yet")))
        }
    }
}
