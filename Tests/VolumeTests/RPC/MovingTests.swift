import Foundation
import Model
import Needles
import PeerCalls
import RPC
import Synchronization
import Testing
import ReplicaControl
import WireMessages

@testable import Volume

/// What volume servers do while a master moves a volume from one to the other.
@Suite(.timeLimit(.minutes(2))) struct MovingTests {
    typealias Remote = VolumeRPCTests.Remote

    private static func copy(
        from source: Remote, to target: Remote
    ) async throws -> VolumeServerPb_VolumeCopyResponse {
        try await target.call { client in
            try await client.serverStreaming(
                Pb.volumeCopy,
                .with {
                    $0.volumeID = 3
                    $0.sourceDataNode = source.address.long
                    $0.isMoving = true
                }
            ) { responses in
                var last = VolumeServerPb_VolumeCopyResponse()
                for try await message in responses { last = message }
                return last
            }
        }
    }

    /// Fetches what the source took since an offset; the next offset.
    private static func follow(
        _ offset: UInt64, revision: UInt32, from source: Remote, to target: Remote
    ) async throws -> UInt64 {
        try await target.call { client in
            try await client.unary(
                Pb.volumeTailReceiver,
                .with {
                    $0.volumeID = 3
                    $0.sourceVolumeServer = source.address.long
                    $0.startOffset = offset
                    $0.compactionRevision = revision
                }
            ).endOffset
        }
    }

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

    @Test("The copy has every change that was answered before the source was sealed")
    func everyChange() async throws {
        try await VolumeCopyTests.run { source, target in
            let copied = try await MovingTests.copy(from: source, to: target)
            let volume = try #require(target.fixture.service.store.volume(3))
            #expect(volume.hold == .waiting)
            #expect(target.fixture.service.makeReport().condition.heldVolumes == [3])
            var offset = UInt64(copied.processedBytes)
            let revision = copied.compactionRevision
            #expect(offset == source.fixture.service.store.volume(3)?.info.size)
            #expect(try await source.fixture.post("/3,0aabbccdd01", [1, 2]).status == 201)
            #expect(try await source.fixture.send("DELETE", "/3,012aabbccdd").status == 202)
            offset = try await MovingTests.follow(
                offset, revision: revision, from: source, to: target)
            #expect(try await source.fixture.post("/3,013aabbccdd", [7, 7, 7]).status == 201)
            #expect(try await source.fixture.post("/3,014aabbccdd", []).status == 201)

            try await source.peer.hold(3, .wait, term: 5)
            let late = Task { try await source.fixture.post("/3,015aabbccdd", [8]).status }
            let gone = Task { try await source.fixture.send("DELETE", "/3,016aabbccdd").status }
            try await source.peer.hold(3, .seal, term: 5)
            let end = try await MovingTests.follow(
                offset, revision: revision, from: source, to: target)
            #expect(end == source.fixture.service.store.volume(3)?.info.size)
            let again = try await MovingTests.follow(
                end, revision: revision, from: source, to: target)
            #expect(again == end)

            // an older leader is not obeyed
            await #expect(throws: PeerError.self) {
                try await source.peer.hold(3, .resume, term: 4)
            }
            #expect(source.fixture.service.store.volume(3)?.hold == .sealed)
            try await target.peer.hold(3, .resume, term: 5)
            #expect(volume.hold == .none && !target.fixture.files.contains("3.held"))
            #expect(try await target.fixture.send("GET", "/3,0aabbccdd01").body == [1, 2])
            #expect(try await target.fixture.send("GET", "/3,012aabbccdd").status == 404)
            #expect(try await target.fixture.send("GET", "/3,013aabbccdd").body == [7, 7, 7])
            #expect(try await target.fixture.send("GET", "/3,014aabbccdd").status == 200)
            #expect(try await target.fixture.send("GET", "/3,015aabbccdd").body == [1, 5])

            // what waited was not lost
            #expect(source.fixture.files.contains("3.held"))
            try await source.peer.hold(3, .resume, term: 5)
            #expect(try await late.value == 201)
            #expect(try await gone.value == 202)
            #expect(try await source.fixture.send("GET", "/3,015aabbccdd").body == [8])
        }
    }

    @Test("After a compaction places in the data file say nothing")
    func compacted() async throws {
        try await VolumeCopyTests.run { source, target in
            let copied = try await MovingTests.copy(from: source, to: target)
            try await source.peer.vacuumCompact(3)
            _ = try await source.peer.vacuumCommit(3)
            await #expect(throws: (any Error).self) {
                _ = try await MovingTests.follow(
                    UInt64(copied.processedBytes), revision: copied.compactionRevision,
                    from: source, to: target)
            }
        }
    }
}
