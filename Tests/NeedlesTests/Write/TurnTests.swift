import Bytes
import Locks
import Model
import Platform
import Testing

@testable import Needles

@Suite(.timeLimit(.minutes(2))) struct TurnTests {
    private func write(_ key: NeedleKey, bytes: Int = 1) -> Needles.Operation {
        let content = NeedleContent(
            body: .bytes(ByteBuffer(bytes: [UInt8](repeating: 1, count: bytes))))
        return .write(
            .init(
                key: key, cookie: 1, content: content, checksum: 0, forceSync: false, condition: nil
            ) { _ in })
    }

    @Test func shortChangesOvertakeOnlyTheLongCopiesOfOtherKeys() {
        var queue = OperationQueue()
        let long = CommitBatch.bytes + 1
        for operation in [
            write(1, bytes: long), write(2, bytes: long), write(3), write(2), .exclusive {},
            write(4),
        ] {
            _ = queue.append(operation, isInline: false)
        }
        var rounds: [[NeedleKey?]] = []
        while !queue.operations.isEmpty {
            var taken: [Needles.Operation] = []
            queue.takeRound(into: &taken)
            rounds.append(taken.map(\.key))
        }
        #expect(rounds == [[3, 1], [2], [2, nil, 4]])
    }

    @Test func aBusyVolumeGivesItsThreadToAWaitingOne() throws {
        let scratch = Scratch()
        var configuration = StoreConfiguration(directories: [
            .init(path: scratch.path, maxVolumes: 2)
        ])
        configuration.commitThreads = 1
        let store = try VolumeStore(configuration, logger: quiet)
        let busy = try store.createPlain(1)
        let waiting = try store.createPlain(2)
        let rounds = Counter()
        let turn = Completion<Int>()
        @Sendable func keepBusy() {
            let round = rounds.next()
            if rounds.count == 1 { waiting.enqueue(.exclusive { turn.complete(rounds.count) }) }
            if round < 50 { busy.enqueue(.exclusive(keepBusy)) }
        }
        busy.enqueue(.exclusive(keepBusy))
        #expect(turn.wait() == 1)
        withExtendedLifetime(scratch) { store.close() }
    }
}
