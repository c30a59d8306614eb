import Model
import PeerCalls
import ReplicaControl
import Testing
import WireMessages

@testable import RPC

@Suite struct ReplicaReadMessageTests {
    private let peer = PeerAddress(host: "peer", port: 1)

    @Test func readsArriveAsTheyWereSent() throws {
        let range = RangeDigest(keys: 0...NeedleKey.max, digest: ReplicaDigest(sum: .max, files: 2))
        let queries: [PeerRead.Query] = [
            .differences([range]), .keys(3...4), .records([0, 9], offset: 1 << 31),
            .changing([0, 9], in: 1 << 40), .table(.max, offset: 5),
        ]
        for (query, fence) in zip(queries, [nil, 0, 7, nil, nil] as [Epoch?]) {
            let read = PeerRead(volume: 3, openID: .max, fence: fence, query: query)
            let bytes = VolumeServerPb_ReadReplicaRequest(read).serializedBytes()
            #expect(
                try VolumeServerPb_ReadReplicaRequest(serializedBytes: bytes).peerRead() == read)
        }
    }

    @Test func malformedReadsAreRefused() {
        var request = VolumeServerPb_ReadReplicaRequest()
        #expect(throws: StepError.self) { try request.peerRead() }
        request.query = 2
        #expect(throws: StepError.self) { try request.peerRead() }
        request.ranges = [.with { $0.first = 1 }]
        #expect(throws: StepError.self) { try request.peerRead() }
    }

    @Test func repliesAndFailuresArriveAsTheyWereSent() throws {
        func arrived(_ response: VolumeServerPb_ReadReplicaResponse) throws -> PeerReadReply {
            try VolumeServerPb_ReadReplicaResponse(serializedBytes: response.serializedBytes())
                .reply(from: peer)
        }
        var piece = PeerReadReply.Piece(key: 5, condition: .damaged)
        piece.version = 3
        piece.appendTime = 6
        piece.length = 7
        piece.bytes = [1, 2]
        piece.checksums = [0, .max]
        var reply = PeerReadReply()
        reply.isIncomplete = true
        reply.differences = [0, 63]
        reply.pieces = [piece]
        reply.keys = [true, false].map {
            .init(key: 1, fingerprint: .max, appendTime: 2, isDeleted: $0, isDamaged: !$0)
        }
        #expect(try arrived(.init(reply)) == reply)
        for kind in StepError.Kind.allCases {
            #expect(throws: StepError(kind, "\(peer): why")) {
                try arrived(.init(StepError(kind, "why")))
            }
        }
    }
}
