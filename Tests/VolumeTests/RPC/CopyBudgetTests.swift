import Model
import Needles
import PeerCalls
import RPC
import Synchronization
import Testing
import WireMessages

@testable import Volume

/// How the source of a copy spends its maintenance budget.
@Suite(.timeLimit(.minutes(2))) struct CopyBudgetTests {
    @Test("What was appended since a copy began is sent outside the budget", arguments: [0, 8])
    func budget(offset: UInt64) async throws {
        try await VolumeRPCTests.run { source in
            let bytes = (0..<300_000).map { _ in UInt8.random(in: 0...255) }
            #expect(try await source.fixture.post("/3,0aabbccdd01", bytes).status == 201)
            let payments = Atomic<UInt64>(0)
            source.fixture.service.store.maintenance.giveWay {
                payments.add(1, ordering: .relaxed).newValue
            }
            let wanted = VolumeServerPb_CopyFileRequest.with {
                $0.volumeID = 3
                $0.ext = ".dat"
                $0.startOffset = offset
                $0.stopOffset = .max
            }
            try await source.call { client in
                try await client.serverStreaming(Pb.copyFile, wanted) { for try await _ in $0 {} }
            }
            let wasPaid = payments.load(ordering: .relaxed) > 0
            #expect(wasPaid == (offset == 0))
        }
    }
}
